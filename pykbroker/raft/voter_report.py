"""The status that pykbroker's voters exchange instead of votes, and the decisions that are based on it.

The report is a tagged field of ApiVersions, which every controller serves before it has a leader. Apache Kafka ignores
the tag in a request, so a response without a report identifies a Kafka controller.
"""

import struct
from collections.abc import Iterable
from typing import Final, NamedTuple

from pykbroker.errors import MalformedFrame

# Kafka numbers its tags from 0, so this one cannot collide with them.
TAG: Final = 0x706B
UNDECIDED: Final = -1
# The `log_end` of a voter that has not yet opened its copy of the metadata log.
NOT_LOADED: Final = (-1, -1)
EMPTY: Final = (0, 0)
_FIELDS: Final = struct.Struct(">iiiq")

Tags = list[tuple[int, bytes]] | None


class VoterReport(NamedTuple):
    """The status of one voter.

    `controller_id` is the node that it accepts as the controller, or UNDECIDED. `log_end` is the last epoch and the end
    offset of its metadata log. `cluster_id` is empty if its directories are not formatted.
    """

    node_id: int
    controller_id: int
    log_end: tuple[int, int]
    cluster_id: str

    def as_tags(self) -> Tags:
        return [(TAG, _FIELDS.pack(self.node_id, self.controller_id, *self.log_end) + self.cluster_id.encode())]


def report_in(tags: Tags) -> VoterReport | None:
    """Returns the report in the tagged fields of a response, or None if there is none. Raises MalformedFrame."""
    data = dict(tags or ()).get(TAG)
    if data is None:
        return None
    if len(data) < _FIELDS.size:
        raise MalformedFrame(f"a voter's report of {len(data)} bytes is too short")
    node_id, controller_id, epoch, offset = _FIELDS.unpack_from(data)
    return VoterReport(node_id, controller_id, (epoch, offset), str(data[_FIELDS.size :], "utf-8", "replace"))


def conflict(report: VoterReport, listed_id: int, controller_id: int) -> str | None:
    """Returns how a static voter contradicts this node's controller.quorum.voters, or None if it agrees."""
    if report.node_id != listed_id:
        return f"has node.id={report.node_id}, but is listed as voter {listed_id}"
    if report.controller_id not in (controller_id, UNDECIDED):
        return f"accepts node {report.controller_id} as the controller, whereas this node accepts node {controller_id}"
    return None


def supports(report: VoterReport, controller_id: int) -> bool:
    """Returns whether a voter counts toward the majority that the controller needs."""
    return report.controller_id == controller_id and report.log_end != NOT_LOADED


def choose_controller(node_id: int, reports: Iterable[VoterReport], *, is_final: bool) -> int:
    """Returns the controller for a new node of a dynamic quorum, or UNDECIDED if the node must keep waiting.

    `is_final` is true if all listed nodes have reported, or if the node has given up waiting for the rest.
    """
    others = list(reports)
    if chosen := [report.controller_id for report in others if report.controller_id != UNDECIDED]:
        return min(chosen)
    return node_id if is_final and all(node_id <= report.node_id for report in others) else UNDECIDED


def most_advanced(reports: Iterable[VoterReport], log_end: tuple[int, int]) -> VoterReport | None:
    """Returns the voter with the newest metadata, if it has any that a log ending at `log_end` lacks."""
    return max((each for each in reports if each.log_end > log_end), key=lambda each: each.log_end, default=None)
