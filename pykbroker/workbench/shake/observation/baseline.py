"""The results of a clean run, as a plain value that later runs of the same test are compared with."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple
from zlib import crc32

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.serde.record import Record


class Stay(NamedTuple):
    """How long a group had a consumer. `absent_seconds` is the time without one before the test ended, or None if the
    consumer stayed. `is_absent_in_wait`: the group had no consumer when one of the kit's waits returned.
    `commits_at_close`: it left immediately after its last commit. `is_absent_at_result`: the group had no consumer
    when a test reported its result, so the test closes the consumer itself."""

    absent_seconds: float | None
    is_absent_in_wait: bool
    commits_at_close: bool = False
    has_committed_all: bool = False
    is_absent_at_result: bool = False


class Baseline(NamedTuple):
    """`topics` has a checksum of each committed record. Topics and groups are in the order of first use.

    The loss check needs no `groups`. Its `outputs` are globs, and only it uses the last two fields.
    `uncommitted` has each group with a topic that it reads and never commits.
    """

    topics: dict[str, list[int]]
    groups: dict[str, Stay]
    outputs: list[str]
    service: Service | None = None
    redelivered: int = 0  # A service may retry a record by seeking back to it.
    uncommitted: Sequence[tuple[str, str]] = ()
    may_commit_only_at_close: bool = False


def checksum(record: Record) -> int:
    """Leaves out the headers, which often have an id or a time that differs in each run."""
    return crc32(repr((record.key, record.value)).encode())


def by_current_name[T](values: Mapping[str, T], used: Sequence[str]) -> dict[str, T]:
    """Returns the clean run's values under the names of this run. Names that differ are paired in order of use."""
    renamed = [name for name in used if name not in values]
    unused = [name for name in values if name not in used]
    names = dict(zip(unused, renamed, strict=True)) if len(unused) == len(renamed) else {}
    return {names.get(name, name): value for name, value in values.items()}
