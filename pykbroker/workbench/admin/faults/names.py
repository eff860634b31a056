"""APIs and errors as people write them: "OffsetCommit", "offset_commit", 8."""

import re
from collections.abc import Mapping
from functools import cache

from pykbroker.broker.dispatch.served import SERVED, TELEMETRY
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode

EVERY_API = "*"
# librdkafka and kafka-python still use these names.
_FORMER_ERRORS = {"NOT_LEADER_FOR_PARTITION": 6, "UNKNOWN_TOPIC_OR_PART": 3, "MSG_SIZE_TOO_LARGE": 10}


def spelled(name: str | int) -> str:
    """Converts a name, a number or a member of an enum to the text that operations take."""
    return str(int(name) if isinstance(name, int) else name)


@cache
def api_keys(text: str) -> tuple[int, ...]:
    """Returns the sorted keys of a comma-separated list of APIs, or all keys for "*". Raises ValueError."""
    known = {API_TABLE[key].name: int(key) for key in (*SERVED, *TELEMETRY)}
    if text.strip() == EVERY_API:
        return tuple(sorted(known.values()))
    return tuple(sorted({_number("broker API", name, known) for name in text.split(",")}))


def api_names(keys: tuple[int, ...]) -> str:
    return EVERY_API if keys == api_keys(EVERY_API) else ",".join(API_TABLE[key].name for key in keys)


def error_code(text: str) -> ErrorCode:
    """Returns the error code for an error's name or number. Raises ValueError."""
    code = ErrorCode(_number("Kafka error", text, {**ErrorCode.__members__, **_FORMER_ERRORS}))
    if not code:
        raise ValueError("NONE (0) means success: name an error, such as NOT_LEADER_OR_FOLLOWER")
    return code


def _number(kind: str, text: str, known: Mapping[str, int]) -> int:
    if re.fullmatch(r"\s*-?[0-9]+\s*", text) and int(text) in known.values():
        return int(text)
    names = {_plain(name): name for name in known}
    if _plain(text) in names:
        return known[names[_plain(text)]]
    from pykbroker.text.near_names import similar

    close = similar(_plain(text), names, 1)
    raise ValueError(f"{text!r} is not a known {kind}" + (f": did you mean {names[close[0]]}?" if close else ""))


def _plain(name: str) -> str:
    return re.sub(r"[\s_-]", "", name).lower()
