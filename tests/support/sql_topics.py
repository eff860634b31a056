"""Makes the values of a topic at random, in each format, and reads them as a stock consumer with plain Python does.

A format has `register(kit, topic)`, `value()` for the next bytes, and `fields(data)` for what `sql --json` must print.
`fields` raises ValueError for a value that has none. Every value has the integer `n` and the text `kind`.
"""

import json
import struct
from base64 import b64encode
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from io import BytesIO
from uuid import UUID

import fastavro
from google.protobuf.descriptor import FieldDescriptor

from tests.workbench.schemas.protobuf.support import parse, stock_class

KINDS = ["PAID", "NEW", "paid", "10", "01-02-2026"]
TEXTS = ["", "01-02-2026", "10-11-12", "007", "1e3", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", "a\nb", "x\0y", '"', "ü😀"]
TEXTS += ["null", "true", "2026-01-01T10:00:00+02:00", "a, }", "\\x41", "'); drop table t; --", "\x01"]
NAMES = ["id", "ID", "_key", "order-id", "a.b", 'say "hi"', "it's", "a/b~", "*", "order", "größe", "0", "", "$x", "?"]
INTEGERS = [0, -1, 7, 2**31, 2**53 + 1, -(2**63), 2**63 - 1]
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def shown(value):
    """Returns a Python value as `sql --json` prints it."""
    match value:
        case dict():
            return {
                json.dumps(key).strip('"') if not isinstance(key, str) else key: shown(v) for key, v in value.items()
            }
        case list():
            return list(map(shown, value))
        case bytes():
            return b64encode(value).decode()
        case datetime() | time():
            digits = (
                "seconds" if not value.microsecond else "microseconds" if value.microsecond % 1000 else "milliseconds"
            )
            return value.isoformat(timespec=digits).replace("+00:00", "Z")
        case date() | UUID():
            return str(value)
        case Decimal():
            return f"{value:f}"
    return value


class Json:
    """Most fields keep one type until a late record."""

    def __init__(self, random, *, has_schema=False):
        self._random, self._has_schema, self._prefix = random, has_schema, b""
        self._makers = {name: self._maker(2) for name in random.sample(NAMES, random.randrange(8))}
        self._late = {random.choice([*self._makers, "late"]): self._maker(2) for _ in range(random.randrange(3))}
        self._flaws = random.choice([0, 0, 0.05])
        self._indent = random.choice([None, None, None, 1])

    def register(self, kit, topic):
        if self._has_schema:
            number = kit.register_schema(f"{topic}-value", {"type": "object"}, schema_type="JSON")
            self._prefix = b"\0" + number.to_bytes(4)

    def _maker(self, depth):
        random = self._random
        kind = random.randrange(9 if depth else 7)
        if kind == 7:
            item = self._maker(depth - 1)
            return lambda: [item() for _ in range(random.randrange(3))]
        if kind == 8:
            members = {name: self._maker(depth - 1) for name in random.sample(NAMES, random.randrange(4))}
            return lambda: {name: make() for name, make in members.items() if random.random() < 0.8}
        pool = [INTEGERS, TEXTS, [True, False], [10, 19.99, 0.1, 1e300], [2**63, 2**64, -1, 10**30], [None], [1, 2]][
            kind
        ]
        return lambda: random.choice([*pool, None])

    def value(self, n, *, is_late):
        random = self._random
        if random.random() < self._flaws:
            flaws = [b'{"n": 1', b"[1]", b"7", b"text", b"", b'{"n": 1,}', b'{"kind": "\xff"}', b'{"n":1} {"n":2}']
            return self._prefix + random.choice(flaws)
        makers = self._makers | (self._late if is_late else {})
        value = {"n": n, "kind": random.choice(KINDS)} | {name: make() for name, make in makers.items()}
        text = json.dumps(value, ensure_ascii=random.random() < 0.5, indent=self._indent)
        if self._flaws and random.random() < 0.1:
            text = '{"n": "replaced by the next",' + text[1:]
        return self._prefix + text.encode()

    def fields(self, data):
        if not isinstance(value := json.loads(data.removeprefix(self._prefix).decode()), dict):
            raise ValueError("no object")
        return value


class _Versions:
    """A schema with up to three versions. Late records have the newest one."""

    def __init__(self, random):
        self._random, self._ids = random, []

    def register(self, kit, topic):
        # Each version has its own subject, so that no compatibility check limits the changes.
        self._ids = [kit.register_schema(f"{topic}-{at}", text) for at, text in enumerate(self.texts(topic))]

    def value(self, n, *, is_late):
        version = len(self._ids) - 1 if is_late else self._random.randrange(len(self._ids))
        return b"\0" + self._ids[version].to_bytes(4) + self.encode(version, n)

    def fields(self, data):
        return self.decode(self._ids.index(int.from_bytes(data[1:5])), data[5:])


def _logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


class Avro(_Versions):
    def texts(self, topic):
        random, self._count = self._random, 0
        fields = [{"name": "n", "type": "int"}, {"name": "kind", "type": "string"}]
        fields += [self._field() for _ in range(random.randrange(1, 6))]
        self._versions = []
        for _ in range(random.randrange(1, 4)):
            self._versions.append({"type": "record", "name": "Order", "doc": topic, "fields": fields})
            fields = [{**field, "type": "long"} if field["type"] == "int" else field for field in fields]
            if len(fields) > 2 and "aliases" not in fields[-1] and random.random() < 0.5:
                fields[-1] = {**fields[-1], "name": f"new_{fields[-1]['name']}", "aliases": [fields[-1]["name"]]}
            own, default = random.choice(
                [("string", "none"), ("double", 1.5), (["null", "long"], None), ("bytes", "\xff")]
            )
            fields.append({"name": self._name(), "type": own, "default": default})
        return self._versions

    def _name(self):
        self._count += 1
        return f"f{self._count}"

    def _field(self, depth=2):
        return {"name": self._name(), "type": self._type(depth)}

    def _type(self, depth):
        random = self._random
        match random.randrange(8 if depth else 4):
            case 4:
                return {"type": "array", "items": self._type(depth - 1)}
            case 5:
                return {"type": "map", "values": self._type(depth - 1)}
            case 6:
                return {"type": "record", "name": self._name(), "fields": [self._field(depth - 1) for _ in range(2)]}
            case 7:
                return ["null", self._type(0)] if random.random() < 0.7 else ["null", "string", "long"]
        return random.choice(
            [
                *("boolean", "int", "long", "double", "float", "string", "bytes"),
                {"type": "enum", "name": self._name(), "symbols": ["A", "B"]},
                _logical("bytes", "decimal", precision=random.choice([9, 38, 64]), scale=random.choice([0, 2])),
                _logical("string", "uuid"),
                _logical("int", "date"),
                *(_logical("long", name) for name in ("timestamp-millis", "timestamp-micros", "time-micros")),
                _logical("long", "local-timestamp-millis"),
            ]
        )

    def _value(self, own):
        random = self._random
        if isinstance(own, list):
            return self._value(random.choice(own))
        if isinstance(own, str):
            pools = {"null": [None], "boolean": [True, False], "int": [0, -(2**31)], "long": INTEGERS, "string": TEXTS}
            pools |= {"double": [0.1, -1e300], "float": [0.5, -8.25], "bytes": [b"", b"\\\xff\0a"]}
            return random.choice(pools[own])
        match own.get("logicalType", own["type"]):
            case "array":
                return [self._value(own["items"]) for _ in range(random.randrange(3))]
            case "map":
                return {name: self._value(own["values"]) for name in random.sample(NAMES, random.randrange(4))}
            case "record":
                return {field["name"]: self._value(field["type"]) for field in own["fields"]}
            case "enum":
                return random.choice(own["symbols"])
            case "decimal":
                digits = min(own["precision"], 38)
                return Decimal(f"{random.choice([0, -5, 1999, 10**digits - 1])}E-{own['scale']}")
            case "uuid":
                return UUID(int=random.getrandbits(128))
            case "date":
                return random.randrange(-100_000, 100_000)
            case "time-micros":
                return random.randrange(86_400 * 10**6)
        return random.choice([0, -1, 1_800_000_000_123])

    def encode(self, version, n):
        data, schema = BytesIO(), self._versions[version]
        fastavro.schemaless_writer(data, schema, self._value(schema) | {"n": n, "kind": self._random.choice(KINDS)})
        return data.getvalue()

    def decode(self, version, payload):
        value = fastavro.schemaless_reader(BytesIO(payload), self._versions[version], self._versions[-1])
        for field in self._versions[-1]["fields"]:
            if field["type"] == "bytes" and isinstance(value[field["name"]], str):  # fastavro leaves a default as text
                value[field["name"]] = value[field["name"]].encode("latin-1")
        return shown(value)


class Protobuf(_Versions):
    _TYPES = (
        *("bool", "int32", "uint32", "sint64", "uint64", "double", "float", "string", "bytes", "State", "Line"),
        *("google.protobuf.Timestamp", "google.protobuf.StringValue", "google.protobuf.Duration"),
    )

    def texts(self, topic):
        random, fields, texts = self._random, {1: ("int32", "n"), 2: ("string", "kind")}, []
        for _ in range(random.randrange(1, 4)):
            if len(fields) > 2 and random.random() < 0.5:
                fields[3] = (fields[3][0], f"new_{fields[3][1]}")
            for number in range(len(fields) + 1, len(fields) + random.randrange(2, 5)):
                form = random.choice(["{}", "{}", "optional {}", "repeated {}", "map<string, {}>", "map<int32, {}>"])
                fields[number] = (form.format(random.choice(self._TYPES)), f"f{number}")
            imports = "".join(
                f'import "google/protobuf/{name}.proto";' for name in ("timestamp", "wrappers", "duration")
            )
            texts.append(
                f'syntax = "proto3"; option java_package = "{topic}"; {imports}'
                f"message Order {{ {' '.join(f'{own} {name} = {at};' for at, (own, name) in fields.items())} }}"
                "enum State { NEW = 0; PAID = 1; }"
                "message Line { int32 count = 1; oneof price { string free = 2; double amount = 3; } }"
            )
        self._classes = [stock_class(parse(text)) for text in texts]
        return texts

    def _scalar(self, field):
        pools = {"BOOL": [True, False], "INT32": [0, -7], "UINT32": [2**32 - 1], "SINT64": INTEGERS, "STRING": TEXTS}
        pools |= {"UINT64": [2**64 - 1], "DOUBLE": [0.1], "FLOAT": [0.5], "BYTES": [b"\\\xff"], "ENUM": [0, 1]}
        return next(
            self._random.choice(own) for name, own in pools.items() if getattr(field, f"TYPE_{name}") == field.type
        )

    def _fill(self, message):
        random = self._random
        message.SetInParent()
        if message.DESCRIPTOR.name in ("Timestamp", "Duration"):
            message.seconds, message.nanos = random.choice([0, 1_800_000_000]), random.choice([0, 5000])
            return
        for field in (field for field in message.DESCRIPTOR.fields if random.random() < 0.6):
            member = getattr(message, field.name)
            if field.message_type and field.message_type.GetOptions().map_entry:
                key, value = field.message_type.fields
                if value.message_type:
                    self._fill(member[self._scalar(key)])
                else:
                    member[self._scalar(key)] = self._scalar(value)
            elif field.message_type:
                self._fill(member.add() if field.is_repeated else member)
            elif field.is_repeated:
                member.append(self._scalar(field))
            else:
                setattr(message, field.name, self._scalar(field))

    def encode(self, version, n):
        self._fill(message := self._classes[version]())
        message.n, message.kind = n, self._random.choice(KINDS)
        return b"\0" + message.SerializeToString()

    def decode(self, version, payload):
        return shown(_plain(self._classes[-1].FromString(payload[1:])))


def _plain(message):
    match message.DESCRIPTOR.name:
        case "Timestamp":
            return EPOCH + timedelta(seconds=message.seconds, microseconds=message.nanos // 1000)
        case "Duration":
            return f"{message.seconds}{'.000005' * bool(message.nanos)}s"
        case "StringValue":
            return message.value
    result = {}
    for field in message.DESCRIPTOR.fields:
        member = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            result[field.name] = {key: _one(field.message_type.fields[1], member[key]) for key in member}
        elif field.is_repeated:
            result[field.name] = [_one(field, item) for item in member]
        elif not field.has_presence or message.HasField(field.name):
            result[field.name] = _one(field, member)
    return result


def _one(field, value):
    if field.type == FieldDescriptor.TYPE_ENUM:
        return field.enum_type.values_by_number[value].name
    return _plain(value) if field.message_type else value


def keys_of(random):
    """Returns the arguments that declare a type of keys, and some keys with what `_key` must show."""
    window = struct.pack(">q", 1_800_000_000_000)
    return random.choice(
        [
            ([], {text.encode(): text for text in TEXTS} | {b"\xff\xfe": "\\xff\\xfe"}),
            (["--key-type", "long"], {number.to_bytes(8, signed=True): number for number in INTEGERS}),
            (
                ["--key-type", "window:string"],
                {kind.encode() + window: {"key": kind, "start": "2027-01-15T08:00:00Z"} for kind in KINDS},
            ),
        ]
    )
