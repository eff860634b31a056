"""Kafka's deserializers for the console consumer. Each turns bytes into what Java's toString() prints."""

import re
import struct
from collections.abc import Callable, Mapping
from functools import partial

from pykbroker.broker.config.types import java_double
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.missing import advise_schema_script

SERIALIZATION = "org.apache.kafka.common.serialization."
NUMBERS = {"Short": ">h", "Integer": ">i", "Long": ">q", "Float": ">f", "Double": ">d"}  # with their struct formats
_STREAMS = "org.apache.kafka.streams.kstream."
_TIME, _SESSION = "TimeWindowedDeserializer", "SessionWindowedDeserializer"
WINDOW_PROPERTIES = _INNER, _OLD_INNER, _SIZE = (
    "windowed.inner.deserializer.class",
    "windowed.inner.class.serde",
    "window.size.ms",
)
_MAX_LONG = 2**63 - 1
_UUID = re.compile(b"-".join(b"([0-9a-fA-F]{1,%d})" % width for width in (8, 4, 4, 4, 12)))

Deserializer = Callable[[bytes], bytes]  # raises Failure


def deserializer_of(part: str, properties: Mapping[str, str]) -> Deserializer:
    """Returns the deserializer that the properties give the "key", the "value" or the "headers". Raises Failure."""
    prefix = f"{part}.deserializer"
    name = properties[prefix].removeprefix(_STREAMS)
    if name not in (_TIME, _SESSION):
        return _plain(part, name, _TIME, _SESSION)
    inner = properties.get(f"{prefix}.{_INNER}") or properties.get(f"{prefix}.{_OLD_INNER}")
    if not inner:
        example = f"'{prefix}.{_INNER}={SERIALIZATION}Serdes$StringSerde'"
        raise Failure(f"{name} needs the serde of the inner key: add a property such as {example}")
    size = properties.get(f"{prefix}.{_SIZE}", "")
    if name == _TIME and not re.fullmatch(r"0*[1-9][0-9]{0,18}", size):
        raise Failure(f"{name} needs the size of the windows: add a property such as {prefix}.{_SIZE}=60000")
    inner = re.sub(r"Serdes\$(\w+)Serde$", r"\1Deserializer", inner)  # despite its name, Kafka's property takes a serde
    return partial(_windowed, int(size) if name == _TIME else None, _plain(f"inner {part}", inner), part)


def _plain(part: str, name: str, *others: str) -> Deserializer:
    name = name.removeprefix(SERIALIZATION)
    if name not in _PLAIN:
        advice = advise_schema_script(name) or f"use one of {', '.join([*_PLAIN, *others])}"
        raise Failure(f"the deserializer {name} is not supported: {advice}")
    return partial(_PLAIN[name], part)


def _windowed(size: int | None, inner: Deserializer, part: str, data: bytes) -> bytes:
    from pykbroker.workbench.serde.type_codecs.windows import SESSION, TIME

    try:
        key, window = (TIME if size else SESSION).split(data)
    except ValueError as error:
        raise Failure(f"the bytes of the {part} do not fit its deserializer: {error}") from None
    end = min(window["start"] + size, _MAX_LONG) if size else window["end"]
    return b"[%b@%d/%d]" % (inner(key), window["start"], end)


def _unchanged(part: str, data: bytes) -> bytes:
    return data


def _number(layout: str, part: str, data: bytes) -> bytes:
    if len(data) != struct.calcsize(layout):
        raise Failure(f"the {part} has {len(data)} bytes, but its deserializer needs {struct.calcsize(layout)}")
    [value] = struct.unpack(layout, data)
    if layout == NUMBERS["Float"]:
        value = _shortest(value)
    return (java_double(value) if isinstance(value, float) else str(value)).encode()


def _shortest(value: float) -> float:
    """Returns the number with the fewest digits that is the same 32-bit float. Java prints at least two."""
    from ctypes import c_float

    rounded = (float(f"{value:.{digits}g}") for digits in range(2, 10))
    return next((number for number in rounded if c_float(number).value == value), value)


def _escaped(part: str, data: bytes) -> bytes:
    return re.sub(rb"[^ -~]|\\", lambda match: b"\\x%02X" % match[0][0], data)


def _uuid(part: str, data: bytes) -> bytes:
    if (match := _UUID.fullmatch(data)) is None:
        raise Failure(f"the {part} is not a UUID")
    return b"%08x-%04x-%04x-%04x-%012x" % tuple(int(group, 16) for group in match.groups())


def _void(part: str, data: bytes) -> bytes:
    raise Failure(f"the {part} is not null, but VoidDeserializer reads only null")


_PLAIN: dict[str, Callable[[str, bytes], bytes]] = {
    "StringDeserializer": _unchanged,
    **{f"{name}Deserializer": partial(_number, layout) for name, layout in NUMBERS.items()},
    "BytesDeserializer": _escaped,
    "ByteArrayDeserializer": _unchanged,  # Java prints only the array's address
    "UUIDDeserializer": _uuid,
    "VoidDeserializer": _void,
}
