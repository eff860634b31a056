import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller_link.lifecycle_loop import RETRY_PAUSE, LifecycleLoop
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatResponse
from pykbroker.protocol.messages.unregister_broker import UnregisterBrokerRequest
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from tests.broker.metadata.history import uuid
from tests.support.controller_nodes import CLUSTER, ENDPOINT, ControllerNode, TrioClock


class RecordingLink:
    """A controller link that records heartbeats. It returns scripted `answers` first, if there are any."""

    def __init__(self, link):
        self.link = link
        self.heartbeats = []
        self.answers = []

    async def call(self, api_key, request):
        if api_key == ApiKey.BROKER_HEARTBEAT:
            self.heartbeats.append((trio.current_time(), request))
            if self.answers:
                return self.answers.pop(0)
        return await self.link.call(api_key, request)

    def times(self):
        return [round(time, 3) for time, _ in self.heartbeats]


@pytest.fixture
async def node(tmp_path):
    return ControllerNode(tmp_path, clock=TrioClock()).start()


def lifecycle(node, **fields):
    link = RecordingLink(node.link)
    values = {
        "link": link,
        "config": node.config,
        "image": lambda: node.image,
        "node_id": 1,
        "cluster_id": CLUSTER,
        "incarnation_id": uuid(7),
        "directory_ids": [uuid(1)],
        "endpoints": [ENDPOINT],
        **fields,
    }
    return LifecycleLoop(**values), link


async def test_broker_registers_unfences_and_shuts_down(node, autojump_clock):
    loop, link = lifecycle(node, rack="r", previous_epoch=3)
    assert await loop.register() == loop.broker_epoch == node.image.brokers[1].epoch
    broker = node.image.brokers[1]
    assert (broker.fenced, broker.rack, broker.endpoints) == (True, "r", (ENDPOINT,))
    assert (broker.incarnation_id, broker.directories) == (uuid(7), (uuid(1),))
    await loop.unfence()
    assert not node.image.brokers[1].fenced
    node.create("t", [1])
    await loop.controlled_shutdown()
    assert node.image.brokers[1].fenced
    assert node.partition("t").leader == -1
    # The only broker does not have to wait for others, so no time has passed.
    assert [request.want_shut_down for _, request in link.heartbeats] == [False, True, True]
    assert len(set(link.times())) == 1


async def test_registration_sends_the_epoch_of_the_last_clean_shutdown(node, autojump_clock):
    loop, _ = lifecycle(node)
    epoch = await loop.register()
    await loop.unfence()
    node.create("t", [1])
    node = node.again()
    again, _ = lifecycle(node, previous_epoch=epoch, incarnation_id=uuid(8))
    await again.register()
    assert node.partition("t").elr == (1,)
    await again.unfence()
    assert (node.partition("t").leader, node.partition("t").leader_recovery_state) == (1, 0)


async def test_registration_fails_if_a_finalized_feature_level_is_unsupported(node, autojump_clock):
    node.write([FeatureLevelRecord(name="metadata.version", feature_level=34)])
    loop, _ = lifecycle(node)
    with pytest.raises(KafkaError, match="does not support finalized version 34") as caught:
        await loop.register()
    assert caught.value.code == ErrorCode.UNSUPPORTED_VERSION
    loop, _ = lifecycle(node, config=BrokerConfig({"unstable.feature.versions.enable": "true"}))
    await loop.register()
    assert node.image.brokers[1].features["metadata.version"] == (7, 34)


async def test_rejected_registration_raises(node, autojump_clock):
    loop, _ = lifecycle(node, cluster_id="other")
    with pytest.raises(KafkaError) as caught:
        await loop.register()
    assert caught.value.code == ErrorCode.INCONSISTENT_CLUSTER_ID
    assert loop.broker_epoch == -1


async def test_catch_up_waits_for_metadata_that_includes_the_registration(node, autojump_clock):
    """Older metadata may still name this broker as the leader of partitions that it lost in a crash."""
    before = node.image
    loop, link = lifecycle(node, image=lambda: node.image if link.heartbeats else before)
    await loop.register()
    await loop.catch_up()
    assert [(each.want_fence, each.want_shut_down) for _, each in link.heartbeats] == [(True, False)] * 2
    first, second = (each.current_metadata_offset for _, each in link.heartbeats)
    assert first < loop.broker_epoch <= second
    assert node.image.brokers[1].fenced


async def test_unfencing_is_retried_until_it_is_granted(node, autojump_clock):
    loop, link = lifecycle(node)
    await loop.register()
    link.answers = [BrokerHeartbeatResponse(is_fenced=True)] * 3
    await loop.unfence()
    assert link.times() == [round(RETRY_PAUSE * n, 3) for n in range(4)]


async def test_unfencing_waits_until_the_brokers_own_metadata_shows_it(node, autojump_clock):
    """A broker that served earlier could send a Metadata response without any broker."""
    loop, link = lifecycle(node, image=lambda: node.image if len(link.heartbeats) >= 3 else registered)
    await loop.register()
    registered = node.image
    await loop.unfence()
    assert len(link.heartbeats) == 3


async def test_heartbeat_omits_cordoned_directories_in_old_metadata_versions(node, autojump_clock):
    """The controllers of such a cluster support no heartbeat version with that field."""
    loop, link = lifecycle(node)
    await loop.register()
    await loop.unfence()
    node.write([FeatureLevelRecord(name="metadata.version", feature_level=29)])
    await loop.unfence()
    assert [request.cordoned_log_dirs for _, request in link.heartbeats] == [[], None]
    assert link.heartbeats[1][1].encode(1)


async def test_heartbeats_come_every_interval(node, nursery, autojump_clock):
    loop, link = lifecycle(node)
    await loop.register()
    await loop.unfence()
    await nursery.start(loop.run)
    link.heartbeats.clear()
    start = trio.current_time()
    await trio.sleep(7)
    assert link.times() == [round(start + 2 * n, 3) for n in (1, 2, 3)]
    assert all(request.current_metadata_offset == node.image.offset for _, request in link.heartbeats)
    nursery.cancel_scope.cancel()


async def test_heartbeat_reports_the_applied_metadata_offset(node, autojump_clock):
    """The controller uses this offset to decide when to unfence a broker, and when to let another shut down."""
    applied = [-1]
    loop, link = lifecycle(node, applied_offset=lambda: applied[0])
    await loop.register()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(loop.unfence)
        await trio.sleep(1.5 * RETRY_PAUSE)
        applied[0] = node.image.offset
    assert [request.current_metadata_offset for _, request in link.heartbeats] == [-1, -1, applied[0]]


async def test_directories_are_registered_after_a_metadata_version_upgrade(node, nursery, autojump_clock):
    """Regression test: the controller treated them as lost, and their partitions had no leader after the upgrade."""
    node.write([FeatureLevelRecord(name="metadata.version", feature_level=16)])
    loop, _ = lifecycle(node)
    epoch = await loop.register()
    await loop.unfence()
    assert node.image.brokers[1].directories == ()
    await nursery.start(loop.run)
    await trio.sleep(3)
    node.write([FeatureLevelRecord(name="metadata.version", feature_level=30)])
    await trio.sleep(2)
    broker = node.image.brokers[1]
    assert (broker.directories, broker.epoch, broker.fenced) == ((uuid(1),), epoch, False)
    offset = node.image.offset
    await trio.sleep(4)
    assert node.image.offset == offset
    nursery.cancel_scope.cancel()


async def test_a_broker_that_has_a_newer_incarnation_stops(node, autojump_clock):
    loop, _ = lifecycle(node)
    await loop.register()
    other, _ = lifecycle(node, incarnation_id=uuid(9))
    await other.register()
    with pytest.raises(KafkaError) as caught:
        await loop.run()
    assert caught.value.code == ErrorCode.STALE_BROKER_EPOCH


async def test_running_broker_registers_again_after_it_is_unregistered(node, nursery, autojump_clock, caplog):
    """Regression test, found by fuzzing: an UnregisterBroker request stopped the whole process."""
    loop, _ = lifecycle(node)
    first = await loop.register()
    await loop.unfence()
    await nursery.start(loop.run)
    await node.link.call(ApiKey.UNREGISTER_BROKER, UnregisterBrokerRequest(broker_id=1))
    assert 1 not in node.image.brokers
    await trio.sleep(2 * node.config.broker_heartbeat_interval_ms / 1000)
    await wait_all_tasks_blocked()
    broker = node.image.brokers[1]
    assert (broker.fenced, broker.epoch) == (False, loop.broker_epoch)
    assert broker.epoch > first
    assert "registering again" in caplog.text


async def test_unregistered_broker_can_shut_down_gracefully(node, autojump_clock):
    loop, _ = lifecycle(node)
    await loop.register()
    await loop.unfence()
    await node.link.call(ApiKey.UNREGISTER_BROKER, UnregisterBrokerRequest(broker_id=1))
    await loop.controlled_shutdown()
    assert node.image.brokers[1].fenced


async def test_controlled_shutdown_is_retried_until_it_is_granted(node, autojump_clock):
    loop, link = lifecycle(node)
    await loop.register()
    await loop.unfence()
    link.heartbeats.clear()
    link.answers = [BrokerHeartbeatResponse(should_shut_down=False)] * 4
    await loop.controlled_shutdown()
    assert link.times() == [round(RETRY_PAUSE * n, 3) for n in (0, 0, 1, 2, 3)]


async def test_no_heartbeats_are_sent_after_controlled_shutdown(node, nursery, autojump_clock):
    loop, link = lifecycle(node)
    await loop.register()
    await loop.unfence()
    node.create("t", [1])
    await nursery.start(loop.run)
    await loop.controlled_shutdown()
    sent = len(link.heartbeats)
    await trio.sleep(60)
    await wait_all_tasks_blocked()
    assert len(link.heartbeats) == sent
    assert node.image.brokers[1].fenced
    assert node.partition("t").leader == -1


async def test_delayed_heartbeat_does_not_unfence_a_broker_after_its_shutdown(node, nursery, autojump_clock):
    """The heartbeat is a retry: its first attempt was lost with the connection when the shutdown began."""
    loop, link = lifecycle(node)
    await loop.register()
    await loop.unfence()
    again = trio.Event()
    send = link.call

    async def call(api_key, request):
        if not loop._is_shutting_down:
            await again.wait()
        return await send(api_key, request)

    link.call = call
    await nursery.start(loop.run)
    await trio.sleep(3)
    await loop.controlled_shutdown()
    assert node.image.brokers[1].fenced
    again.set()
    await wait_all_tasks_blocked()
    assert len(link.heartbeats) == 3, "to be unfenced, to go, and the one that came late"
    assert node.image.brokers[1].fenced


async def test_heartbeat_reports_failed_directories(node, nursery, autojump_clock):
    offline = []
    loop, link = lifecycle(node, directory_ids=[uuid(1), uuid(2)], offline_directory_ids=lambda: offline)
    await loop.register()
    await loop.unfence()
    nursery.start_soon(loop.run)
    offline.append(uuid(2))
    await trio.sleep(node.config.broker_heartbeat_interval_ms / 1000 + 0.01)
    assert [request.offline_log_dirs for _, request in link.heartbeats] == [[], [uuid(2)]]
    assert node.image.brokers[1].directories == (uuid(1),)
    await loop.register()
    assert node.image.brokers[1].directories == (uuid(1),)


async def test_directory_failure_triggers_an_immediate_heartbeat(node, nursery, autojump_clock):
    offline, given_up = [], []
    loop, _ = lifecycle(
        node,
        directory_ids=[uuid(1), uuid(2)],
        offline_directory_ids=lambda: offline,
        on_unreported_failure=lambda: given_up.append(trio.current_time()),
    )
    await loop.register()
    await loop.unfence()
    await nursery.start(loop.run)
    nursery.start_soon(loop.watch_failures)
    await trio.sleep(0.5)
    offline.append(uuid(2))
    loop.directory_failed(uuid(2))
    before = trio.current_time()
    await wait_all_tasks_blocked()
    assert node.image.brokers[1].directories == (uuid(1),)
    assert trio.current_time() == before
    await trio.sleep(100)
    assert not given_up, "it was told"


class HangingLink(RecordingLink):
    """A link whose heartbeats hang once `hangs` is set."""

    hangs = False

    async def call(self, api_key, request):
        if self.hangs and api_key == ApiKey.BROKER_HEARTBEAT:
            await trio.sleep_forever()
        return await super().call(api_key, request)


async def test_directory_change_during_a_heartbeat_triggers_another_immediately(node, nursery, autojump_clock):
    """Regression test: the change was reported a whole heartbeat interval later."""
    cordoned = []
    loop, link = lifecycle(node, cordoned_directory_ids=lambda: cordoned)
    await loop.register()
    await loop.unfence()
    call, may_respond = link.call, trio.Event()

    async def call_with_late_response(api_key, request):
        response = await call(api_key, request)
        await may_respond.wait()
        return response

    link.call = call_with_late_response
    await nursery.start(loop.run)
    for directories in ([uuid(1)], []):
        await wait_all_tasks_blocked()
        cordoned[:] = directories
        loop.directories_changed()
    may_respond.set()
    await wait_all_tasks_blocked()
    assert [request.cordoned_log_dirs for _, request in link.heartbeats] == [[], [uuid(1)], []]


async def test_wait_for_the_directory_report_ends_if_the_heartbeat_fails(node, nursery, autojump_clock):
    loop, link = lifecycle(node)
    await loop.register()

    async def time_out(api_key, request):
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)

    link.call = time_out
    await nursery.start(loop.run)
    loop.directories_changed()
    with trio.fail_after(1):
        await loop.directories_reported()


async def test_directory_change_after_the_last_heartbeat_is_not_waited_for(node, autojump_clock):
    loop, _ = lifecycle(node)
    await loop.register()
    await loop.controlled_shutdown()
    loop.directories_changed()
    with trio.fail_after(1):
        await loop.directories_reported()


async def test_broker_gives_up_if_it_cannot_report_a_failed_directory_in_time(node, nursery, autojump_clock, caplog):
    """After log.dir.failure.timeout.ms, the broker must stop acting as leader for partitions in that directory."""
    given_up = []
    loop, _ = lifecycle(
        node,
        link=(link := HangingLink(node.link)),
        config=node.config.with_overrides({"log.dir.failure.timeout.ms": "5000"}),
        directory_ids=[uuid(1), uuid(2)],
        offline_directory_ids=lambda: [uuid(2)],
        on_unreported_failure=lambda: given_up.append(trio.current_time()),
    )
    await loop.register()
    await loop.unfence()
    await nursery.start(loop.run)
    nursery.start_soon(loop.watch_failures)
    link.hangs = True
    start = trio.current_time() + 3
    await trio.sleep(3)
    assert not given_up, "nothing has failed"
    loop.directory_failed(uuid(2))
    await trio.sleep(60)
    assert given_up == [start + 5]
    assert f"Log directory {uuid(2)} has failed, and the controller could not be notified in time" in caplog.text
    nursery.cancel_scope.cancel()


async def test_directory_failure_during_a_heartbeat_is_reported_by_the_next_one(node, nursery, autojump_clock):
    offline, gate = [], trio.Event()
    loop, link = lifecycle(node, directory_ids=[uuid(1), uuid(2)], offline_directory_ids=lambda: list(offline))
    await loop.register()
    await loop.unfence()
    call = link.call

    async def slow(api_key, request):
        await gate.wait()
        return await call(api_key, request)

    link.call = slow
    link.heartbeats.clear()
    await nursery.start(loop.run)
    nursery.start_soon(loop.watch_failures)
    await trio.sleep(2.001)
    offline.append(uuid(2))
    loop.directory_failed(uuid(2))
    gate.set()
    await trio.sleep(0.5)
    assert [request.offline_log_dirs for _, request in link.heartbeats] == [[], [uuid(2)]]
