"""The key of a share partition. Its string form determines the share coordinator (SharePartitionKey)."""

import re
from typing import NamedTuple

from pykbroker.ids import Uuid
from pykbroker.protocol.primitives import INT32_MAX

_UNPADDED = 22
# Like Java's Integer.parseInt: allows a sign, but no whitespace.
_INT32 = re.compile(r"[+-]?[0-9]+")
# The characters that Java's String.trim removes.
_BLANK = "".join(map(chr, range(0x21)))


class SharePartitionKey(NamedTuple):
    group_id: str
    topic_id: Uuid
    partition: int

    def __str__(self) -> str:
        """Returns the string that is hashed to find the coordinator (asCoordinatorKey)."""
        return f"{self.group_id}:{self.topic_id}:{self.partition}"

    @classmethod
    def parse(cls, text: str) -> SharePartitionKey:
        """Parses groupId:topicId:partition. The group id may contain colons. Raises ValueError."""
        parts = text.split(":")
        while parts and not parts[-1]:  # Java's String.split drops trailing empty parts
            parts.pop()
        if len(parts) < 3:
            raise ValueError(f"{text!r} is not groupId:topicId:partition")
        group_id = ":".join(parts[:-2])
        if not group_id.strip(_BLANK):
            raise ValueError(f"{text!r} has no group id")
        return cls(group_id, Uuid.parse(_without_padding(parts[-2])), _int32(parts[-1]))


def _without_padding(text: str) -> str:
    """Strips the base64 padding from a uuid. Raises ValueError if the padding is malformed."""
    padding = text[_UNPADDED:]
    if padding not in ("", "=="):
        raise ValueError(f"{text!r} is not a Kafka uuid")
    return text[:_UNPADDED]


def _int32(text: str) -> int:
    value = int(text) if _INT32.fullmatch(text) and len(text) <= 32 else INT32_MAX + 1
    if not -INT32_MAX - 1 <= value <= INT32_MAX:
        raise ValueError(f"{text!r} is not a valid partition number")
    return value
