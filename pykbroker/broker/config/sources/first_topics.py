"""Parses KAFKA_CREATE_TOPICS=orders:3:1,log:1:1:compact, the topics to create at startup (wurstmeister's image)."""

import re
from collections.abc import Iterator
from typing import NamedTuple


class FirstTopic(NamedTuple):
    """A topic to create at startup. `copies` is the replication factor, and -1 means the broker's default."""

    name: str
    partitions: int = -1
    copies: int = -1
    cleanup_policy: str | None = None


def parse(text: str) -> Iterator[FirstTopic | str]:
    """Yields a FirstTopic for each valid entry, and the raw text of each invalid one."""
    # Split at commas and whitespace, except for the comma inside the cleanup policy compact,delete.
    for entry in re.split(r"[\s,]+(?!(?:delete|compact)(?:[\s,]|$))", text.strip(" \t\r\n,")):
        match = re.fullmatch(r"([\w.-]+)(?::(\d{1,6})?(?::(\d{1,4})?(?::([a-z,]*))?)?)?", entry, re.ASCII)
        if match:
            yield FirstTopic(match[1], int(match[2] or -1), int(match[3] or -1), match[4] or None)
        elif entry:
            yield entry
