"""Generates records with and without an id, and judges them by the naive definition of a trace.

It uses none of pykbroker's encoders and decoders.
"""

import json
import re
import struct
import uuid
from datetime import date, datetime
from decimal import Decimal
from random import Random
from typing import NamedTuple

SYMBOLS = ["NEW", "PAID", "NOT_PAID", "UNPAID", "STEP_7"]
AVRO = {
    "type": "record",
    "name": "Order",
    "fields": [
        {
            "name": "ref",
            "type": [
                "string",
                "long",
                "double",
                {"type": "array", "items": "string"},
                {"type": "map", "values": "boolean"},
                {"type": "enum", "name": "State", "symbols": SYMBOLS},
                {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
                {"type": "int", "logicalType": "date"},
            ],
        },
    ],
}
PROTOBUF = f"""syntax = "proto3";
enum State {{ {" ".join(f"{symbol} = {number};" for number, symbol in enumerate(SYMBOLS))} }}
message Order {{
  oneof choice {{
    string ref = 1; int64 plain = 2; sint64 zigzag = 3; sfixed64 wide = 4; bytes raw = 5; State state = 6;
  }}
}}"""
_TIME = 1_700_000_000_000
_WINDOWS = [struct.pack(">q", _TIME), struct.pack(">qi", _TIME, 4), struct.pack(">qq", _TIME + 9, _TIME)]
_ENVELOPES = ["order:{}", "Struct{{id={}}}", "{}-00f067aa0ba902b7-1", "/o/{}?x", "заказ {}.", "12/{}", "_{}_", "{}.5"]
_NEAR_MISSES = ["x{}", "{}0", "1{}", "order:{}b", "2026-01-05T10:00:00Z", "2026-01-05", "other"]


class Leaf(NamedTuple):
    """Something that a record shows: a text, a name of a field, or a typed value."""

    place: str
    value: str | int | Decimal | date | uuid.UUID
    is_name: bool = False


class Made(NamedTuple):
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes]]
    leaves: list[Leaf]

    def truth(self, wanted: str, *, exact: bool = False) -> tuple[set[str], bool]:
        """Returns the places that have the id, and whether one has it as a whole value."""
        whole = [leaf for leaf in self.leaves if not leaf.is_name and _is_whole(wanted, leaf.value)]
        partial = [leaf for leaf in self.leaves if leaf not in whole and not exact and _has_word(wanted, leaf.value)]
        places = {leaf.place for leaf in whole} | {"text" if leaf.place == "value" else leaf.place for leaf in partial}
        return places, bool(whole)


def _is_whole(wanted: str, value: object) -> bool:
    if isinstance(value, int | Decimal):
        return bool(re.fullmatch(r"-?\d+(\.\d+)?", wanted)) and Decimal(wanted) == value
    if isinstance(value, uuid.UUID):
        return wanted.lower() in (str(value), value.hex)
    return wanted.lower() == str(value).lower()


def _has_word(wanted: str, text: object) -> bool:
    if not isinstance(text, str):
        return False
    if wanted.isdigit() and wanted != text and (not any(map(str.isalpha, text)) or _is_timestamp(text)):
        return False
    padded, word = f" {text.lower()} ", wanted.lower()
    neighbours = [(padded[at - 1], padded[at + len(word)]) for at in range(len(padded)) if padded.startswith(word, at)]
    return any(not any(char.isascii() and char.isalnum() for char in pair) for pair in neighbours)


def _is_timestamp(text: str) -> bool:
    try:
        datetime.fromisoformat(text)
    except ValueError:
        return False
    return True


def ids(random: Random) -> list[str]:
    """Returns one id of each kind."""
    return [
        str(random.randint(1, 9)),
        "2026",
        str(-random.randint(1, 2**20)),
        str(random.randint(2**33, 2**50)),
        f"{random.randint(1, 999)}.{random.randint(1, 9)}0",
        "2026-01-05",
        str(uuid.UUID(int=random.getrandbits(128) | 1 << 127)),
        "f" + random.randbytes(16).hex()[1:],
        f"o-{random.randint(1, 99)}",
        "paid",
        "ref",
        "z" + "".join(random.choices("aüя/\\<é😀", k=4)) + "z",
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


def _sized(data: bytes) -> bytes:
    return _zigzag(len(data)) + data


class Maker:
    def __init__(self, random: Random, wanted: str, avro_id: int, protobuf_id: int) -> None:
        self._random, self._wanted = random, wanted
        self._avro, self._protobuf = (b"\0" + number.to_bytes(4) for number in (avro_id, protobuf_id))

    def record(self, rate: float = 0.25) -> Made:
        """Returns a record whose key, value and header are each made from the id with the probability `rate`."""
        choice = self._random.choice
        key, in_key = choice([self._bare, self._bare, self._json_object, self._avro_record])(self._item(rate))
        if Made(key, None, [], in_key).truth(self._wanted)[1]:  # a window's bytes could add words to other keys
            key += choice([b"", *_WINDOWS])
        makers = [self._bare, self._json_object, self._wrapped, self._broken, self._avro_record, self._protobuf_record]
        value, in_value = choice([*makers, self._avro_record])(self._item(rate))
        header, in_header = choice([self._bare, self._json_object])(self._item(rate))
        leaves = [*(leaf._replace(place="key") for leaf in in_key), *(leaf._replace(place="b3") for leaf in in_header)]
        return Made(key, value, [("b3", header)], leaves + in_value)

    def _item(self, rate: float) -> str | int | Decimal | date | uuid.UUID:
        random, wanted = self._random, self._wanted
        if random.random() >= rate:
            return random.choice([random.choice(_NEAR_MISSES).format(wanted), 77, Decimal("4.5"), date(2026, 2, 4)])
        text = random.choice([wanted, wanted, wanted.upper()])
        typed: list[str | int | Decimal | date | uuid.UUID] = [text]
        if re.fullmatch(r"-?\d+", wanted):
            typed = [int(wanted), int(wanted), -int(wanted), Decimal(wanted), Decimal(wanted) + Decimal("0.5")]
        elif re.fullmatch(r"\d+\.\d+", wanted):
            typed = [Decimal(wanted).normalize()]
        elif wanted == "2026-01-05":
            typed = [date.fromisoformat(wanted)]
        elif len(wanted) >= 32:
            typed = [uuid.UUID(wanted)]
        return random.choice([text, random.choice(_ENVELOPES).format(text), random.choice(typed)])

    def _bare(self, item: object) -> tuple[bytes, list[Leaf]]:
        if isinstance(item, int):
            size = self._random.choice([4, 8]) if abs(item) < 2**31 else 8
            # Other numbers may have the bytes of the id by chance.
            if item == 77 or str(item) == self._wanted:
                return self._random.choice([item.to_bytes(size, signed=True), b"%d" % item]), [Leaf("value", item)]
        if isinstance(item, uuid.UUID):
            return self._random.choice([item.bytes, item.bytes_le]), [Leaf("value", item)]
        text = str(item)
        if self._random.random() < 0.2:
            return self._json(text).encode(), [Leaf("value", text)]
        return text.encode(), [Leaf("value", Decimal(text) if re.fullmatch(r"-?\d+(\.\d+)?", text) else text)]

    def _json_object(self, item: object) -> tuple[bytes, list[Leaf]]:
        if isinstance(item, int | Decimal):
            token = f"{item:.2f}" if isinstance(item, Decimal) else str(item)
            return f'{{"ref":{token}}}'.encode(), [Leaf("ref", "ref", True), Leaf("ref", item)]
        text = str(item)
        if self._random.random() < 0.3:
            return f'{{"m": {{{self._json(text)}: true}}}}'.encode(), [Leaf(f"m.{text}", text, True)]
        return f'{{"a": [true, {{"b": [null, {self._json(text)}]}}]}}'.encode(), [Leaf("a.b", text)]

    def _wrapped(self, item: object) -> tuple[bytes, list[Leaf]]:
        inner, leaves = self._json_object(item)
        leaves = [leaf._replace(place=f"payload.{leaf.place}") for leaf in leaves]
        if not Made(None, None, [], leaves).truth(self._wanted)[0]:
            leaves = [Leaf("payload", inner.decode())]  # it is also a text
        return f'{{"payload": {self._json(inner.decode())}}}'.encode(), leaves

    def _broken(self, item: object) -> tuple[bytes, list[Leaf]]:
        text = f'{{"id": "{item}", "no'
        return text.encode(), [Leaf("value", text)]

    def _avro_record(self, item: object) -> tuple[bytes, list[Leaf]]:
        text, kind = str(item), self._random.randrange(4)
        if isinstance(item, int):
            branch, body, leaf = 1, _zigzag(item), Leaf("ref", item)
        elif isinstance(item, Decimal) and kind < 2:
            branch, body, leaf = 2, struct.pack("<d", item), Leaf("ref", item)
        elif isinstance(item, Decimal):
            branch, body, leaf = 6, _sized(int(item * 100).to_bytes(9, signed=True)), Leaf("ref", item)
        elif isinstance(item, date):
            branch, body, leaf = 7, _zigzag((item - date(1970, 1, 1)).days), Leaf("ref", item)
        elif kind == 0:
            branch, body, leaf = 0, _avro_string(text), Leaf("ref", text)
        elif kind == 1:
            branch, body, leaf = 3, b"\2" + _avro_string(text) + b"\0", Leaf("ref", text)
        elif kind == 2:
            branch, body, leaf = 4, b"\2" + _avro_string(text) + b"\1\0", Leaf(f"ref.{text}", text, True)
        else:
            symbol = self._random.choice(SYMBOLS)
            branch, body, leaf = 5, _zigzag(SYMBOLS.index(symbol)), Leaf("ref", symbol)
        return self._avro + _zigzag(branch) + body, [Leaf("ref", "ref", True), leaf]

    def _protobuf_record(self, item: object) -> tuple[bytes, list[Leaf]]:
        shown = item if isinstance(item, int | uuid.UUID) else str(item)
        if isinstance(shown, int):
            forms = {
                "plain": b"\x10" + varint(shown % 2**64),
                "zigzag": b"\x18" + _zigzag(shown),
                "wide": b"\x21" + struct.pack("<q", shown),
            }
            field, body = self._random.choice(list(forms.items()))
        elif isinstance(shown, uuid.UUID):
            field, body = "raw", b"\x2a\x10" + self._random.choice([shown.bytes, shown.bytes_le])
        elif self._random.random() < 0.3:
            shown = self._random.choice(SYMBOLS)
            field, body = "state", b"\x30" + varint(SYMBOLS.index(shown))
        else:
            field, body = "ref", b"\x0a" + varint(len(shown.encode())) + shown.encode()
        return self._protobuf + b"\0" + body, [Leaf(field, field, True), Leaf(field, shown)]

    def _json(self, text: str) -> str:
        """Writes each character plainly, with its short escape, or with a \\u escape in either case."""
        rate = self._random.choice([0, 0, 0.1, 1])

        def spelt(char: str) -> str:
            if self._random.random() < rate:
                digits = self._random.choice([str.lower, str.upper])(char.encode("utf-16-be").hex(" ", 2))
                return "".join(f"\\u{unit}" for unit in digits.split())
            if char == "/":
                return self._random.choice(["/", "\\/"])
            return json.dumps(char, ensure_ascii=False)[1:-1]

        return f'"{"".join(map(spelt, text))}"'
