"""What a clean run has stored, as a plain value that later runs of the same test are compared with."""

from typing import NamedTuple


class Baseline(NamedTuple):
    """`topics` has a checksum of each committed record, by topic. The topics are in the order of first use."""

    topics: dict[str, list[int]]
