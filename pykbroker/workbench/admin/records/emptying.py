"""Deletes all records of a topic or of all topics, by moving the start of each partition to its high watermark."""

from collections.abc import Iterable

import trio

from pykbroker.broker.coordinator.transaction.transaction_metadata import ENDING, ONGOING
from pykbroker.broker.log.housekeeping_loop import save_start_offsets, wake_in_turns
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden, why_undeletable
from pykbroker.broker.pending import Pending, in_turns
from pykbroker.broker.replica.delayed_delete_records import DelayedDeleteRecords
from pykbroker.broker.replica.partition import TO_HIGH_WATERMARK, Partition
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.sending import Target
from pykbroker.workbench.admin.rpc.other_nodes import OtherNodes
from pykbroker.workbench.admin.settling import settle
from pykbroker.workbench.admin.timing.markers import wait_for_own_markers
from pykbroker.workbench.admin.topics import TIMEOUT

_POLL_INTERVAL = 0.002
_WHILE_BUSY = (ErrorCode.CONCURRENT_TRANSACTIONS, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)


async def empty_topic(cluster: Cluster, target: Target) -> None:
    """Returns when all live replicas have deleted the records. Raises BrokerUnavailable, KafkaError, ValueError."""
    if reason := why_undeletable(target.topic):
        raise ValueError(reason)
    topic, own, separate = target.topic, await cluster.brokers.serving(), cluster.other_brokers
    led: dict[int, list[int]] = {}
    for number, leader in enumerate(target.leaders):
        if leader not in own and leader not in separate:
            raise BrokerUnavailable(f"partition {number} of {topic} has no leader: start its broker first")
        led.setdefault(leader, []).append(number)
    # Separate nodes come first, so that nothing is deleted if they reject a compacted topic.
    for leader in led.keys() - own:
        await cluster.brokers.call_any(empty_at, leader, topic, led[leader])
    for leader in led.keys() & own:
        await cluster.brokers.call(leader, empty_led, topic, led[leader])


async def empty_all(cluster: Cluster) -> None:
    """Aborts open transactions, and durably empties the users' topics, on this cluster's own brokers.

    Raises BrokerUnavailable, KafkaError.
    """
    await settle(cluster)
    for step in (prepare_emptying, empty_all_led, save_starts):
        if missing := set(cluster.brokers.ids) - (await cluster.brokers.call_all(step)).keys():
            raise BrokerUnavailable(f"broker {min(missing)} has stopped, and may keep its records: call start() first")


def _is_users(topic: str) -> bool:
    return not is_hidden(topic) and topic != SCHEMAS_TOPIC


@broker_call(timeout=4 * TIMEOUT)
async def prepare_emptying(local: LocalBroker) -> None:
    _check_leaders(local)
    await _abort_transactions(local)


def _check_leaders(local: LocalBroker) -> None:
    for topic in local.broker.image.topics:
        for number, state in topic.partitions.items() if _is_users(topic.name) else ():
            if state.leader < 0 and local.broker.node_id in state.replicas:
                raise LookupError(f"partition {number} of {topic.name} has no leader: restart its brokers first")


async def _abort_transactions(local: LocalBroker) -> None:
    """Aborts the open transactions of this coordinator, which would hide all later records, and awaits the markers."""
    transactions = local.broker.transactions
    unfinished = [each for each in transactions.all() if each.state == ONGOING or each.state in ENDING]
    deadline = trio.current_time() + TIMEOUT
    for transaction in unfinished:
        while transaction.state == ONGOING:
            try:
                await transactions.abort(transaction.transactional_id)
                break
            except KafkaError as error:
                if error.code not in _WHILE_BUSY or trio.current_time() > deadline:
                    problem = (
                        f"Cannot abort the transaction {transaction.transactional_id!r}: {ErrorCode(error.code).name}"
                    )
                    raise KafkaError(error.code, f"{problem}. Try again") from error
            await trio.sleep(_POLL_INTERVAL)
    topics = {partition.topic for transaction in unfinished for partition in transaction.partitions}
    if topics and (late := await wait_for_own_markers(local, list(topics))):
        raise BrokerUnavailable(f"an ended transaction has no marker in {words.names(late)} yet: try again")


@broker_call(timeout=4 * TIMEOUT)
async def empty_all_led(local: LocalBroker) -> None:
    await wake_in_turns(local.broker.logs)
    led = [each for each in local.broker.replicas if each.is_leader and _is_users(each.topic_partition.topic)]
    # A record that was written with acks=1 may not be replicated yet, and would appear afterwards.
    deadline = trio.current_time() + TIMEOUT
    for partition, end in [(each, each.log.log_end_offset) for each in led]:
        while partition.is_leader and partition.log.high_watermark < end:
            if trio.current_time() > deadline:
                _check(partition.topic_partition, ErrorCode.REQUEST_TIMED_OUT)
            await trio.sleep(_POLL_INTERVAL)
    if led:
        await _empty(local, (partition.topic_partition for partition in led))


@broker_call
async def save_starts(local: LocalBroker) -> None:
    await save_start_offsets(local.broker.logs, (each.topic_partition for each in local.broker.replicas.awake()))


@broker_call(timeout=3 * TIMEOUT)
async def empty_led(local: LocalBroker, topic: str, numbers: list[int]) -> None:
    await _empty(local, (TopicPartition(topic, number) for number in numbers))


async def _empty(local: LocalBroker, partitions: Iterable[TopicPartition]) -> None:
    """Works like DeleteRecords, but also for a compacted topic."""

    def empty(name: TopicPartition) -> tuple[Partition, int]:
        partition = local.broker.replicas.partition(name)
        partition.check_leader()
        partition.log.increment_log_start_offset(end := partition.log.high_watermark)
        partition.wake_all()
        return partition, end

    pending: Pending[None] = Pending()
    waiting = DelayedDeleteRecords(dict(await in_turns(map(empty, partitions))), lambda: pending.try_complete(None))
    waiting.arm()
    try:
        waiting.on_change()
        await pending.wait_until(local.broker.clock.monotonic() + TIMEOUT)
    finally:
        waiting.disarm()
    await save_start_offsets(local.broker.logs, (partition.topic_partition for partition in waiting.results))
    for partition, (code, _) in waiting.results.items():
        _check(partition.topic_partition, code)


@broker_call(timeout=3 * TIMEOUT)
async def empty_at(local: LocalBroker, leader: int, topic: str, numbers: list[int]) -> None:
    """Sends DeleteRecords to a leader that was started separately."""
    partitions = [DeleteRecordsPartition(number, TO_HIGH_WATERMARK) for number in numbers]
    request = DeleteRecordsRequest([DeleteRecordsTopic(topic, partitions)], TIMEOUT * 1000)
    response = await local.part(OtherNodes).ask(leader, request, timeout=2 * TIMEOUT)
    for result in response.topics[0].partitions:
        _check(TopicPartition(topic, result.partition_index), result.error_code)


def _check(partition: TopicPartition, code: int) -> None:
    if code == ErrorCode.POLICY_VIOLATION:
        advice = "Set cleanup.policy=compact,delete, empty the topic, and set it back"
        raise KafkaError(ErrorCode(code), f"{partition} is compacted, and a separate node leads it. {advice}")
    if code:
        raise KafkaError(ErrorCode(code), f"Not all replicas of {partition} have deleted their records. Try again")
