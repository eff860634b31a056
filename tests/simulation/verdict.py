"""Checks what must hold after the faults: partitions work and have their records, and our tools find no damage."""

from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.log.inspection.report import Report, Severity
from pykbroker.broker.raft.inspection.data_check import DataCheck
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.diagnostics.event import BROKEN_BROKER_RULES
from tests.simulation.client import Client
from tests.simulation.cluster import Node
from tests.simulation.ledger import Cleanup, Log
from tests.simulation.producer import Producer
from tests.simulation.records import fetch_error, fetch_request, fetched, read_all

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

_LOSS_RULES = ("damaged_batch", "lost_records", "saved_records")
_POLL_SECONDS = 1.0


async def check_partitions(simulation: Simulation) -> None:
    """Writes to each partition, reads it from the leader and from every follower, and compares it with the ledger."""
    producer, logs = await Producer(simulation, "verifier").init(), {}
    for topic in simulation.cluster.image().topics:
        if topic.name in simulation.ledger.cleanup:
            for index in range(len(topic.partitions)):
                tp = TopicPartition(topic.name, index)
                await producer.send(tp)
                # A transaction whose records were lost in part can hang, as in Kafka (KIP-664).
                logs[tp] = await read_all(producer.client, tp, is_committed=not simulation.may_have_lost)
                if simulation.ledger.cleanup[tp.topic] is Cleanup.NONE:
                    await _compare_replicas(simulation, producer.client, tp, logs[tp])
    simulation.report(*simulation.ledger.compare(logs))


async def _compare_replicas(simulation: Simulation, client: Client, tp: TopicPartition, log: Log) -> None:
    """A consumer may read from a follower (KIP-392), so replicas must have the leader's records, even after a loss."""
    start = max(log.start, simulation.ledger.deleted_before[tp])
    expected = {offset: value for offset, value in log.values.items() if offset >= start}
    for replica in simulation.cluster.image().topics.partition(*tp).replicas:
        position, values = start, {}
        while position < log.end:
            await client.refresh(tp.topic)
            request = fetch_request(client, tp, position, 1 << 20, 500, is_committed=not simulation.may_have_lost)
            response = await client.send(replica, request)
            if code := fetch_error(response):
                client.note(f"cannot read offset {position} of {tp} from node {replica}: {ErrorCode(code).name}")
                await trio.sleep(_POLL_SECONDS)
            else:
                part = fetched(response, position)
                position, values = part.end, values | {at: v for at, v in part.values.items() if at < log.end}
        if differences := sorted(values.items() ^ expected.items()):
            simulation.fail(f"diverged: node {replica} and the leader differ at offset {differences[0][0]} of {tp}")


async def check_why(simulation: Simulation) -> None:
    async def diagnose(broker: Any) -> tuple[list[Any], list[str]]:
        await broker.why.sweep()
        return broker.why.open_events(), broker.why.failed_rules(0)

    for node in simulation.cluster.brokers:
        events, failed_rules = await node.call(diagnose)
        if failed_rules:
            simulation.fail(f"rules of why crashed at {node}: {failed_rules}")
        for event in events:
            if event.rule in BROKEN_BROKER_RULES:
                simulation.fail(f"why reports {event.rule} at {node} after the cluster has recovered: {event.text}")
            if event.rule in _LOSS_RULES and not _is_doubt(node, event):
                simulation.report(f"why reports {event.rule} at {node}, but nothing was lost: {event.text}")


def _is_doubt(node: Node, event: Any) -> bool:
    """Returns whether `why` only names a saved copy of which the node cannot know that no client needs it."""
    return event.rule == "saved_records" and (node.has_lost_power or "may have been acknowledged." in event.text)


def check_directories(simulation: Simulation, node: Node) -> None:
    """Runs the checks of `pykbroker check-dir --deep` on a node that has stopped gracefully."""
    findings: list[Any] = []
    DataCheck(node.directories, Report(findings.append), is_deep=True, readers=[]).run()
    for finding in findings:
        if finding.severity is Severity.DEFECT:
            simulation.report(f"check-dir finds a defect ({finding.kind}) at {node}: {finding}")
