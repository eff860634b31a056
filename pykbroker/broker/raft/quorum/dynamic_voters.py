"""The initial voters of a dynamic quorum, as text and as a record (DynamicVoters, VoterSet, KIP-853)."""

import re
import socket
import struct
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.metadata.features import KRAFT_VERSION, supported_features
from pykbroker.broker.raft.quorum.voter_set import Listener, VoterNode, to_record
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.protocol.embedded.voters import VotersRecord

_VOTER = re.compile(r"(?P<id>[0-9]{1,10})@(\[(?P<ipv6>[^\]]+)\]|(?P<host>[^:\[\]]+)):(?P<port>[0-9]{1,5}):(?P<dir>.+)")


class InvalidVoters(ValueError):
    """The list of voters cannot be parsed. The message is meant for the user."""


class DynamicVoter(NamedTuple):
    id: int
    host: str
    port: int
    directory_id: Uuid


def parse(text: str) -> list[DynamicVoter]:
    """Parses ID@HOST:PORT:DIRECTORY_ID,… into voters sorted by id. Raises InvalidVoters."""
    voters: dict[int, DynamicVoter] = {}
    for part in filter(None, text.strip().split(",")):
        voter = _parse(part.strip())
        if voter.id in voters:
            raise InvalidVoters(f"{text}: node {voter.id} is listed twice; each voter needs a unique id")
        voters[voter.id] = voter
    if not voters:
        raise InvalidVoters("the list of voters is empty: expected ID@HOST:PORT:DIRECTORY_ID, separated by commas")
    return [voters[number] for number in sorted(voters)]


def _parse(text: str) -> DynamicVoter:
    match = _VOTER.fullmatch(text)
    if match is None or int(match["id"]) > 0x7FFFFFFF or int(match["port"]) > 65535:
        raise InvalidVoters(
            f"{text} is not a valid voter: expected ID@HOST:PORT:DIRECTORY_ID, "
            "e.g. 1@localhost:9093:JEXY6aqzQY-32P5TStzaFg"
        )
    try:
        directory_id = Uuid.parse(match["dir"])
    except ValueError as error:
        raise InvalidVoters(
            f"{text} is not a valid voter: {error}; generate a directory id with pykbroker random-uuid"
        ) from None
    host = match["host"] if match["ipv6"] is None else _java_address(match["ipv6"])
    return DynamicVoter(int(match["id"]), host, int(match["port"]), directory_id)


def _java_address(host: str) -> str:
    """Returns an IPv6 address without "::" compression, as Java and therefore Kafka format it."""
    try:
        groups = struct.unpack(">8H", socket.inet_pton(socket.AF_INET6, host))
    except OSError:
        return host
    return ":".join(f"{group:x}" for group in groups)


def voters_record(voters: Iterable[DynamicVoter], listener: str) -> VotersRecord:
    """Builds the VotersRecord. `listener` is the controller listener name, used for every voter's endpoint."""
    versions = supported_features(unstable=False)[KRAFT_VERSION]
    return to_record(
        VoterNode(voter.id, voter.directory_id, (Listener(listener, voter.host, voter.port),), versions)
        for voter in voters
    )
