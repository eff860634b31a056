"""A search that rules out records from their bytes gives the result of one that decodes them all."""

import json
from itertools import count
from random import Random
from uuid import UUID

import pytest
from confluent_kafka import Producer

from pykbroker.cli.main import main
from pykbroker.record.batch import HEADER_SIZE, parse_header
from pykbroker.record.builder import build_batch
from pykbroker.record.damage import InvalidRecord
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records import decoded
from pykbroker.workbench.admin.records.search import Search
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from pykbroker.workbench.serde.filtering import field_filter, prefilter
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.framing import KEY_HEADER, VALUE_HEADER, framed
from tests.workbench.schemas.avro.builders import enum, fixed, parse, record

_NUMBERS = count()
_UUID = UUID("0b8e6c1a-77aa-4f4f-9d2e-5c1d3e9fab01")
_COLOR = enum("Color", "RED", "tea")
_AVRO = {
    "text": record("Text", a=(["null", "string"], None), b=("string", "tea")),
    "bytes": record("Bytes", a="bytes"),
    "uuid": record("Uuid", a=fixed("Id", 16) | {"logicalType": "uuid"}),
    "enum": record("Enum", a=["string", _COLOR]),
    "reference": record("Reference", a=["string", "Color"]),
}
_PROTO = 'syntax = "proto2"; message M { optional bytes a = 1; }'
# For each type of Protobuf: its declaration, a common value, and rare values by the filter that finds them.
_PROTOBUF_TYPES = {
    "string": ("optional string a = 1;", "x", {"a = tea": "tea", "a = Zoë": "Zoë", f"a = {_UUID.hex}": str(_UUID)}),
    "bytes": ("optional bytes a = 1;", b"x", {"a = tea": b"tea", "a = /0FC": b"\xffAB", f"a = {_UUID}": _UUID.bytes}),
    "enum": (
        "optional E a = 1; enum E { option allow_alias = true; x = 0; tea = 1; chai = 1; }",
        "x",
        {"a = tea": "tea", "a = chai": "tea", "a = 1": "tea"},
    ),
    "imported enum": ("optional google.type.DayOfWeek a = 1;", "MONDAY", {"a = FRIDAY": "FRIDAY"}),
    "enum default": ("map<string, E> a = 1; enum E { tea = 0; x = 1; }", {"k": "x"}, {"a.k = tea": {"k": "tea"}}),
    "default": ('optional string a = 1 [default = "tea"];', "x", {"a = tea": "tea", "a = null": None}),
    "wrapper": ("optional google.protobuf.BytesValue a = 1;", b"x", {'a = "dGU="': b"te", 'a = ""': b""}),
    "map": ("map<int32, bytes> a = 1;", {1: b"x"}, {"a.1 = tea": {1: b"tea"}, 'a.1 = "dA=="': {1: b"t"}}),
    "struct": ("optional google.protobuf.Value a = 1;", "x", {"a.b = tea": {"b": "tea"}, "a = true": True}),
    "any": (
        "optional google.protobuf.Any a = 1; message N { optional E b = 1; } enum E { x = 0; tea = 1; }",
        {"@type": "t/M.N", "b": "x"},
        {"a.b = tea": {"@type": "t/M.N", "b": "tea"}, "a.value = dGVh": {"type_url": "t/U", "value": b"tea"}},
    ),
    "field mask": ("optional google.protobuf.FieldMask a = 1;", "x", {"a = greenTea": "greenTea", "a = b,c": "b,c"}),
    "number": ("optional double a = 1;", 1.0, {"a = 1e3": 1000.0, "a = NaN": "NaN", "a = inf": "Infinity"}),
    "duration": ("optional google.protobuf.Duration a = 1;", "1s", {"a = PT2M": "120s"}),
}
_SCHEMAS = {
    name: parse(schema, parse(_COLOR)) if name == "reference" else parse(schema) for name, schema in _AVRO.items()
}
_SCHEMAS["protobuf"] = ProtobufSchema.parse(_PROTO, {})
_TEXTS = ["tea", "Zoë", "чай", 'a/b "c"', str(_UUID).upper(), "15", "2026-04-01T01:00:00+02:00", "TRUE", "hi"]
# For each kind of topic, literals that equal one of the texts.
_LITERALS = {
    "json": ["tea", "чай", """'a/b "c"'""", _UUID.hex, "1.5e1", "2026-03", "true", '"15"', '"TRUE"'],
    "text": ["tea", "Zoë", str(_UUID), "0x6869"],
    "json schema": ["чай", "Zoë", "hi"],
    "enum": ["tea"],
    "reference": ["tea"],
    "protobuf": ["dGVh"],  # tea in base64
}
_KINDS = list(_LITERALS)


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as started:
        yield started


@pytest.fixture(scope="module")
def ids(kit):
    kit.register_schema("color", _COLOR)
    references = {"reference": {"Color": "color"}}
    known = {name: kit.register_schema(name, each, references=references.get(name)) for name, each in _AVRO.items()}
    known["protobuf"] = kit.register_schema("protobuf", _PROTO, schema_type="PROTOBUF")
    return known | {"json schema": kit.register_schema("json", {"type": "object"}, schema_type="JSON")}


@pytest.fixture(autouse=True)
def short_runs(monkeypatch):
    monkeypatch.setattr(prefilter, "_RUN_RECORDS", 9)
    monkeypatch.setattr(prefilter, "_MAX_PAUSE_RECORDS", 0)


def encoded(ids, kind, text, spelling=0):
    """Returns data whose field `a` has the text. JSON has four spellings."""
    if kind in ("json", "json schema"):
        escaped = '"' + "".join(f"\\u{ord(char):04X}" for char in text) + '"'
        spellings = [json.dumps(text), json.dumps(text, ensure_ascii=False).replace("/", "\\/"), escaped]
        data = f'{{"a":{spellings[spelling % 3]}}}'
        return (
            data.encode()
            if kind == "json"
            else framed(ids[kind], data.encode("utf-16-le" if spelling > 2 else "utf-8"))
        )
    if text == "tea" and kind in ("enum", "reference"):
        return framed(ids[kind], b"\2\2")  # the symbol
    if kind == "uuid" or (kind, text) == ("text", str(_UUID).upper()):
        return framed(ids["uuid"], _UUID.bytes if kind == "text" else bytes(16))
    if kind in ("bytes", "protobuf") or (kind == "text" and text in ("Zoë", "hi")):
        kind = kind.replace("text", "bytes")
        return framed(ids[kind], _SCHEMAS[kind].encode({"a": text.encode("latin-1", "replace")}))
    return framed(ids[kind], _SCHEMAS[kind].encode({"a": text} | ({"b": "x"} if kind == "text" else {})))


def generated(random, ids, kind, is_key):
    """Yields records of mostly one kind. The first introduce the schemas, and the rare ones may then be ruled out."""
    rare = [(kind, text, spelling) for text in _TEXTS for spelling in range(4 if "json" in kind else 1)]
    rare += [(other, "tea", 0) for other in [*_KINDS, "header", "null", "unknown", "unknown"]]
    places = dict(zip(random.sample(range(110, 400), len(rare)), rare, strict=True))
    places |= {at: (other, "x", 0) for at, other in [(1, "bytes"), (2, "uuid"), *enumerate(_KINDS, 60)]}
    places |= dict.fromkeys([410, 411, 412], (kind, "tea", 0))
    for number in range(480):
        own, text, spelling = places.get(number, (kind, f"n{number}", 0))
        headers = [("h", b"tea" if text == "tea" else b"x")] * random.randrange(2)
        if own == "header":
            data, headers = b"\2\2", [(KEY_HEADER if is_key else VALUE_HEADER, framed(ids["enum"], b""))]
        elif own in ("null", "unknown"):
            data = None if own == "null" else framed(900 + number, b"x")
        else:
            data = encoded(ids, own, text, spelling)
        other = random.choice([None, b"", b"k", framed(ids.get(own, 1), b"k" * 70), b"k" * 200])
        yield {"key": data if is_key else other, "value": other if is_key else data, "headers": headers}


def topic_with(kit, records, **settings):
    kit.create_topic(topic := f"t{next(_NUMBERS)}", partitions=1)
    producer = Producer({"bootstrap.servers": kit.bootstrap_servers, "batch.num.messages": 150, **settings})
    for each in records:
        producer.produce(topic, **each)
    assert producer.flush(30) == 0
    return topic


@pytest.fixture
def consume(kit, capfdbinary):
    def run(topic, where, *options):
        code = main(["consume", topic, "-e", "-f", r"%o\n", "--where", where, "-b", kit.bootstrap_servers, *options])
        return code, *capfdbinary.readouterr()

    return run


def search(kit, topic, where, **options):
    """Returns the offsets, the number of searched ones, and the notices that the page shows at the end."""
    question, steps = Search(topic, **options), []
    while not steps or steps[-1].left:
        steps.append(step := kit._call(decoded.filtered_step, question, where, decoded.Given()))
        question = question._replace(low=step.high) if question.oldest_first else question._replace(high=step.low)
    resolved = {doubt for step in steps for doubt in step.resolved}
    notices = {text for step in steps for text, doubt in step.notices if doubt not in resolved}
    return [found.offset for step in steps for found in step.records], sum(step.searched for step in steps), notices


def slowly(function, *arguments, **options):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(field_filter, "needs_text", lambda _: False)
        return function(*arguments, **options)


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "kind"), list(enumerate(_KINDS)))
def test_both_front_ends_give_the_results_of_decoding_every_record(kit, ids, consume, seed, kind):
    random, is_key = Random(seed), kind == "enum"
    codec = ["none", "gzip", "zstd", "lz4"][seed % 4]
    topic = topic_with(kit, generated(random, ids, kind, is_key), **{"compression.type": codec})
    field = "$key.a" if is_key else "a"
    filters = [f"{field} = {literal}" for literal in _LITERALS[kind]]
    filters.append([f"$headers.h = tea and {field} != x", f"{field} != n200", f"{field}x = tea"][seed % 3])
    for number, where in enumerate(filters):
        expected = slowly(consume, topic, where)
        assert consume(topic, where) == expected, where
        assert expected[1] or b"about --where" in expected[2], where
        options = {"oldest_first": (seed + number) % 2 == 1, "limit": 50 if "!=" in where else random.choice([5, 50])}
        assert search(kit, topic, where, **options) == slowly(search, kit, topic, where, **options), where


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "name"), list(enumerate(_PROTOBUF_TYPES)))
def test_no_type_of_protobuf_hides_a_match(kit, ids, consume, seed, name):
    random, (declaration, common, rare) = Random(seed), _PROTOBUF_TYPES[name]
    text = f'syntax = "proto2"; message M {{ {declaration} }}'
    schema_id, schema = kit.register_schema(f"p{seed}", text, schema_type="PROTOBUF"), ProtobufSchema.parse(text, {})
    places = dict(zip(rare, random.sample(range(110, 200), len(rare)), strict=True))
    values = {places[where]: value for where, value in rare.items()}
    stored = (framed(schema_id, schema.encode({"a": values.get(number, common)})) for number in range(200))
    topic = topic_with(kit, [*({"value": value} for value in stored), *generated(random, ids, "protobuf", False)])
    for where, place in places.items():
        expected = slowly(consume, topic, where)
        assert b"%d" % place in expected[1].split(), where
        assert consume(topic, where) == expected, where
        assert search(kit, topic, where, oldest_first=True) == slowly(search, kit, topic, where, oldest_first=True)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["json", "text", "json schema", "protobuf"])
def test_only_the_first_records_and_those_with_the_text_are_decoded(kit, ids, consume, monkeypatch, kind):
    values = [encoded(ids, kind, f"item-{number}-") for number in range(1000)]
    values[500] = values[500][:-2]  # is damaged, and cannot match
    topic, examined = topic_with(kit, [{"value": value} for value in values]), []
    holds_in = field_filter._Test.holds_in
    monkeypatch.setattr(field_filter._Test, "holds_in", lambda *given: examined.append(1) or holds_in(*given))
    assert consume(topic, "a = item-700-") == (0, b"700\n", b"")
    assert search(kit, topic, "a = item-700-") == ([700], 1000, set())
    assert len(examined) < 300
    assert b"Warning" in consume(topic, "a != x")[2]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_a_condition_with_a_common_text_does_not_decode_every_record(kit, consume, monkeypatch, seed):
    random = Random(seed)
    rows = [{"a": f"n{random.randrange(300)}-", "b": random.choice(["new", "paid"]), "c": 2} for _ in range(2000)]
    topic, examined = topic_with(kit, [{"value": json.dumps(row)} for row in rows]), []
    holds_in = field_filter._Test.holds_in
    monkeypatch.setattr(field_filter._Test, "holds_in", lambda *given: examined.append(1) or holds_in(*given))
    wanted = rows[-1]
    rare, other = f"a = {wanted['a']}", {"new": "paid", "paid": "new"}[wanted["b"]]
    offsets = [offset for offset, row in enumerate(rows) if row == wanted]
    for where in (f"{rare} and b = {wanted['b']}", f"b != {other} and c = 2 and {rare}"):
        examined.clear()
        assert consume(topic, where) == (0, b"".join(b"%d\n" % offset for offset in offsets), b"")
        assert len(examined) < 1000
        assert search(kit, topic, where, oldest_first=True) == (offsets, 2000, set())


@pytest.mark.slow
@pytest.mark.parametrize("has_schema", [False, True])
def test_a_late_record_still_disproves_or_causes_a_notice(kit, ids, consume, has_schema):
    prefix = framed(ids["json schema"], b"") * has_schema
    late = [b'{"b": "z"}', rb'{"a": "\u0058"}']
    topic = topic_with(kit, [{"value": prefix + value} for value in [b'{"a": "y"}'] * 300 + late])
    assert consume(topic, "b = tea") == (0, b"", b"")
    assert search(kit, topic, "b = tea", oldest_first=True) == ([], 302, set())
    hint = "a holds X, not x. Case and spaces count."
    assert hint in consume(topic, "a = x")[2].decode()
    assert search(kit, topic, "a = x", oldest_first=True) == ([], 302, {hint})


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_hints_about_case_and_spaces_are_those_of_decoding_every_record(kit, consume, seed):
    random, names = Random(seed), ["bob", "иванов", "şahin", "zoë"]
    rows = [{"a": f"n{number}", "b": f"n{number}"} for number in range(300)]
    for at, name in zip(random.sample(range(110, 300), 8), names * 2, strict=True):
        rows[at] = {"a": random.choice([name, name.title(), name.upper(), f" {name}"]), "b": random.choice("yz")}
    topic = topic_with(kit, [{"value": json.dumps(row, ensure_ascii=seed == 0)} for row in rows])
    filters = [where for name in names for where in (f"a = {name}", f'a = "{name} "', f"a = {name} and b = y")]
    filters += [f"a != {name} and b = y" for name in names]
    expected = [slowly(consume, topic, where) for where in filters]
    assert any(b"Case and spaces count" in errors for _, _, errors in expected)
    assert [consume(topic, where) for where in filters] == expected


@pytest.mark.slow
def test_a_group_commits_the_same_offsets_and_sees_no_aborted_record(kit, consume):
    kit.create_topic("aborted", partitions=1)
    producer = Producer({"bootstrap.servers": kit.bootstrap_servers, "transactional.id": "prefilter"})
    producer.init_transactions(30)
    for end in (producer.commit_transaction, producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        for number in range(200):
            producer.produce("aborted", json.dumps({"a": f"n{number}"}))
        producer.flush(30)
        end(30)
    kit.records("aborted")  # waits for the markers

    def read(*options):
        return consume("aborted", "a = n150", "-g", "g", *options)[1], kit.committed("g", "aborted")

    assert [read("-n", "1"), read()] == [(b"150\n", {0: 151}), (b"552\n", {0: 603})]


def test_a_malformed_batch_is_reported():
    batch = bytes(build_batch([(None, b'{"a": "x"}', [], 0)] * 20))
    ready = FieldFilter("a = tea").prefilter([(False, framed(1, b""))])
    header, payload = parse_header(batch, 0), batch[HEADER_SIZE:]
    assert list(ready.records(header, payload)) == []
    for damaged in (payload[:-1], payload + b"\x80", payload * 2, b"\xff" * len(payload)):
        with pytest.raises(InvalidRecord):
            list(ready.records(header, damaged))


@pytest.mark.slow
def test_quotes_mean_text_in_every_front_end(kit, consume):
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
    schema = record("Price", a=decimal)
    schema_id, avro = kit.register_schema("price", schema), parse(schema)
    values = [framed(schema_id, avro.encode({"a": f"{number}.00"})) for number in range(300)]
    topic = topic_with(kit, [{"value": value} for value in [*values, b'{"a": 7}', b'{"a": "7"}', b'{"a": "007"}']])
    for where, offsets in {'a = "007"': [302], 'a = "7"': [301], 'a = "250.00"': [250], "a = 7": [7, 300, 301]}.items():
        assert list(map(int, consume(topic, where)[1].split())) == offsets
        assert search(kit, topic, where, oldest_first=True)[0] == offsets
        assert [found.offset for found in kit.wait_for_records(topic, where=where)] == offsets
