"""The controller follows the elections: it becomes active, renounces, and replays as a standby.

Node 1 is real. The test plays voters 2 and 3.
"""

import pytest
import trio
import trio.testing

from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.node.failover import Failover
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.single_voter import leader_state
from pykbroker.broker.raft.quorum.voter import Role, Voter
from pykbroker.broker.raft.quorum.voter_set import VoterNode
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import alter_configs, incremental_alter_configs, vote
from pykbroker.protocol.persisted.metadata.begin_transaction_record import BeginTransactionRecord
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from tests.broker.controller.wire import Wire, frame
from tests.broker.handlers.controller.test_envelope import envelope, eventually_answered
from tests.support.controller_nodes import ControllerNode

VOTERS = {number: ("controller", 9090 + number) for number in (1, 2, 3)}
SETTING = "log.retention.ms"
NAMES = (SETTING, "min.insync.replicas")  # AlterConfigs replaces all settings, and may not remove the second
CONFIG_CHANGES = [
    request([api.AlterConfigsResource(4, "", [api.AlterableConfig(name=name, value="1") for name in NAMES])])
    for api, request in (
        (alter_configs, alter_configs.AlterConfigsRequest),
        (incremental_alter_configs, incremental_alter_configs.IncrementalAlterConfigsRequest),
    )
]


class Member:
    def __init__(self, folder):
        self.node = node = ControllerNode(folder, controller_listener_names=["CONTROLLER"])
        self.controller, self.log, self.now = node.controller, node.log, 0.0
        self.log.start_following()
        self.voter = self.controller.voter = Voter(
            local=VoterNode(1, Uuid(b"directory of one")),
            voters=VOTERS,
            bootstrap=[],
            log=self.log,
            state=self.controller.leader_state,
            config=node.config,
            now=self.now,
        )
        self.failover = Failover(self.controller, self.voter, self.log, node.publisher)
        self.voter.on_leader = self.failover.on_role_change

    def campaign(self, granting=(2, 3)):
        """Lets ten seconds pass in steps, or fewer if the node wins."""
        for _ in range(200):
            self.now += 0.05
            for request in self.voter.poll(self.now):
                if request.api_key != ApiKey.VOTE:
                    self.voter.on_failure(request, "refused", self.now)
                    continue
                entry = vote.VoteResponsePartitionData(0, 0, -1, self.voter.epoch, request.node_id in granting)
                self.voter.on_response(
                    request, vote.VoteResponse(0, [vote.VoteResponseTopicData("", [entry])]), self.now
                )
            if self.voter.role is Role.LEADER:
                return

    def sync(self):
        self.controller.commit(self.controller.sync_job()())

    def replicate(self):
        """Syncs the log, and lets voter 2 acknowledge all of it."""
        self.sync()
        self.controller.leader_state.fetched(2, ZERO_UUID, self.log.end_offset, 0)
        self.failover.update()

    def activate(self):
        self.campaign()
        self.replicate()
        self.replicate()

    def depose(self):
        self.voter.on_vote(1, vote.PartitionData(replica_id=2, replica_epoch=self.voter.epoch + 1), self.now)

    def set(self, value):
        return self.controller.submit(lambda _: ControllerResult([config_record(value)], value))


def config_record(value):
    return ConfigRecord(resource_type=4, resource_name="", name=SETTING, value=value)


def value_in(image):
    return image.configs.broker("").get(SETTING)


@pytest.fixture
def member(tmp_path):
    member = Member(tmp_path)
    yield member
    member.controller.close()


def test_a_leader_becomes_active_only_when_a_majority_has_its_epoch(member):
    member.campaign()
    member.sync()
    member.failover.update()
    with pytest.raises(KafkaError) as rejected:
        member.set("1")
    assert rejected.value.code == ErrorCode.NOT_CONTROLLER
    member.replicate()
    assert member.controller.is_active
    assert not member.failover.is_current, "the bootstrap records are not committed yet"
    member.replicate()
    assert member.failover.is_current


def test_a_write_completes_when_a_majority_has_synced_it(member):
    member.activate()
    pending = member.set("1")
    assert (pending.done, value_in(member.node.publisher.newest)) == (False, None)
    member.replicate()
    assert (pending.result(), value_in(member.node.publisher.newest)) == ("1", "1")


def test_a_deposed_controller_forgets_what_it_has_not_committed(member):
    member.activate()
    member.set("committed")
    member.replicate()
    pending = member.set("uncommitted")
    member.depose()
    with pytest.raises(KafkaError) as rejected:
        pending.result()
    assert rejected.value.code == ErrorCode.NOT_CONTROLLER
    assert value_in(member.controller.image) == "committed"
    # The record is still in its log, so it takes effect if this node wins again.
    member.activate()
    assert value_in(member.controller.image) == "uncommitted"


@pytest.mark.parametrize(("is_committed", "expected"), [(True, ErrorCode.NONE), (False, ErrorCode.NOT_CONTROLLER)])
@pytest.mark.parametrize("change", CONFIG_CHANGES)
async def test_a_broker_must_repeat_only_an_uncommitted_forwarded_request(member, change, is_committed, expected):
    """A repetition of a committed request would fail, for example with TOPIC_ALREADY_EXISTS or VOTER_NOT_FOUND."""
    member.activate()

    async def resign():
        await trio.testing.wait_all_tasks_blocked()
        assert value_in(member.controller.image) == "1"
        if is_committed:
            member.replicate()
        member.set("another client's")
        member.depose()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(resign)
        response = await eventually_answered(Wire(member.node), envelope(bytes(frame(change, 1))))
    assert response.error_code == expected


def test_a_new_leader_aborts_an_open_metadata_transaction(member):
    member.activate()
    member.log.append([BeginTransactionRecord(name="open"), config_record("aborted")], lambda _: 0)
    member.depose()
    member.activate()
    assert member.controller.is_active
    assert value_in(member.controller.image) is None


def test_a_node_with_an_empty_log_does_not_outvote_one_that_has_metadata(member):
    member.campaign(granting=[2])
    assert member.voter.epoch == 0
    member.campaign()
    assert member.voter.role is Role.LEADER


def test_after_a_single_voter_only_that_voter_can_be_elected(tmp_path):
    node = ControllerNode(tmp_path)
    quorum_state.write(node.log.directory, leader_state(3, epoch=5, kraft_version=0))
    node.log.close()
    for _ in range(2):  # the restriction survives a restart
        member = Member(tmp_path)
        member.campaign()
        assert member.voter.role is not Role.LEADER
        epoch = member.voter.epoch + 1
        votes = [member.voter.on_vote(1, vote.PartitionData(0, epoch, number), member.now) for number in (2, 3)]
        assert votes == [False, True]
        member.controller.close()
