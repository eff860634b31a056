"""Decodes Avro into the values of schemas/typed.py."""

from decimal import Decimal
from functools import partial
from typing import Any

from pykbroker.workbench.schemas.avro.decoder import Converter, Decoder
from pykbroker.workbench.schemas.avro.json_decoder import JsonDecoder
from pykbroker.workbench.schemas.avro.logical import family, nanos_per_unit
from pykbroker.workbench.schemas.avro.model import INTEGER_RANGES, Enum, Named, Node, Union
from pykbroker.workbench.schemas.typed import Binary, Branch, ExactNumber, Float32, Symbol, Time, TimeKind

_TIME_KINDS = {
    "timestamp": TimeKind.INSTANT,
    "local-timestamp": TimeKind.LOCAL,
    "date": TimeKind.DATE,
    "time": TimeKind.CLOCK,
}
_DAY, _MILLI, _MICRO = 86_400 * 10**9, 10**6, 10**3
# Kafka Connect and Debezium name the meaning of a number in `connect.name`. The values are nanoseconds per unit.
_CONNECT_TIMES = {
    "org.apache.kafka.connect.data.Date": (TimeKind.DATE, _DAY),
    "org.apache.kafka.connect.data.Time": (TimeKind.CLOCK, _MILLI),
    "org.apache.kafka.connect.data.Timestamp": (TimeKind.INSTANT, _MILLI),
    "io.debezium.time.Date": (TimeKind.DATE, _DAY),
    "io.debezium.time.Time": (TimeKind.CLOCK, _MILLI),
    "io.debezium.time.MicroTime": (TimeKind.CLOCK, _MICRO),
    "io.debezium.time.NanoTime": (TimeKind.CLOCK, 1),
    "io.debezium.time.Timestamp": (TimeKind.LOCAL, _MILLI),
    "io.debezium.time.MicroTimestamp": (TimeKind.LOCAL, _MICRO),
    "io.debezium.time.NanoTimestamp": (TimeKind.LOCAL, 1),
}


class TypedDecoder(Decoder):
    CONVERTS_BRANCHES = True

    @classmethod
    def converter(cls, node: Node) -> Converter | None:
        if isinstance(node, Enum):
            return lambda raw: Symbol(raw, node.positions[raw], node.positions, is_numbered=False)
        show = JsonDecoder.converter(node) or (lambda raw: raw)
        if node.kind == "string":
            return lambda raw: raw if isinstance(raw, str) else Binary(JsonDecoder.invalid_string(raw), raw)
        if time := time_of(node):
            kind, unit = time
            return lambda raw: Time(show(raw), kind, raw * unit, unit)
        if node.kind == "float":
            return lambda raw: Float32(show(raw), raw)
        return partial(_text_or_binary, family(node), show) if node.kind in ("bytes", "fixed") else None

    def branch(self, union: Union, position: int, value: Any) -> Any:
        branch = union.branches[position]
        return Branch((branch.full_name, branch.name) if isinstance(branch, Named) else (branch.kind,), value)


def time_of(node: Node) -> tuple[TimeKind, int] | None:
    """Returns the meaning of a date or a time and its nanoseconds per unit, or None for another type."""
    if node.logical is None:
        return _CONNECT_TIMES.get(str(node.properties.get("connect.name"))) if node.kind in INTEGER_RANGES else None
    kind = _TIME_KINDS.get(family(node) or "")
    return (kind, nanos_per_unit(node.logical)) if kind else None


def _text_or_binary(logical: str | None, show: Converter, raw: bytes) -> Any:
    shown = show(raw)
    if logical and isinstance(shown, str):
        return ExactNumber(shown, Decimal(shown)) if logical == "decimal" else shown
    return Binary(shown, raw)
