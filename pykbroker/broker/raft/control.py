"""Builds and reads control batches: leader changes, snapshot headers and footers, kraft.version and voters."""

import struct
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.raft.quorum.voter_set import from_record
from pykbroker.errors import MalformedFrame
from pykbroker.record.builder import SimpleRecord, build_batch

if TYPE_CHECKING:
    from pykbroker.protocol.embedded.voters import VotersRecord
    from pykbroker.protocol.message import Message

# The numbers of Kafka's ControlRecordType.
LEADER_CHANGE = 2
SNAPSHOT_HEADER = 3
SNAPSHOT_FOOTER = 4
KRAFT_VERSION = 5
KRAFT_VOTERS = 6

_KEY = struct.Struct(">hh")


class Quorum:
    """The quorum as recorded in the log. `voters` is None for a static quorum (kraft.version 0)."""

    __slots__ = ("kraft_version", "voter_set", "voters")

    def __init__(self, kraft_version: int = 0, voters: VotersRecord | None = None) -> None:
        self.kraft_version = kraft_version
        self.voters = voters
        self.voter_set = {} if voters is None else from_record(voters)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Quorum) and (self.kraft_version, self.voters) == (other.kraft_version, other.voters)

    def __repr__(self) -> str:
        return f"Quorum({self.kraft_version}, {self.voters})"


def control_batch(
    records: Sequence[tuple[int, Message]], *, base_offset: int, epoch: int, timestamp: int
) -> bytearray:
    """Builds a control batch from (ControlRecordType, message) pairs.

    A message's `version` field (default: 0) selects its encoding.
    """
    entries = [
        SimpleRecord(_KEY.pack(0, kind), bytes(message.encode(_version(message))), (), timestamp)
        for kind, message in records
    ]
    return build_batch(entries, base_offset=base_offset, is_control=True, leader_epoch=epoch)


def leader_change(leader: int, voters: Sequence[int], granting: Sequence[int] | None = None) -> Message:
    """Builds the LeaderChange record that starts an epoch. `granting` voted for the leader (default: all voters).

    It is version 0, without directory ids, because Kafka reads only that version (LEADER_CHANGE_CURRENT_VERSION).
    """
    from pykbroker.protocol.embedded.leader_change import LeaderChangeMessage, Voter

    return LeaderChangeMessage(
        leader_id=leader,
        voters=[Voter(voter_id=voter) for voter in voters],
        granting_voters=[Voter(voter_id=voter) for voter in (voters if granting is None else granting)],
    )


def voters_of_leader(value: bytes) -> list[int]:
    """Returns the ids of the voters in a LeaderChange record, in order."""
    from pykbroker.protocol.embedded.leader_change import LeaderChangeMessage

    return sorted(voter.voter_id for voter in LeaderChangeMessage.decode(value, 0)[0].voters)


def voters_change(kraft_version: int, voters: VotersRecord) -> list[tuple[int, Message]]:
    """Returns the control records that set the kraft.version and the voters of a dynamic quorum."""
    from pykbroker.protocol.embedded.kraft_version import KRaftVersionRecord

    return [(KRAFT_VERSION, KRaftVersionRecord(kraft_version=kraft_version)), (KRAFT_VOTERS, voters)]


def control_type(key: bytes | None) -> int:
    """Returns the ControlRecordType in a control record's key. Raises MalformedFrame."""
    if key is None or len(key) < _KEY.size:
        raise MalformedFrame("control record without a type")
    kind: int = _KEY.unpack_from(key)[1]
    return kind


def quorum_after(quorum: Quorum, kind: int, value: bytes) -> Quorum:
    """Returns `quorum` with one control record applied."""
    if kind == KRAFT_VERSION:
        from pykbroker.protocol.embedded.kraft_version import KRaftVersionRecord

        return Quorum(KRaftVersionRecord.decode(value, 0)[0].kraft_version, quorum.voters)
    if kind == KRAFT_VOTERS:
        from pykbroker.protocol.embedded.voters import VotersRecord

        return Quorum(quorum.kraft_version, VotersRecord.decode(value, 0)[0])
    return quorum


def _version(message: Message) -> int:
    version: int = getattr(message, "version", 0)
    return version
