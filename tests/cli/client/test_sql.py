"""`pykbroker sql`, and with it the tables that all front ends share."""

import json
import os
import re
import signal
import subprocess
import sys
import time
import zlib
from collections import Counter
from contextlib import closing
from datetime import timedelta
from functools import partial
from pathlib import Path
from random import Random

import duckdb
import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

import pykbroker
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker, Record
from pykbroker.workbench.sql.model import RECORD_COLUMNS
from pykbroker.workbench.sql.statement import KEYWORDS, quoted
from tests.support import sql_topics
from tests.support.seeds import seeds
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
FORMATS = [sql_topics.Json, sql_topics.Avro, sql_topics.Protobuf, partial(sql_topics.Json, has_schema=True)]
HOUR = 3_600_000


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as broker:
        yield broker


@pytest.fixture
def cli(kit, capfd, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(*arguments, code=0):
        returned = main(["sql", "-b", kit.bootstrap_servers, *arguments])
        output = capfd.readouterr()
        assert returned == code, output
        return output

    return run


@pytest.fixture
def rows(cli):
    return lambda *arguments: [json.loads(line) for line in cli("--json", *arguments).out.split("\n")[:-1]]


def write(kit, values, name=None, **settings):
    """Writes values, or the arguments of produce(), to a new topic."""
    topic = kit.create_topic(name or f"t{os.urandom(4).hex()}", settings.pop("partitions", 1))
    producer = Producer({"bootstrap.servers": kit.bootstrap_servers})
    for value in values:
        producer.produce(topic, **value if isinstance(value, dict) else {"value": value})
    assert producer.flush(30) == 0
    return topic


def consumed(kit, topic, partitions):
    settings = {"bootstrap.servers": kit.bootstrap_servers, "group.id": "stock", "enable.partition.eof": True}
    messages = []
    with closing(Consumer(settings | {"enable.auto.commit": False, "fetch.wait.max.ms": 5})) as consumer:
        consumer.assign([TopicPartition(topic, number, -2) for number in range(partitions)])
        unfinished = set(range(partitions))
        while unfinished:
            message = consumer.poll(30)
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF
                unfinished.discard(message.partition())
            else:
                parts = message.key(), message.value(), tuple(message.headers() or ()), message.timestamp()[1]
                messages.append(Record(topic, message.partition(), message.offset(), *parts))
    return sorted(messages)


def text_of(data):
    return None if data is None else data.decode(errors="backslashreplace")


def without_nulls(value):
    """Makes an absent field equal to a null one. A boolean differs from a number, unlike in Python."""
    if isinstance(value, dict):
        return {name: without_nulls(member) for name, member in value.items() if member is not None}
    return (
        list(map(without_nulls, value)) if isinstance(value, list) else str(value) if isinstance(value, bool) else value
    )


def fill(kit, random, topic, values, keys):
    """Writes committed and aborted transactions. Returns whether it has left one open."""
    values.register(kit, topic)
    producer = Producer({"bootstrap.servers": kit.bootstrap_servers, "transactional.id": topic, "linger.ms": 0})
    producer.init_transactions(30)
    for outcome in ("commit", "abort", "late", "open")[: random.choice([3, 4])]:
        producer.begin_transaction()
        for number in range(random.randrange(1, 40)):
            key = random.choice([*keys, None])
            is_tombstone = number and random.random() < 0.1
            value = None if is_tombstone else values.value(random.randrange(20), is_late=outcome == "late")
            headers = [(random.choice("ab"), random.choice([None, b"", b"x\n", b"\xff"])) for _ in range(number % 4)]
            producer.produce(topic, value, key, zlib.crc32(key or b"") % 3, headers=headers)
        assert producer.flush(30) == 0
        if outcome != "open":
            (producer.abort_transaction if outcome == "abort" else producer.commit_transaction)(30)
    return outcome == "open"


@pytest.mark.parametrize("seed", seeds(8))
def test_tables_have_what_a_stock_consumer_reads(kit, cli, rows, seed):
    random = Random(seed)
    topic = kit.create_topic(random.choice(["orders_{}", "shop.Orders-{}", "{}", "latest.{}"]).format(seed), 3)
    values, (options, keys) = FORMATS[seed % len(FORMATS)](random), sql_topics.keys_of(random)
    is_open = fill(kit, random, topic, values, keys)
    name, messages = quoted(topic), consumed(kit, topic, 3)
    records = {}
    for message in (message for message in messages if message.value is not None):
        try:
            records[message] = values.fields(message.value)
        except ValueError:
            records[message] = None

    output = cli("--json", *options, f"select * from {name} order by _partition, _offset")
    found = [json.loads(line) for line in output.out.split("\n")[:-1]]
    whole_rows = [row.copy() for row in found]
    for row, (message, fields) in zip(found, records.items(), strict=True):
        assert isinstance(row.pop("_value"), str)
        expected = {
            "_key": keys.get(message.key),
            "_headers": {name: text_of(data) for name, data in message.headers},
            "_partition": message.partition,
            "_offset": message.offset,
            "_timestamp": sql_topics.shown(sql_topics.EPOCH + timedelta(milliseconds=message.timestamp)),
        }
        for field, value in (fields or {}).items():
            expected[f"{field}_2" if f"{field}_2" in row else field] = value
        assert without_nulls(row) == without_nulls(expected)
    columns = [column for column in found[0] if None not in records.values() or column in RECORD_COLUMNS]
    for column in random.sample(columns, 3):  # DuckDB plans the query of one column differently
        alone = rows(*options, f"select {quoted(column)} from {name}")
        assert sorted(map(json.dumps, alone)) == sorted(json.dumps({column: row[column]}) for row in whole_rows)
    undecodable, tombstones = list(records.values()).count(None), len(messages) - len(records)
    assert (f" and {tombstones} tombstone" in output.err) == bool(tombstones)
    assert (f"null fields to {undecodable} record" in output.err) == bool(undecodable)
    assert ("An open transaction hides" in output.err) == is_open

    counts = f"select kind, count(*) c from {name} group by all"
    if undecodable:
        first = next(message for message, fields in records.items() if fields is None)
        assert f"{topic}:{first.partition}:{first.offset} cannot be decoded" in cli(counts, code=1).err
        options = [*options, "--skip-undecodable"]
    whole = {message: fields for message, fields in records.items() if fields}
    assert {row["kind"]: row["c"] for row in rows(*options, counts)} == Counter(own["kind"] for own in whole.values())

    last = {message.key: message for message in messages if message.key is not None}
    latest = sorted((own.partition, own.offset, whole[own]["n"]) for own in last.values() if own in whole)
    query = f"select _partition, _offset, n from latest.{name} order by all"
    assert [tuple(row.values()) for row in rows(*options, query)] == latest

    paid = random.sample(range(20), 10)
    payments = write(kit, [json.dumps({"orderId": number}) for number in paid])
    query = f"select o.n from {name} o anti join {payments} p on p.orderId = o.n order by all"
    assert [row["n"] for row in rows(*options, query)] == sorted(
        own["n"] for own in whole.values() if own["n"] not in paid
    )


def test_the_recipes_of_the_manual_run(kit, rows):
    order = {"key": "o-1", "value": b'{"id":"o-1","items":[{"sku":"a","quantity":2}]}'}
    write(kit, [order, order], "orders")
    write(kit, [b'{"orderId":"o-2"}'], "payments")
    write(kit, [{"value": b"garbage", "headers": {"kafka_dlt-exception-message": 'no, "no"'}}], "orders-dlt")
    manual = (Path(pykbroker.__file__).parent / "manual" / "sql.md").read_text(encoding="utf-8")
    results = [list(rows(query)[0].values()) for query in re.findall(r"\| `(select .*)` \|", manual)]
    assert [result[-1] for result in results[:2] + results[3:]] == ["o-1", 2, 1, 2, 4]
    assert (results[2][0], results[3][0]) == ("o-1", 'no, "no"')


def test_a_field_without_any_value_fits_every_use(kit, rows):
    topic = write(kit, [])
    number = kit.register_schema(f"{topic}-value", {"properties": {"note": {"type": "string"}}}, schema_type="JSON")
    kit.produce(topic, number.to_bytes(5) + b'{"error":null,"items":[]}')
    assert rows(f"select max(error.code) a, sum(error) b, max(note) c, max(items[1].sku) d from {topic}") == [
        dict.fromkeys("abcd")
    ]


def test_the_newest_schema_is_that_of_the_subject_and_not_the_highest_id(kit, rows):
    topic, old = write(kit, []), {"type": "record", "name": "Shared", "fields": []}
    new = old | {"fields": [{"name": "currency", "type": "string", "default": "EUR"}]}
    kit.register_schema("shared", new)
    for schema, value in ((old, b""), (new, b"\2X")):
        kit.produce(topic, kit.register_schema(f"{topic}-value", schema).to_bytes(5) + value)
    query = f"select currency from {topic}"
    assert rows(query) == kit.sql(query) == [{"currency": "EUR"}, {"currency": "X"}]


def test_a_field_of_another_topic_does_not_need_the_undecodable_records(kit, cli):
    good, bad = write(kit, [b'{"id":1}']), write(kit, [b"garbage", b'{"id":2}'])
    output = cli(f"select o.id, d._value from {good} o, {bad} d order by all")
    assert ("1\tgarbage" in output.out, "decoded" in output.err) == (True, False)


def test_json_gets_the_types_of_all_records_and_not_of_a_sample(kit, rows):
    topic = write(kit, [b'{"price":10,"day":"01-02-2026"}'] * 50_000 + [b'{"price":19.99,"late":true}'])
    query = f"select max(price) p, min(day) d, count(late) l, typeof(min(day)) t from {topic}"
    assert rows(query) == [{"p": 19.99, "d": "01-02-2026", "l": 1, "t": "VARCHAR"}]


def test_the_most_common_objects_order_and_name_the_columns(kit, rows):
    topic = write(kit, [b'{"a":0,"userID":3}', b'{"userId":1,"a":0}', b'{"userId":2,"a":0}'])
    assert list(rows(f"select * from {topic} limit 1")[0])[:3] == ["userId", "a", "userID_2"]


def test_a_topic_without_objects_has_only_its_text(kit, cli, rows):
    topic = write(kit, [b"a\nb", b"007", b"[1]", b"{", b"", b"x" * 900_000])
    assert [row["v"] for row in rows(f"select _value[:5] v from {topic}")] == ["a\nb", "007", "[1]", "{", "", "xxxxx"]
    assert "could not be decoded" not in cli(f"select * from {topic} limit 1").err
    assert "has no objects, and so only _value" in cli(f"select id from {topic}", code=1).err


def test_an_empty_topic_has_the_columns_of_its_schema_or_is_said_to_be_empty(kit, cli, rows):
    topic = write(kit, [])
    assert rows(f"select count(*) n from {topic}") == [{"n": 0}]
    assert f"{topic} is empty" in cli(f"select id from {topic}", code=1).err
    kit.register_schema(f"{topic}-value", {"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}]})
    assert rows(f"select sum(id) n from {topic}") == [{"n": None}]


def test_records_of_several_types_get_no_defaults_of_each_other(kit, rows):
    def record(name, field):
        return {"type": "record", "name": name, "fields": [{"name": field, "type": "int", "default": 9}]}

    first, second = (kit.register_schema(name, record(name, name.lower())).to_bytes(5) for name in ("Paid", "Sent"))
    union = kit.register_schema("either", [record("Paid", "paid"), record("Sent", "sent")]).to_bytes(5)
    topic = write(kit, [first + b"\2", second + b"\4", union + b"\0\6", union + b"\2\x08"])
    found = [tuple(row.values()) for row in rows(f"select paid, sent from {topic}")]
    assert found == [(1, None), (None, 2), (3, None), (None, 4)]


def test_a_recursive_type_and_a_protobuf_decimal_keep_their_values(kit, rows):
    text = """syntax = "proto3"; import "confluent/type/decimal.proto";
        message N { N next = 1; confluent.type.Decimal d = 2; }"""
    topic = write(kit, [])
    kit.register_schema(f"{topic}-value", text)
    for value in ({"d": "1.5", "next": {"next": {"d": "7"}}}, {"d": "-0.001"}):
        kit.produce(topic, value, schema=f"{topic}-value")
    assert rows(f"select d, next from {topic}") == [
        {"d": "1.500", "next": {"next": {"d": "7"}}},
        {"d": "-0.001", "next": None},
    ]


def test_a_record_with_an_unknown_schema_is_named(kit, cli):
    topic = write(kit, [(99_999).to_bytes(5) + b"\2"])
    error = cli(f"select id from {topic}", code=1).err
    assert f"{topic}:0:0 cannot be decoded. The schema with the id 99999 is not available" in error


def test_latest_knows_a_key_with_a_new_schema_id_but_not_one_of_another_type(kit, rows):
    def key(name, doc, number):
        schema = {"type": "record", "name": name, "doc": doc, "fields": [{"name": "id", "type": "int"}]}
        return kit.register_schema(name + doc, schema).to_bytes(5) + bytes([2 * number])

    records = [
        ("K", "1", 1, "old"),
        ("K", "1", 2, "gone"),
        ("K", "2", 1, "new"),
        ("K", "2", 2, None),
        ("L", "", 1, "own"),
    ]
    topic = write(kit, [{"key": key(*parts), "value": value} for *parts, value in records])
    assert rows(f"select _value from latest.{topic}") == [{"_value": "new"}, {"_value": "own"}]


def test_latest_fails_if_a_key_is_in_two_partitions(kit, cli):
    records = [{"key": b"k", "value": b"%d" % n, "partition": n} for n in range(2)]
    topic = write(kit, records, partitions=2)
    error = cli(f"select * from latest.{topic}", code=1).err
    assert "is in the partitions 0 and 1" in error


def test_a_compacted_topic_has_its_remaining_records():
    with KafkaBroker() as own:
        topic = own.create_topic("prices", settings={"cleanup.policy": "compact", "max.compaction.lag.ms": 1000})
        for key, value in ("a1", "b2", "a3"):
            own.produce(topic, {"price": int(value)}, key=key)
        own.clock.advance(hours=1)
        eventually(lambda: len(own.records(topic)) == 2)
        assert own.sql("select _offset, price from prices") == [{"_offset": 1, "price": 2}, {"_offset": 2, "price": 3}]


def test_the_bounds_are_those_of_consume(kit, rows):
    start = int(time.time() * 1000) - 10 * HOUR
    topic = write(kit, [{"value": b"%d" % hour, "timestamp": start + hour * HOUR} for hour in (1, 2, 4, 3, 5)])

    def read(*bounds):
        return "".join(row["_value"] for row in rows(*bounds, f"select _value from {topic}"))

    assert (read("-o", "-2"), read("-o", "1", "--until", "3")) == ("35", "24")
    assert read("-o", f"@{start + 2 * HOUR}", "--until", f"@{start + 4 * HOUR}") == "23"


@pytest.mark.parametrize(
    ("query", "advice"),
    [
        ("select * from Hints", "did you mean hints?"),
        ("select amout from hints", "did you mean amount?"),
        ("select h.amout from hints h", "did you mean amount?"),
        ("select unit-price from hints", 'needs quotes: "unit-price"'),
        ("select event.type from hints", 'needs quotes: "event.type"'),
        ("select order-id from hints", 'needs quotes: "order-id"'),
        ("select * from shop.hints", 'needs quotes: "shop.hints"'),
        ("select * from latest.shop.hints", 'needs quotes: latest."shop.hints"'),
        ("select * from hints-dlt", 'needs quotes: "hints-dlt"'),
        ("select Amount from hints", "the field Amount of hints is the column Amount_2"),
        ("select * from hints, HINTS", "cannot read both hints and HINTS"),
    ],
)
def test_a_misspelt_name_gets_advice(kit, cli, query, advice):
    if "hints" not in kit.topics():
        for name in ("HINTS", "shop.hints", "hints-dlt", "hints"):
            write(kit, [b'{"amount":1,"unit-price":2,"order-id":3,"Amount":4,"event.type":5}'], name)
    assert advice in cli(query, code=1).err


@pytest.mark.parametrize(
    "query",
    [
        "select 1; select 2",
        "copy (select 1) to 'out.csv'",
        "select * from read_text('secret.csv')",
        "select * from 'secret.csv'",
        "select * from query('select * from read_text(''secret.csv'')')",
        "with x as (copy (select 1) to (current_setting('allowed_directories')[1] || 'w.csv')) select * from x",
        "install httpfs",
        "set enable_external_access = true",
        "show tables",
        "",
    ],
)
def test_only_one_select_over_topics_runs(cli, tmp_path, query):
    (tmp_path / "secret.csv").write_text("a\n1\n")
    assert not cli(query, code=1).out
    assert [path.name for path in tmp_path.iterdir()] == ["secret.csv"]


def test_every_way_to_name_a_field_finds_it(kit, rows):
    topic = write(kit, [b'{"a":"X","b":2}'])
    for query in (
        "select a.lower() from {}",
        "select lower(#1) from {}",
        "select lower(columns('^a$')) from {}",
        "select lower(x) from {} t(x)",
        "select lower(to_json(t)->>'a') from {} t",
        "select lower(v) from {} natural join (select 2 b, 'X' v)",
        "with {0} as (select lower(A) c from {0}) select c from {0}",
        "with recursive r(s, n) as (select 'x', 1 union select s, n + 1 from r, {} where n < b) select max(s) from r",
    ):
        assert [list(row.values()) for row in rows(query.format(topic))] == [["x"]], query


def test_a_table_has_distinct_names_and_nulls(cli):
    assert cli("select 1 a, null a, 'x\ty' a_2").out == "a\ta_3\ta_2\n1\tNULL\tx\\ty\n"


def test_without_a_query_it_lists_the_tables(capfd):
    with KafkaBroker() as own:
        write(own, [b'{"order-id":1}'], "shop.orders")
        assert main(["sql", "-b", own.bootstrap_servers]) == 0
    lines = capfd.readouterr().out.splitlines()
    assert lines[:3] == ["TABLE\tCOLUMN\tTYPE", '"shop.orders"\t"order-id"\tBIGINT', '"shop.orders"\t_key\tVARCHAR']


def test_without_duckdb_it_prints_the_line_that_installs_it(cli, monkeypatch):
    monkeypatch.setitem(sys.modules, "duckdb", None)
    assert "pip install" in cli("select 1", code=1).err


def test_the_keywords_are_duckdbs():
    query = "select keyword_name from duckdb_keywords() where keyword_category in ('reserved', 'type_function')"
    assert {name for (name,) in duckdb.connect().execute(query).fetchall()} == KEYWORDS


@pytest.mark.skipif(sys.platform == "win32", reason="it has no such signals")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_a_runaway_query_and_leaves_no_file(kit, tmp_path, number):
    query = f"select count(*) from {write(kit, [b'{}'])}, range(1000000000000000)"
    command = [sys.executable, "-m", "pykbroker", "sql", "-b", kit.bootstrap_servers, query]
    with subprocess.Popen(command, env=os.environ | {"TMPDIR": str(tmp_path)}, stderr=subprocess.PIPE) as process:
        try:
            eventually(lambda: list(tmp_path.glob("pykbroker-sql-*/0.txt")))
            process.send_signal(number)
            assert (process.communicate(timeout=30)[1], process.returncode) == (b"", -number)
        finally:
            process.kill()
    assert not list(tmp_path.glob("pykbroker-sql-*"))
