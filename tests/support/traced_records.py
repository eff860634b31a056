"""Generates records with and without an id, and knows where each has it. It uses none of pykbroker's encoders."""

import json
import struct
import uuid
from random import Random
from typing import NamedTuple

AVRO = {
    "type": "record",
    "name": "Order",
    "fields": [
        {"name": "note", "type": "string"},
        {"name": "ref", "type": ["null", "string", "long"]},
        {"name": "parts", "type": {"type": "array", "items": "string"}},
    ],
}
PROTOBUF = """syntax = "proto3";
message Order { string ref = 1; int64 plain = 2; sint64 zigzag = 3; sfixed64 wide = 4; bytes raw = 5; }"""
_TIME = 1_700_000_000_000
_WINDOWS = [struct.pack(">q", _TIME), struct.pack(">qi", _TIME, 4), struct.pack(">qq", _TIME + 9, _TIME)]


class Made(NamedTuple):
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes]]
    found_in: list[str]


def ids(random: Random) -> list[str | int]:
    """Returns one id of each kind."""
    return [
        random.randint(1, 9),
        -random.randint(1, 2**20),
        random.randint(2**33, 2**62),
        str(uuid.UUID(int=random.getrandbits(128) | 1 << 127)),
        random.randbytes(16).hex(),
        f"o-{random.randint(1, 99)}",
        "".join(random.choices('aü/"\\\n<é😀', k=4)) + "z",
    ]


def varint(number: int) -> bytes:
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes([*out, number])


def _zigzag(number: int) -> bytes:
    return varint(2 * number if number >= 0 else -2 * number - 1)


def _avro_string(text: str) -> bytes:
    return _zigzag(len(text.encode())) + text.encode()


class Maker:
    def __init__(self, random: Random, wanted: str | int, avro_id: int, protobuf_id: int) -> None:
        self._random, self._wanted = random, wanted
        self._avro, self._protobuf = (b"\0" + number.to_bytes(4) for number in (avro_id, protobuf_id))

    def record(self, rate: float = 0.25) -> Made:
        """Returns a record whose key, value and header each have the id with the probability `rate`."""
        hits = [self._random.random() < rate for _ in range(3)]
        key_id, value_id, header_id = (self._wanted if is_hit else self._near_miss() for is_hit in hits)
        (value, field), (header, content) = self._value(value_id), self._header(header_id)
        places = [place for place, is_hit in zip(("key", field, header), hits, strict=True) if is_hit]
        return Made(self._key(key_id), value, [(header, content)], places)

    def _near_miss(self) -> str | int:
        wanted = self._wanted
        if isinstance(wanted, int):
            return self._random.choice([-wanted, int(f"1{abs(wanted)}") % 2**62 + 10, f"{wanted}.5", f"x{wanted}"])
        return self._random.choice([f"{wanted}0", f"1{wanted}", f"{wanted}-b", wanted[:-1] + "_", 77])

    def _binary(self, item: str | int) -> bytes:
        if isinstance(item, int):
            size = self._random.choice([4, 8]) if abs(item) < 2**31 else 8
            return self._random.choice([item.to_bytes(size, signed=True), b"%d" % item])
        is_uuid = len(item) == 36 and item.count("-") == 4 and "_" not in item
        return uuid.UUID(item).bytes if is_uuid and self._random.random() < 0.5 else item.encode()

    def _key(self, item: str | int) -> bytes:
        make = self._random.choice([self._binary, self._binary, self._json_object, self._avro_record])
        return make(item) + self._random.choice([b"", b"", b"", *_WINDOWS])

    def _header(self, item: str | int) -> tuple[str, bytes]:
        if isinstance(item, str) and len(item) == 32:
            return "traceparent", f"00-{item}-00f067aa0ba902b7-01".encode()
        return "correlation.id", self._random.choice([self._binary(item), self._json(item).encode()])

    def _value(self, item: str | int) -> tuple[bytes, str]:
        kind = self._random.randrange(7)
        if kind == 0:
            return self._json_object(item), "ref"
        if kind == 1:
            return f'{{"a": [true, {{"b": [null, {self._json(item)}]}}], "c": 0.25}}'.encode(), "a.b"
        if kind == 2:
            inner = self._json(self._json_object(item).decode())
            return f'{{"wrapped": {self._json(f"""{{"payload": {inner}}}""")}}}'.encode(), "wrapped.payload.ref"
        if kind == 3:
            return f"{{broken: {item} here".encode(), "text"
        if kind == 4:
            return self._avro_record(item), "ref"
        if kind == 5 and isinstance(item, str):
            return self._avro + _avro_string("") + b"\0\2" + _avro_string(item) + b"\0", "parts"
        if isinstance(item, str):
            field, tag = self._random.choice([("ref", b"\x0a"), ("raw", b"\x2a")])
            body = tag + varint(len(item.encode())) + item.encode()
        else:
            forms = {
                "plain": b"\x10" + varint(item % 2**64),
                "zigzag": b"\x18" + _zigzag(item),
                "wide": b"\x21" + struct.pack("<q", item),
            }
            field, body = self._random.choice(list(forms.items()))
        return self._protobuf + b"\0" + body, field

    def _avro_record(self, item: str | int) -> bytes:
        branch = b"\4" + _zigzag(item) if isinstance(item, int) else b"\2" + _avro_string(item)
        return self._avro + _avro_string("note") + branch + b"\0"

    def _json_object(self, item: str | int) -> bytes:
        return f'{{"ref":{self._json(item)}}}'.encode()

    def _json(self, item: str | int) -> str:
        """Writes each character plainly, with its short escape, or with a \\u escape in either case."""
        if isinstance(item, int) and self._random.random() < 0.5:
            return str(item)
        rate = self._random.choice([0, 0, 0.1, 1])

        def spelt(char: str) -> str:
            if self._random.random() < rate:
                digits = self._random.choice([str.lower, str.upper])(char.encode("utf-16-be").hex(" ", 2))
                return "".join(f"\\u{unit}" for unit in digits.split())
            if char == "/":
                return self._random.choice(["/", "\\/"])
            return json.dumps(char, ensure_ascii=False)[1:-1]

        return f'"{"".join(map(spelt, str(item)))}"'
