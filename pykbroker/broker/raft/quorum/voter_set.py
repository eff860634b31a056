"""The voters of a quorum, from controller.quorum.voters or from the metadata log (VoterSet, ReplicaKey; KIP-853)."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.protocol.embedded.voters import VotersRecord

Address: TypeAlias = tuple[str, int]


class Listener(NamedTuple):
    name: str
    host: str
    port: int


class VoterNode(NamedTuple):
    """A voter. In a static quorum its directory id is zero. `kraft_versions` is the range that it supports."""

    id: int
    directory_id: Uuid = ZERO_UUID
    listeners: tuple[Listener, ...] = ()
    kraft_versions: tuple[int, int] = (0, 0)

    def matches(self, replica_id: int, directory_id: Uuid) -> bool:
        """Returns whether a replica is this voter. In a dynamic quorum, a node that lost its disk is not."""
        return replica_id == self.id and self.directory_id in (ZERO_UUID, directory_id)

    def address(self, listener: str) -> Address | None:
        return next(((host, port) for name, host, port in self.listeners if name.upper() == listener), None)

    def __str__(self) -> str:
        """Formats the voter as Kafka's error messages do."""
        return f"ReplicaKey(id={self.id}, directoryId={self.directory_id})"


# The voters by node id.
VoterSet: TypeAlias = Mapping[int, VoterNode]


def is_voter(voters: VoterSet, replica_id: int, directory_id: Uuid) -> bool:
    return replica_id in voters and voters[replica_id].matches(replica_id, directory_id)


def is_replaced(voters: VoterSet, node: VoterNode) -> bool:
    """Returns whether `voters` has the node under another directory id."""
    return node.id in voters and not is_voter(voters, node.id, node.directory_id)


def as_initial_controllers(voters: VoterSet) -> str:
    """Returns the value for `format --initial-controllers`."""
    return ",".join(
        f"{voter.id}@{host_and_port(host, port)}:{voter.directory_id}"
        for voter in voters.values()
        for _, host, port in voter.listeners[:1]
    )


def describe(voters: VoterSet) -> str:
    return f"[{', '.join(map(str, voters.values()))}]"


def static_voters(addresses: Mapping[int, Address], listener: str) -> VoterSet:
    return {number: VoterNode(number, listeners=(Listener(listener, *where),)) for number, where in addresses.items()}


def from_record(record: VotersRecord) -> VoterSet:
    return {
        voter.voter_id: VoterNode(
            voter.voter_id,
            Uuid(voter.voter_directory_id),
            tuple(Listener(endpoint.name, endpoint.host, endpoint.port) for endpoint in voter.endpoints),
            (voter.kraft_version_feature.min_supported_version, voter.kraft_version_feature.max_supported_version),
        )
        for voter in record.voters
    }


def to_record(voters: Iterable[VoterNode]) -> VotersRecord:
    from pykbroker.protocol.embedded.voters import Endpoint, KRaftVersionFeature, Voter, VotersRecord

    return VotersRecord(
        voters=[
            Voter(
                voter.id,
                voter.directory_id,
                [Endpoint(*listener) for listener in voter.listeners],
                KRaftVersionFeature(*voter.kraft_versions),
            )
            for voter in voters
        ]
    )
