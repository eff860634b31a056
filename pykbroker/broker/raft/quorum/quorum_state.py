"""The quorum-state file, which persists the election state (FileQuorumStateStore, KIP-595, KIP-853)."""

import json
import os
from typing import Any, NamedTuple

from pykbroker.broker.log.files import Files, newest
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.system.paths import native

FILE_NAME = "quorum-state"
# While all other voters follow one leader, no election is open in which a node could vote a second time.
ADVICE = (
    "The file holds no metadata, only this node's last vote. Delete it and start the node again. If this node is one "
    "of several controllers, first wait until all the others run and have a leader, so that it cannot vote twice"
)


class QuorumState(NamedTuple):
    """The election state. `leader_id` and `voted_id` are -1 if unset. Only version 0 (static quorum) has `voters`."""

    leader_id: int
    leader_epoch: int
    voted_id: int = -1
    voted_directory_id: Uuid = ZERO_UUID
    voters: tuple[int, ...] = ()
    version: int = 0


class QuorumStateError(Exception):
    """The quorum-state file exists but is not in Kafka's format."""


def read(directory: str) -> QuorumState | None:
    """Returns the state in `directory`, or None if there is no file yet. Raises QuorumStateError, OSError."""
    path = newest(os.path.join(directory, FILE_NAME))
    try:
        with open(native(path), "rb") as file:
            text = file.read()
    except FileNotFoundError:
        return None
    try:
        return _parse(json.loads(text))
    except (ValueError, LookupError, TypeError, AttributeError, ArithmeticError, RecursionError) as error:
        cause = f"its content is damaged ({error})" if text.strip(b"\0") else "it is empty"
        raise QuorumStateError(f"{path} is not a valid quorum-state file: {cause}. {ADVICE}") from error


def write(directory: str, state: QuorumState, files: Files | None = None) -> None:
    """Writes the file atomically and durably, byte for byte as Kafka does. Raises OSError."""
    (files or Files()).write_atomically(os.path.join(directory, FILE_NAME), render(state).encode())


def render(state: QuorumState) -> str:
    """Returns the file's JSON text."""
    fields: dict[str, Any]
    if state.version == 0:
        fields = {
            "clusterId": "",
            "leaderId": state.leader_id,
            "leaderEpoch": state.leader_epoch,
            "votedId": state.voted_id,
            "appliedOffset": 0,
            "currentVoters": [{"voterId": voter} for voter in state.voters],
            "data_version": 0,
        }
    else:
        fields = {
            "leaderId": state.leader_id,
            "leaderEpoch": state.leader_epoch,
            "votedId": state.voted_id,
            "votedDirectoryId": str(state.voted_directory_id),
            "data_version": 1,
        }
    return json.dumps(fields, separators=(",", ":"))


def _parse(fields: dict[str, Any]) -> QuorumState:
    version = fields["data_version"]
    if version not in (0, 1):
        raise ValueError(f"unknown data_version {version}")
    voted_directory = fields.get("votedDirectoryId")
    return QuorumState(
        leader_id=int(fields["leaderId"]),
        leader_epoch=int(fields["leaderEpoch"]),
        voted_id=int(fields["votedId"]),
        voted_directory_id=Uuid.parse(voted_directory) if voted_directory else ZERO_UUID,
        voters=tuple(int(voter["voterId"]) for voter in fields.get("currentVoters") or ()),
        version=version,
    )
