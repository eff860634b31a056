import pytest

from pykbroker.broker.raft import control
from pykbroker.broker.raft.control import KRAFT_VERSION, KRAFT_VOTERS, LEADER_CHANGE, Quorum
from pykbroker.broker.raft.formatting import write_bootstrap
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter, voters_record
from pykbroker.broker.raft.quorum.quorum_state import QuorumState
from pykbroker.broker.raft.quorum.single_voter import NotTheOnlyVoter, become_leader, first_voters, next_epoch
from pykbroker.clock import ManualClock
from pykbroker.ids import Endpoint, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.embedded.voters import KRaftVersionFeature, Voter, VotersRecord
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records
from tests.broker.raft.conversations import exchanges
from tests.support.metadata_logs import FRESH_LEVELS, NOW, append, open_log

DIRECTORY = Uuid(range(16))


def lead(tmp_path, node_id=1):
    log = open_log(tmp_path)
    last_epoch = -1
    for batch in log.load():
        last_epoch = batch.epoch
    return log, become_leader(log, node_id, last_epoch)


def voters(*ids):
    feature = KRaftVersionFeature(min_supported_version=0, max_supported_version=1)
    members = [
        Voter(voter_id=i, voter_directory_id=DIRECTORY, endpoints=[], kraft_version_feature=feature) for i in ids
    ]
    return VotersRecord(version=0, voters=members)


def test_each_start_leads_a_new_epoch(tmp_path):
    for start in range(1, 4):
        log, epoch = lead(tmp_path)
        assert epoch == log.epoch == start
        assert quorum_state.read(log.directory) == QuorumState(1, start, voters=(1,))
        append(log, "a")
        log.sync()
    log = open_log(tmp_path)
    assert [batch.epoch for batch in log.load()] == [1, 1, 2, 2, 3, 3]


@pytest.mark.parametrize(
    ("state", "last_epoch", "expected"),
    [
        (None, -1, 1),
        (None, 4, 5),
        (QuorumState(1, 7), 4, 8),
        (QuorumState(-1, 2), 4, 5),
        (QuorumState(-1, -1), -1, 1),
    ],
)
def test_the_epoch_is_above_all_seen(state, last_epoch, expected):
    assert next_epoch(state, last_epoch) == expected


def test_epoch_is_persisted_before_it_is_used(tmp_path, monkeypatch):
    log = open_log(tmp_path)
    monkeypatch.setattr(log, "lead", lambda *_: pytest.fail("stop"))
    with pytest.raises(BaseException, match="stop"):
        become_leader(log, 1, -1)
    _, epoch = lead(tmp_path)
    assert epoch == 2


def test_node_does_not_lead_a_log_with_other_voters(tmp_path):
    log = open_log(tmp_path)
    quorum_state.write(log.directory, QuorumState(2, 5, voters=(1, 2, 3)))
    with pytest.raises(NotTheOnlyVoter, match="1, 2, 3"):
        become_leader(log, 1, -1)
    assert log.end_offset == 0
    assert quorum_state.read(log.directory) == QuorumState(2, 5, voters=(1, 2, 3))


def test_voters_in_the_log_override_those_in_quorum_state(tmp_path):
    log = open_log(tmp_path)
    log.quorum = Quorum(1, voters(1, 2))
    with pytest.raises(NotTheOnlyVoter, match="1, 2"):
        become_leader(log, 1, -1)
    log.quorum = Quorum(1, voters(1))
    assert become_leader(log, 1, -1) == 1
    assert quorum_state.read(log.directory) == QuorumState(1, 1, version=1)


# A dynamic quorum


def control_records(log):
    """Returns (epoch, control type) of each control record in the log."""
    found = []
    for header, at in iterate_batches(log.read_committed(0, 1 << 20)):
        for record in iterate_records(log.read_committed(0, 1 << 20), at) if header.is_control else ():
            found.append((header.partition_leader_epoch, control.control_type(record.key)))
    return found


def format_dynamic(folder, *voters):
    """Formats `folder` for a dynamic quorum. Without `voters`, the node is formatted to join a quorum later."""
    record = voters_record(voters, "CONTROLLER") if voters else None
    write_bootstrap(str(folder), {**FRESH_LEVELS, "kraft.version": 1}, NOW, voters=record)


def dynamic(folder, port=9093):
    """Formats the folder with this node as its only voter if needed, and becomes the leader."""
    if not folder.exists():
        folder.mkdir()
        format_dynamic(folder, DynamicVoter(1, "h", 9093, DIRECTORY))
    log = open_log(folder)
    last_epoch = -1
    for batch in log.load():
        last_epoch = batch.epoch
    become_leader(log, 1, last_epoch, [Endpoint("CONTROLLER", "PLAINTEXT", "h", port)])
    log.sync()
    return log


def test_initial_voters_are_written_to_the_log(tmp_path):
    log = dynamic(tmp_path / "d")
    assert control_records(log) == [(1, LEADER_CHANGE), (1, KRAFT_VERSION), (1, KRAFT_VOTERS)]
    (voter,) = log.quorum.voters.voters
    assert (voter.voter_id, voter.endpoints[0].port) == (1, 9093)
    # A restart does not write the voters again.
    assert control_records(dynamic(tmp_path / "d")) == [*control_records(log), (2, LEADER_CHANGE)]


def test_node_formatted_without_voters_becomes_the_only_voter(tmp_path):
    format_dynamic(tmp_path)
    log = open_log(tmp_path)
    list(log.load())
    become_leader(log, 1, -1, [Endpoint("CONTROLLER", "PLAINTEXT", "h", 9093)], DIRECTORY)
    log.sync()
    assert control_records(log) == [(1, LEADER_CHANGE), (1, KRAFT_VERSION), (1, KRAFT_VOTERS)]
    (voter,) = log.quorum.voters.voters
    assert (voter.voter_id, voter.voter_directory_id, voter.endpoints[0].port) == (1, DIRECTORY, 9093)


def test_changed_endpoint_is_written_to_the_log(tmp_path):
    dynamic(tmp_path / "d")
    log = dynamic(tmp_path / "d", port=9999)
    assert control_records(log)[3:] == [(2, LEADER_CHANGE), (2, KRAFT_VERSION), (2, KRAFT_VOTERS)]
    loaded = open_log(tmp_path / "d")
    assert len(list(loaded.load())) == 2
    (voter,) = loaded.quorum.voters.voters
    assert (loaded.quorum.kraft_version, voter.endpoints[0].port) == (1, 9999)


def test_a_static_quorum_becomes_a_dynamic_one(tmp_path):
    """Kafka 4.3.1 writes the same records for `kafka-features upgrade --feature kraft.version=1`."""
    log, _ = lead(tmp_path)
    log.upgrade_quorum(1, first_voters(1, DIRECTORY, [Endpoint("CONTROLLER", "PLAINTEXT", "h", 9093)]))
    log.sync()
    assert control_records(log) == [(1, LEADER_CHANGE), (1, KRAFT_VERSION), (1, KRAFT_VOTERS)]
    # Kafka does not update quorum-state until the next election.
    assert quorum_state.read(log.directory) == QuorumState(1, 1, voters=(1,))
    log, epoch = lead(tmp_path)
    assert quorum_state.read(log.directory) == QuorumState(1, epoch, version=1)
    assert log.quorum.kraft_version == 1
    (voter,) = log.quorum.voters.voters
    assert (voter.voter_id, voter.voter_directory_id, voter.endpoints[0].port) == (1, DIRECTORY, 9093)
    feature = voter.kraft_version_feature
    assert (feature.min_supported_version, feature.max_supported_version) == (0, 1)


def test_first_batch_of_a_dynamic_quorum_matches_kafka(tmp_path):
    """The expected batch was recorded from a Kafka controller that was formatted with --standalone."""
    first = next(
        data
        for exchange in exchanges("kraft-controller-dynamic", "raft-client-1")
        if exchange.api_key == ApiKey.FETCH and (data := exchange.response.responses[0].partitions[0].records)
    )
    theirs, at = next(iterate_batches(bytes(first)))
    kinds = [record.value for record in iterate_records(bytes(first), at)]
    (voter,) = VotersRecord.decode(kinds[2], 0)[0].voters
    (endpoint,) = voter.endpoints
    format_dynamic(tmp_path, DynamicVoter(100, endpoint.host, endpoint.port, voter.voter_directory_id))
    log = open_log(tmp_path, clock=ManualClock(wall_ms=theirs.base_timestamp))
    list(log.load())
    become_leader(log, 100, -1, [Endpoint("CONTROLLER", "PLAINTEXT", endpoint.host, endpoint.port)])
    log.sync()
    assert log.read_committed(0, 1) == bytes(first)[at : at + theirs.size_in_bytes]
