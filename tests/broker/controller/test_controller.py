import os
from threading import get_ident

import pytest
import trio
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pykbroker.broker.controller.controller import MANY_RECORDS, MAX_ATTEMPTS
from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP, TURN, ControllerResult
from pykbroker.broker.metadata.delta import ReplayError
from pykbroker.broker.raft.formatting import write_bootstrap
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.quorum_state import QuorumState
from pykbroker.broker.raft.quorum.single_voter import NotTheOnlyVoter
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.metadata.begin_transaction_record import BeginTransactionRecord
from pykbroker.protocol.persisted.metadata.delegation_token_record import DelegationTokenRecord
from pykbroker.protocol.persisted.metadata.no_op_record import NoOpRecord
from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord
from tests.broker.metadata.history import uuid
from tests.support.controller_nodes import ControllerNode, PowerLossFiles, now, records_of, topic_records
from tests.support.metadata_logs import FRESH_LEVELS, NOW, latest, setting


@pytest.fixture
def node(tmp_path):
    return ControllerNode(tmp_path).start()


def same_cluster(one, other):
    """Returns whether two images are equal, ignoring the fields that every restart changes."""
    return one._replace(offset=0, epoch=0, controllers={}) == other._replace(offset=0, epoch=0, controllers={})


def names_of(records):
    return [type(record).__name__ for record in records]


def answer(value, *records):
    return lambda _image: ControllerResult(list(records), value)


# Start


def test_the_first_start_writes_what_kafkas_controller_writes(node):
    assert names_of(records_of(node)) == [
        "BeginTransactionRecord",
        *["FeatureLevelRecord"] * len(FRESH_LEVELS),
        "ConfigRecord",
        "EndTransactionRecord",
        "RegisterControllerRecord",
    ]
    assert node.image is node.controller.image
    assert (node.image.offset, node.image.epoch) == (4 + len(FRESH_LEVELS), 1)
    assert node.image.features.finalized == FRESH_LEVELS
    assert node.image.configs.broker("") == {"min.insync.replicas": "1"}
    assert node.image.controllers[1].incarnation_id == uuid(77)
    assert node.log.high_watermark == node.log.end_offset == node.image.offset + 1


def test_restart_begins_a_new_epoch_and_keeps_all_metadata(node):
    node.bring_up(1)
    node.create("t", [1])
    node.set_config("x", "1", topic="t")
    for start in range(2, 5):
        before = node.image
        node = node.again()
        assert same_cluster(node.image, before)
        assert node.image.epoch == start
        assert quorum_state.read(node.log.directory) == QuorumState(1, start, voters=(1,))
    assert names_of(records_of(node))[-3:] == ["RegisterControllerRecord"] * 3


def test_feature_levels_come_from_the_bootstrap_file(tmp_path):
    write_bootstrap(str(tmp_path), {"metadata.version": 12, "eligible.leader.replicas.version": 0}, NOW)
    node = ControllerNode(tmp_path).start()
    # This level predates metadata transactions, ELR and controller registration.
    assert names_of(records_of(node)) == ["FeatureLevelRecord"]
    assert node.image.features.finalized == {"metadata.version": 12}
    node.bring_up(1)
    assert same_cluster(node.again().image, node.image)


def test_unfinished_metadata_transaction_is_aborted_at_startup(node):
    before = node.image
    node.log.append([BeginTransactionRecord(), *topic_records("t", [1])], latest)
    node = node.again()
    assert same_cluster(node.image, before)
    assert names_of(records_of(node))[-2:] == ["AbortTransactionRecord", "RegisterControllerRecord"]
    assert same_cluster(node.again().image, before)


def test_interrupted_bootstrap_is_aborted_and_written_again(tmp_path):
    node = ControllerNode(tmp_path)
    node.log.append([BeginTransactionRecord()], latest)
    node.log.append([setting("a")], latest)
    node.start()
    assert node.image.features.finalized == FRESH_LEVELS
    assert node.image.configs.topic("t") == {}
    assert names_of(records_of(node))[2] == "AbortTransactionRecord"


def test_log_of_a_multi_voter_quorum_is_rejected_and_left_unchanged(tmp_path):
    node = ControllerNode(tmp_path)
    quorum_state.write(node.log.directory, QuorumState(2, 5, voters=(1, 2, 3)))
    with pytest.raises(NotTheOnlyVoter):
        node.start()
    assert node.log.end_offset == 0


def test_early_subscriber_gets_one_update_at_startup(tmp_path):
    node = ControllerNode(tmp_path)
    updates = []
    node.publisher.subscribe(type("S", (), {"on_metadata_update": lambda _, delta, image: updates.append(image)})())
    node.start()
    assert updates == [node.image]


# Requests


def test_response_completes_when_its_records_are_published(node):
    updates = []
    node.publisher.subscribe(type("S", (), {"on_metadata_update": lambda _, d, image: updates.append((d, image))})())
    updates.clear()
    before = node.image
    pending = node.controller.submit(answer("done", *topic_records("t", [1])))
    assert pending.result() == "done"
    [(delta, image)] = updates
    assert delta.base is before
    assert image is node.image
    assert "t" in node.image.topics


def test_a_decision_without_records_writes_nothing(node):
    end = node.log.end_offset
    assert node.controller.submit(answer("same")).result() == "same"
    assert node.log.end_offset == end


def test_decision_that_raises_leaves_the_image_unchanged(node):
    def decide(_image):
        raise KafkaError(ErrorCode.POLICY_VIOLATION, "no")

    before = node.controller.image
    with pytest.raises(KafkaError, match="no"):
        node.controller.submit(decide)
    with pytest.raises(KafkaError, match="no"):
        now(node.controller.execute(decide))
    assert node.controller.image is before is node.image


def test_record_that_fails_to_replay_is_not_written(node):
    before, end = node.controller.image, node.log.end_offset
    with pytest.raises(ReplayError):
        node.controller.submit(answer(None, *topic_records("t", [1]), RemoveTopicRecord(topic_id=uuid(5))))
    assert (node.controller.image, node.log.end_offset) == (before, end)
    assert node.controller.submit(answer(1, setting("a"))).result() == 1


def test_responses_complete_in_order_as_records_are_flushed(node):
    wakes = []
    controller = node.controller
    controller.on_write = lambda: wakes.append(controller.next_offset)
    before = node.image
    first = controller.submit(answer(1, setting("a")))
    job = controller.sync_job()
    second = controller.submit(answer(2, setting("b")))
    seen = []
    reader = controller.submit(lambda image: ControllerResult([], seen.append(image)))
    assert wakes == [before.offset + 2, before.offset + 3]
    assert node.image is before
    assert seen == [controller.image]
    assert controller.image.configs.topic("t") == {"a": "v", "b": "v"}
    controller.commit(job())
    assert (first.done, second.done, reader.done) == (True, False, False)
    assert node.image.configs.topic("t") == {"a": "v"}
    controller.commit(controller.sync_job()())
    assert (second.result(), reader.result()) == (2, None)
    assert node.image is controller.image
    assert not controller.has_writes


def test_read_does_not_wait_if_everything_is_flushed(node):
    node.controller.on_write = lambda: None
    assert node.controller.submit(answer(1)).done


@pytest.mark.slow
def test_response_waits_for_all_batches_of_a_large_write(node):
    records = [NoOpRecord() for _ in range(2 * MAX_RECORDS_PER_USER_OP + 1)]
    node.controller.on_write = lambda: None
    pending = node.controller.submit(answer("all", *records))
    offset = node.image.offset
    node.controller.commit(offset + 1 + MAX_RECORDS_PER_USER_OP)
    assert node.image.offset == offset + MAX_RECORDS_PER_USER_OP
    assert not pending.done
    node.controller.commit(node.controller.sync_job()())
    assert pending.result() == "all"


def test_close_completes_pending_writes_without_publishing_them(node):
    node.controller.on_write = lambda: None
    before = node.image
    pending = node.controller.submit(answer(1, *topic_records("t", [1])))
    node.controller.close()
    assert pending.result() == 1
    assert node.image is before
    assert "t" in node.again().image.topics


def test_full_disk_returns_a_storage_error(tmp_path):
    class Disk(PowerLossFiles):
        full = False

        def pwrite(self, fd, data, position):
            if self.full:
                raise OSError(28, "No space left on device")
            return os.pwrite(fd, data, position)

    disk = Disk()
    node = ControllerNode(tmp_path, files=disk).start()
    before = node.controller.image
    disk.full = True
    with pytest.raises(KafkaError) as caught:
        node.controller.submit(answer(None, setting("a")))
    assert caught.value.code == ErrorCode.KAFKA_STORAGE_ERROR
    assert node.controller.image is before
    disk.full = False
    assert node.controller.submit(answer(1, setting("a"))).result() == 1


# Crashes


@pytest.mark.slow
@settings(max_examples=25, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(steps=st.lists(st.sampled_from(["create", "sync", "snapshot", "cut power", "kill"]), max_size=25))
def test_acknowledged_writes_survive_a_power_cut(tmp_path_factory, steps):
    folder = tmp_path_factory.mktemp("node")
    files = PowerLossFiles()
    node = ControllerNode(folder, files=files).start()
    waiting, answered = [], {}

    def hold():
        node.controller.on_write = lambda: None

    def collect():
        answered.update({name: True for name, pending in waiting if pending.done})

    hold()
    for number, step in enumerate(steps):
        if step == "create":
            name = f"t{number}"
            waiting.append((name, node.controller.submit(answer(name, *topic_records(name, [1], [1])))))
        elif step == "sync":
            node.controller.commit(node.controller.sync_job()())
        elif step == "snapshot":
            node.controller.snapshot_done(node.controller.snapshot_job()())
        else:
            collect()
            if step == "cut power":
                files.cut_power(folder)
            node = node.again(files=files)
            hold()
            waiting.clear()
            assert answered.keys() <= set(node.image.topics.names())
        collect()
        for topic in node.image.topics:
            assert len(topic.partitions) == 2
        assert set(answered) <= set(node.image.topics.names())


# Time


def test_brokers_without_heartbeats_are_fenced(node):
    node.bring_up(1, 2, 3)
    node.create("t", [2, 3, 1], [3, 2, 1])
    assert node.controller.next_deadline() == node.clock.monotonic() + 9
    node.clock.advance(5)
    node.heartbeat(3)
    node.clock.advance(5)
    node.controller.on_deadline(node.clock.monotonic())
    assert [broker.id for broker in node.image.brokers.values() if broker.fenced] == [2]
    assert (node.partition("t").leader, node.partition("t").isr) == (3, (3, 1))
    assert node.controller.next_deadline() == node.clock.monotonic() + 4


def test_expired_tokens_are_removed_hourly(node):
    node.write([DelegationTokenRecord(owner="User:alice", token_id="t")])
    due = node.clock.monotonic() + 3600
    assert node.controller.next_deadline() == due
    node.controller.on_deadline(due - 1)
    assert "t" in node.image.delegation_tokens
    node.controller.on_deadline(due)
    assert not node.image.delegation_tokens


def test_broker_whose_process_has_exited_is_fenced_immediately(node):
    node.bring_up(1, 2, 3)
    node.create("t", [2, 3, 1], [3, 2, 1])
    node.controller.broker_died(2)
    assert [broker.id for broker in node.image.brokers.values() if broker.fenced] == [2]
    assert (node.partition("t").leader, node.partition("t").isr) == (3, (3, 1))
    assert not node.controller.heartbeats.has_valid_session(2, node.image.brokers[2].epoch, node.clock.monotonic())
    before = node.image
    node.controller.broker_died(2)
    node.controller.broker_died(7)
    assert node.image is before


def test_local_broker_is_never_fenced_for_missing_heartbeats(node):
    node.bring_up(1)
    node.clock.advance(1000)
    node.controller.on_deadline(node.clock.monotonic())
    assert not node.image.brokers[1].fenced


def test_brokers_get_a_full_session_timeout_after_a_controller_restart(node):
    node.bring_up(1, 2)
    node = node.again()
    node.clock.advance(8)
    node.controller.on_deadline(node.clock.monotonic())
    assert not node.image.brokers[2].fenced
    node.clock.advance(2)
    node.controller.on_deadline(node.clock.monotonic())
    assert node.image.brokers[2].fenced


# Snapshots


def take_snapshot(node):
    node.controller.snapshot_done(node.controller.snapshot_job()())


def test_snapshot_is_due_after_the_configured_number_of_bytes(tmp_path):
    node = ControllerNode(tmp_path, metadata_log_max_record_bytes_between_snapshots=2000).start()
    while not node.controller.is_snapshot_due(node.clock.monotonic()):
        assert node.log.bytes_since_snapshot < 2000
        node.set_config(f"name-{node.image.offset}", "x" * 200, topic="t")
    assert node.log.bytes_since_snapshot >= 2000
    take_snapshot(node)
    assert not node.controller.is_snapshot_due(node.clock.monotonic())


def test_a_snapshot_is_due_an_hour_after_a_change(node):
    assert node.controller.next_deadline() == float("inf")
    node.set_config("x", "1")
    changed_at = node.clock.monotonic()
    node.clock.advance(1800)
    node.set_config("x", "2")
    assert not node.controller.is_snapshot_due(node.clock.monotonic())
    assert node.controller.next_deadline() == changed_at + 3600
    node.clock.advance(1800)
    assert node.controller.is_snapshot_due(node.clock.monotonic())
    take_snapshot(node)
    assert node.controller.next_deadline() == float("inf")
    node.clock.advance(90_000)
    assert not node.controller.is_snapshot_due(node.clock.monotonic())


def test_snapshot_interval_of_0_disables_timed_snapshots(tmp_path):
    node = ControllerNode(tmp_path, metadata_log_max_snapshot_interval_ms=0).start()
    node.set_config("x", "1")
    assert node.controller.next_deadline() == float("inf")


def test_start_from_a_snapshot_restores_the_same_image(node):
    node.bring_up(1, 2)
    node.create("t", [1, 2], [2, 1])
    take_snapshot(node)
    node.create("u", [1])
    again = node.again()
    assert same_cluster(again.image, node.image)
    # The log below the end offset of the snapshot is not needed.
    _, found = snapshot.find_snapshots(node.log.directory)
    assert found.end_offset == node.image.offset - 1
    again.log._log.truncate_fully_and_start_at(found.end_offset)
    again = node.again()
    assert again.image.topics.names() == ["t"]
    assert again.image.brokers == node.image.brokers


def test_old_snapshots_are_deleted_by_retention(tmp_path):
    node = ControllerNode(tmp_path, metadata_max_retention_bytes=1, internal_metadata_log_segment_bytes=2000).start()
    for number in range(12):
        node.set_config(f"name-{number}", "x" * 300, topic="t")
        take_snapshot(node)
    assert len(snapshot.find_snapshots(node.log.directory)) == 1
    assert node.log.start_offset > 0
    assert same_cluster(node.again().image, node.image)


def test_a_snapshot_holds_what_was_published_when_the_job_was_made(node):
    node.create("t", [1])
    job = node.controller.snapshot_job()
    node.create("u", [1])
    snapshot_id = job()
    assert snapshot_id.end_offset == node.image.offset - 1
    node.controller.snapshot_done(snapshot_id)
    assert same_cluster(node.again().image, node.image)


# Large operations


@pytest.mark.parametrize("interruptions", [0, 1, 5])
async def test_sliced_decision_restarts_if_the_image_changes(node, interruptions):
    seen = []

    def decide(image):
        seen.append(image)
        if len(seen) <= interruptions:
            node.controller.submit(answer(None, *topic_records(f"other{len(seen)}", [1])))
        yield
        return ControllerResult(topic_records("ours", [1]), len(image.topics))

    known = await node.controller.execute_in_turns(decide)
    begun = min(interruptions, MAX_ATTEMPTS)
    assert len(seen) == begun + 1
    assert known == begun
    assert "ours" in node.image.topics


async def test_sliced_decision_propagates_its_error(node):
    def decide(_image):
        yield
        raise KafkaError(ErrorCode.POLICY_VIOLATION)

    with pytest.raises(KafkaError):
        await node.controller.execute_in_turns(decide)


@pytest.mark.parametrize("records", [1, 2 * MANY_RECORDS])
@pytest.mark.parametrize("interruptions", [0, 1, MAX_ATTEMPTS])
async def test_large_decision_runs_in_a_thread(node, records, interruptions):
    """It is repeated if the image changes meanwhile, and the last attempt runs on the event loop."""
    threads = []

    def decide(image):
        threads.append(get_ident())
        if len(threads) <= interruptions:
            other = answer(None, *topic_records(f"other{len(threads)}", [1]))
            trio.from_thread.run_sync(node.controller.submit, other)
        return ControllerResult(topic_records("ours", *[[1]] * records), len(image.topics))

    known = await node.controller.execute_many(decide, TURN + 1)
    assert known == interruptions
    assert [thread != get_ident() for thread in threads] == ([True] * MAX_ATTEMPTS + [False])[: interruptions + 1]
    assert len(node.image.topics.get("ours").partitions) == records
    assert same_cluster(node.again().image, node.image)


async def test_small_decision_runs_without_a_thread(node):
    threads = []

    def decide(_image):
        threads.append(get_ident())
        return ControllerResult([], None)

    await node.controller.execute_many(decide, TURN)
    assert threads == [get_ident()]
