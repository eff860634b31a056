"""The fields of each tool's envelope, and how an object differs from the most similar one.

An envelope is recognized by all its fields, because other tools use similar names for base64 or decoded data.
"""

from collections.abc import Callable, Mapping, Set
from typing import Any, NamedTuple, TypeAlias

from pykbroker.text import words
from pykbroker.text.json_text import RepeatedNames

Fields: TypeAlias = dict[str, Any]

KCAT_DECODING = {"key": ("key_schema_id", "key_error"), "payload": ("value_schema_id", "payload_error")}
_EVENTS = ("PHASE", "CONSUMING", "DONE", "EMIT_THROTTLING")
_HANDWRITTEN = {"value", "key", "headers", "timestamp", "partition"}
_VALUE_NAMES = {"value", "payload", "content", "message", "value_size"}


class Format(NamedTuple):
    """`types` has a test for the values of some fields."""

    tool: str
    required: Set[str]
    allowed: Set[str]
    types: Mapping[str, Callable[[Any], bool]] = {}

    def has_names_of(self, fields: Fields) -> bool:
        return self.required <= fields.keys() <= self.allowed

    def mistyped(self, fields: Fields) -> list[str]:
        return [name for name, is_valid in self.types.items() if name in fields and not is_valid(fields[name])]


def _format(tool: str, required: str, optional: str, **types: Callable[[Any], bool]) -> Format:
    return Format(tool, set(required.split()), {*required.split(), *optional.split()}, types)


def _is_number(value: Any) -> bool:
    return type(value) is int


def _is_text(value: Any) -> bool:
    return isinstance(value, str)


def _is_rpk_headers(headers: Any) -> bool:
    if not (isinstance(headers, list) and headers):  # rpk leaves out an empty list
        return False
    return all(
        isinstance(header, dict) and header.keys() == {"key", "value"} and all(map(_is_text, header.values()))
        for header in headers
    )


KCAT = _format(
    "kcat -J",
    "topic partition offset key payload",
    "tstype ts broker headers key_schema_id key_error value_schema_id payload_error",
)
CONSUME = _format(
    "consume --json",
    "topic partition offset timestamp key value headers",
    "key_schema value_schema schema_guids cluster_id",
    headers=lambda headers: not _is_rpk_headers(headers),
)
UI_EXPORT = _format("kafka-ui", "Partition Offset Timestamp", "Key Value Content Headers")
UI_API = _format("kafka-ui", "partition offset timestamp timestampType headers", "", timestampType=_is_text)
RPK = _format(
    "rpk",
    "topic timestamp partition offset",
    "key value headers",
    **dict.fromkeys(("topic", "key", "value"), _is_text),
    **dict.fromkeys(("timestamp", "partition", "offset"), _is_number),
    headers=_is_rpk_headers,
)
KAFKACTL = _format(
    "kafkactl",
    "Partition Offset Value",
    "Headers Key Timestamp keySchema keySchemaId valueSchema valueSchemaId",
    **dict.fromkeys(("Partition", "Offset"), _is_number),
    **dict.fromkeys(("Key", "Timestamp"), _is_text),
    Value=lambda value: isinstance(value, str | None),
    Headers=lambda headers: isinstance(headers, dict) and all(map(_is_text, headers.values())),
)
REDPANDA = _format(
    "Redpanda Console",
    "partitionID offset timestamp",
    "topic compression isTransactional headers key value size isValueNull keyJson valueJson keyBinHexPreview "
    "valueBinHexPreview",
    **dict.fromkeys(("key", "value"), lambda part: isinstance(part, dict)),
)
CONFLUENT = _format(
    "Confluent's console",
    "partition offset timestamp timestampType",
    "topic headers key value exceededFields __confluent_index",
    timestamp=_is_number,
    timestampType=_is_text,
)
# The fields that a tool prints only if the dump lacks the records' data.
_CAUSES = {(RPK.tool, "value_size"): "--meta-only leaves out the values"}


def format_of(fields: Fields) -> Format | None:
    """Returns the format of an envelope, or None for any other object."""
    if KCAT.has_names_of(fields):
        return KCAT
    if RPK.has_names_of(fields) and not RPK.mistyped(fields):
        return RPK
    if CONSUME.has_names_of(fields):
        return CONSUME
    if REDPANDA.has_names_of(fields) and not REDPANDA.mistyped(fields) and ("key" in fields or "value" in fields):
        return REDPANDA
    if CONFLUENT.has_names_of(fields) and not CONFLUENT.mistyped(fields):
        return CONFLUENT
    is_export = UI_EXPORT.has_names_of(fields) and len(fields) > len(UI_EXPORT.required)
    if KAFKACTL.has_names_of(fields) and not KAFKACTL.mistyped(fields):
        # With a timestamp, only the order of the fields differs from kafka-ui's. Both formats give the same record.
        return UI_EXPORT if is_export and not _has_order_of_kafkactl(fields) else KAFKACTL
    if is_export:
        return UI_EXPORT
    message = message_in(fields)
    is_api = message.keys() >= UI_API.required and "topic" not in message and not UI_API.mistyped(message)
    return UI_API if is_api else None


def _has_order_of_kafkactl(fields: Fields) -> bool:
    return list(fields)[:2] == ["Partition", "Offset"]


def tool_starting_with(fields: Fields) -> str | None:
    """Returns the tool whose dump starts with this object, if any."""
    form = format_of(fields)
    # Applications list positions with these four fields too, so rpk's record without data must also have rpk's order.
    if form is RPK and len(fields) == len(RPK.required) and [*fields] != ["topic", "timestamp", "partition", "offset"]:
        return None
    if form:
        return form.tool
    return UI_API.tool if is_progress_event(fields) else None


def handwritten_problem(fields: Fields) -> str | None:
    """Returns why an object is no record written by hand, as the predicate of a sentence, or None if it is one."""
    if not fields.keys() <= _HANDWRITTEN:
        extra = next(name for name in fields if name not in _HANDWRITTEN)
        return f"has the field {extra!r:.40}, but a record has only value, key, headers, timestamp and partition"
    if isinstance(fields, RepeatedNames):
        names = [name for name, _ in fields.pairs]
        return f"has the field {max(fields, key=names.count)!r} twice"
    return None if "value" in fields else 'has no value: for a tombstone, write "value": null'


def is_progress_event(fields: Fields) -> bool:
    """Returns whether this is one of the events that kafka-ui's API sends between the records."""
    return fields.get("type") in _EVENTS and ("phase" in fields or "consuming" in fields)


def message_in(fields: Fields) -> Fields:
    """Returns the record in an event of kafka-ui's API. Returns any other object unchanged."""
    message = fields.get("message")
    return message if fields.get("type") == "MESSAGE" and isinstance(message, dict) else fields


class Mismatch(NamedTuple):
    """The fields that keep an object from being an envelope. `is_close` is false if it may well be an ordinary row."""

    tool: str
    missing: list[str]
    extra: list[str]
    mistyped: list[str]
    is_close: bool

    @property
    def faults(self) -> int:
        return len(self.missing) + len(self.extra) + len(self.mistyped)

    def __str__(self) -> str:
        forms = {"has no field {}": self.extra, "also needs {}": self.missing, "has another type in {}": self.mistyped}
        parts = (text.format(_listed(names)) for text, names in forms.items() if names)
        causes = [f" ({cause})" for name in self.extra if (cause := _CAUSES.get((self.tool, name)))]
        return f"A record of {self.tool} {', and '.join(parts)}{''.join(causes[-1:])}"


def mismatch_of(fields: Fields) -> Mismatch | None:
    """Compares an object that is no envelope with the most similar format. Returns None if none is similar."""
    message = message_in(fields)
    capitalized = [KAFKACTL, UI_EXPORT] if _has_order_of_kafkactl(fields) else [UI_EXPORT, KAFKACTL]
    forms = [KCAT, CONSUME, RPK, *capitalized]  # the first wins a tie
    if "timestampType" in message:
        api = UI_API._replace(allowed=UI_API.required | message.keys() - {"topic"})
        forms.append(CONFLUENT if _is_number(message.get("timestamp")) else api)
    if "partitionID" in message:
        forms.append(REDPANDA)
    mismatches = filter(None, (_compared(message, form) for form in forms))
    return min(mismatches, key=lambda each: (not _has_cause(each), not each.is_close, each.faults), default=None)


def _has_cause(mismatch: Mismatch) -> bool:
    return any((mismatch.tool, name) in _CAUSES for name in mismatch.extra)


def _compared(fields: Fields, form: Format) -> Mismatch | None:
    extra = [name for name in fields if name not in form.allowed]
    mismatch = Mismatch(form.tool, sorted(form.required - fields.keys()), extra, form.mistyped(fields), is_close=False)
    shared = len(fields) - len(extra)
    numbers = {name.lower() for name, value in fields.items() if _is_number(value)}
    # An application's rows often have a topic, a key and a value, or else a partition and an offset, but rarely both.
    is_record = numbers >= {"partition", "offset"} and not _VALUE_NAMES.isdisjoint(map(str.lower, fields))
    if (is_record and (0 < mismatch.faults < shared or _has_cause(mismatch))) or (mismatch.faults == 1 and shared >= 5):
        return mismatch._replace(is_close=True)
    return mismatch if not extra and 0 < len(mismatch.missing) < len(form.required) / 2 else None


def _listed(names: list[str]) -> str:
    shown = " and ".join(f"{name!r:.40}" for name in names[:4])
    return shown if len(names) <= 4 else f"{shown} and {words.count(len(names) - 4, 'other')}"
