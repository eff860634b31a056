"""Decodes the metrics that clients push: OpenTelemetry's MetricsData, in the protobuf wire format.

Uses no protobuf library, because its version could clash with the user's own. Skips what the broker does not need:
units, descriptions, exemplars, buckets and summaries.
"""

from collections.abc import Iterator, Mapping
from itertools import islice
from struct import Struct
from typing import Final, NamedTuple

from pykbroker.errors import MalformedFrame
from pykbroker.protocol.primitives import read_uvarint, read_uvarlong

MAX_ROWS: Final = 16_384
# These limits on the number and length of attributes keep a small payload from expanding to gigabytes, because shared
# attributes are copied into every metric.
MAX_ATTRIBUTES: Final = 16
MAX_TEXT: Final = 256

Attributes = tuple[tuple[str, str], ...]


class Metric(NamedTuple):
    """One data point. If `is_delta`, the value is the increase of a sum since the client's last push."""

    name: str
    attributes: Attributes
    value: float
    time_ms: int
    is_sum: bool
    is_delta: bool = False


def read_metrics(payload: bytes) -> list[Metric]:
    """Returns the first MAX_ROWS data points of a payload. Raises ValueError if the payload is corrupt.

    A histogram yields two data points: its count and its sum. Call this in a thread for large payloads.
    """
    try:
        return list(islice(_resources(payload), MAX_ROWS))
    except MalformedFrame as error:
        raise ValueError(str(error)) from None


_VARINT, _FIXED64, _BYTES, _FIXED32 = 0, 1, 2, 5
_DOUBLE, _SIGNED, _UNSIGNED = Struct("<d"), Struct("<q"), Struct("<Q")


def _tag(number: int, kind: int) -> int:
    """Returns a field's protobuf tag. It includes the wire type, so a field of the wrong type is skipped as unknown."""
    return number << 3 | kind


_RESOURCE_METRICS = _tag(1, _BYTES)
_RESOURCE, _SCOPE_METRICS = _tag(1, _BYTES), _tag(2, _BYTES)
_RESOURCE_ATTRIBUTES = _tag(1, _BYTES)
_METRICS = _tag(2, _BYTES)
_NAME, _GAUGE, _SUM, _HISTOGRAM = _tag(1, _BYTES), _tag(5, _BYTES), _tag(7, _BYTES), _tag(9, _BYTES)
_POINTS, _TEMPORALITY = _tag(1, _BYTES), _tag(2, _VARINT)
_IS_DELTA = 1
_TIME = _tag(3, _FIXED64)
_KEY, _VALUE = _tag(1, _BYTES), _tag(2, _BYTES)
_TEXT, _BOOL, _INT, _FLOAT = _tag(1, _BYTES), _tag(2, _VARINT), _tag(3, _VARINT), _tag(4, _FIXED64)


class _Point(NamedTuple):
    """The field tags of one kind of data point. `values` maps a tag to a metric name suffix and a number format."""

    attributes: int
    values: Mapping[int, tuple[str, Struct]]


_NUMBER = _Point(_tag(7, _BYTES), {_tag(4, _FIXED64): ("", _DOUBLE), _tag(6, _FIXED64): ("", _SIGNED)})
_DISTRIBUTION = _Point(
    _tag(9, _BYTES), {_tag(4, _FIXED64): (".count", _UNSIGNED), _tag(5, _FIXED64): (".sum", _DOUBLE)}
)
_KINDS = {_GAUGE: _NUMBER, _SUM: _NUMBER, _HISTOGRAM: _DISTRIBUTION}


def _fields(data: bytes, at: int, end: int) -> Iterator[tuple[int, int, int]]:
    """Yields (tag, start of value, end of value) for each protobuf field."""
    while at < end:
        tag, start = read_uvarint(data, at)
        kind = tag & 7
        if kind == _BYTES:
            size, start = read_uvarint(data, start)
            at = start + size
        elif kind == _VARINT:
            at = read_uvarlong(data, start)[1]
        elif kind == _FIXED64:
            at = start + 8
        elif kind == _FIXED32:
            at = start + 4
        else:
            raise ValueError(f"unknown type {kind} of a field at byte {start}")
        if tag < 8 or at > end:
            raise ValueError(
                f"{'invalid field number 0' if tag < 8 else 'a field extends past its message'}, at byte {start}"
            )
        yield tag, start, at


def _each(data: bytes, at: int, end: int, wanted: int) -> Iterator[tuple[int, int]]:
    return ((start, past) for tag, start, past in _fields(data, at, end) if tag == wanted)


def _resources(data: bytes) -> Iterator[Metric]:
    """Yields all metrics. Fields come in any order, so the resource attributes are read in a first pass."""
    for resource_metrics in _each(data, 0, len(data), _RESOURCE_METRICS):
        shared: dict[str, str] = {}
        for resource in _each(data, *resource_metrics, _RESOURCE):
            for attribute in _each(data, *resource, _RESOURCE_ATTRIBUTES):
                _read_attribute(data, *attribute, shared)
        for scope in _each(data, *resource_metrics, _SCOPE_METRICS):
            for metric in _each(data, *scope, _METRICS):
                yield from _data_points(data, *metric, shared)


def _data_points(data: bytes, at: int, end: int, shared: dict[str, str]) -> Iterator[Metric]:
    name = ""
    for start, past in _each(data, at, end, _NAME):
        name = _text(data, start, past)
    for tag, start, past in _fields(data, at, end):
        if tag in _KINDS:
            yield from _points(data, start, past, name, _KINDS[tag], shared, is_sum=tag != _GAUGE)


def _points(
    data: bytes, at: int, end: int, name: str, layout: _Point, shared: dict[str, str], *, is_sum: bool
) -> Iterator[Metric]:
    temporality = 0
    for start, _ in _each(data, at, end, _TEMPORALITY):
        temporality = read_uvarlong(data, start)[0]
    is_delta = is_sum and temporality == _IS_DELTA
    for point in _each(data, at, end, _POINTS):
        attributes = shared
        values: dict[str, float] = {}
        time_ms = 0
        for tag, start, past in _fields(data, *point):
            if tag in layout.values:
                suffix, number = layout.values[tag]
                values[suffix] = number.unpack_from(data, start)[0]
            elif tag == _TIME:
                time_ms = _UNSIGNED.unpack_from(data, start)[0] // 1_000_000
            elif tag == layout.attributes:
                if attributes is shared:
                    attributes = shared.copy()
                _read_attribute(data, start, past, attributes)
        labels = tuple(sorted(attributes.items()))
        for suffix, value in values.items():
            yield Metric(name + suffix, labels, value, time_ms, is_sum, is_delta)


def _read_attribute(data: bytes, at: int, end: int, into: dict[str, str]) -> None:
    key = value = ""
    for tag, start, past in _fields(data, at, end):
        if tag == _KEY:
            key = _text(data, start, past)
        elif tag == _VALUE:
            value = _any_value(data, start, past)
    if key in into or len(into) < MAX_ATTRIBUTES:
        into[key] = value


def _any_value(data: bytes, at: int, end: int) -> str:
    """Returns an AnyValue as text. Bytes and lists become hex, which is enough to distinguish series."""
    value = ""
    for tag, start, past in _fields(data, at, end):
        if tag == _TEXT:
            value = _text(data, start, past)
        elif tag == _BOOL:
            value = "true" if read_uvarlong(data, start)[0] else "false"
        elif tag == _INT:
            value = str(_SIGNED.unpack(_UNSIGNED.pack(read_uvarlong(data, start)[0]))[0])
        elif tag == _FLOAT:
            value = str(_DOUBLE.unpack_from(data, start)[0])
        else:
            value = data[start : min(past, start + MAX_TEXT // 2)].hex()
    return value


def _text(data: bytes, at: int, end: int) -> str:
    return data[at:end].decode()[:MAX_TEXT]
