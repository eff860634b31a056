"""Parses and checks the quorum-state file strictly. (FileQuorumStateStore)"""

from typing import Any

from pykbroker.broker.log.inspection.text_files import FlawedFile, read_json
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.errors import KafkaError
from pykbroker.protocol.json_form import from_json

VERSIONS = (0, 1)


def read_quorum_state(data: bytes) -> dict[str, Any]:
    """Returns the fields of the file. Raises FlawedFile for anything that Kafka would not write."""
    fields = read_json(data)
    version = fields.get("data_version")
    if version not in VERSIONS or isinstance(version, bool):
        raise FlawedFile(0, f"unknown data_version {version!r}, expected {VERSIONS[0]} or {VERSIONS[1]}")
    body = {name: value for name, value in fields.items() if name != "data_version"}
    try:
        from_json("QuorumStateData", version, body)
    except (ValueError, KafkaError) as error:
        raise FlawedFile(0, str(error)) from None
    return fields


def find_problem(fields: dict[str, Any], *, log_epoch: int, node_id: int, is_clean: bool) -> str | None:
    """Describes an invalid field or a conflict with the log, if any. `log_epoch` is the epoch of the last batch."""
    for name in ("leaderId", "leaderEpoch", "votedId"):
        if fields[name] < -1:
            return f"{name} {fields[name]}"
    epoch = fields["leaderEpoch"]
    if epoch < log_epoch:
        return f"leader epoch {epoch}, but the log has a batch of epoch {log_epoch}"
    voters = [voter["voterId"] for voter in fields.get("currentVoters") or ()]
    if fields["leaderId"] >= 0 and voters and fields["leaderId"] not in voters:
        return f"leader {fields['leaderId']} is not one of the voters {voters}"
    # A leader writes a record at the start of its epoch, so a sole voter's log must end in that epoch.
    is_alone = voters == [node_id] and fields["leaderId"] == node_id
    if is_alone and is_clean and epoch != log_epoch:
        return f"leader epoch {epoch}, but the last batch of this sole voter has epoch {log_epoch}"
    return None


def path_of(directory: str) -> str:
    return f"{directory}/{quorum_state.FILE_NAME}"
