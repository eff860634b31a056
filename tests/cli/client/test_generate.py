"""`pykbroker generate`. tests/workbench/generating/ has the random schemas and rules."""

import json
import re
import sys
import time
import zlib
from datetime import datetime
from functools import partial
from itertools import count, pairwise

import pytest

from pykbroker.cli.client.records import pacing
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from tests.support import typed_project
from tests.workbench.schemas.avro import builders as avro

pytestmark = pytest.mark.slow
HOUR = 3_600_000
NAMES = (f"topic-{number}" for number in count())
ORDER = avro.record(
    "Order",
    id="int",
    state=avro.enum("State", "NEW", "PAID"),
    price=avro.decimal(4, 2),
    placed=avro.logical("long", "timestamp-millis"),
    address=["null", avro.record("Address", city="string")],
)


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as broker:
        broker.register_schema("order", ORDER)
        broker.register_schema("customer", avro.record("Customer", id="long"))
        broker.create_topic("empty")
        yield broker


@pytest.fixture
def topic():
    return next(NAMES)


@pytest.fixture
def cli(kit, capfd, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(*arguments, code=0, command="generate", broker=kit):
        try:
            returned = main([command, "-b", broker.bootstrap_servers, *arguments])
        except SystemExit as stop:
            returned = stop.code
        output = capfd.readouterr()
        assert returned == code, output
        return output

    return run


def rows(kit, topic):
    return [json.loads(record.value) for record in kit.records(topic)]


@pytest.mark.parametrize(
    ("rule", "values"),
    [
        ("9.99,19.99", "9.99 19.99"),
        ("-5,5", "-5 5"),
        ("10115,01067", '"10115" "01067"'),
        ('"1..5","a,b",null', '"1..5" "a,b" null'),
        ("1..1.2", "1.0 1.1 1.2"),
        ("-0.01..0", "-0.01 0.00"),
        ("2026-02-28..2026-03-01", '"2026-02-28" "2026-03-01"'),
        ("a*3,b,c*0", '"a" "b"'),
        ("c-{1..2}", '"c-1" "c-2"'),
    ],
)
def test_a_rule_gives_exactly_its_values(cli, rule, values):
    lines = cli("t", f"x={rule}", "-n", "100", "--seed", "1", "--dry-run").out.splitlines()
    assert set(lines) == {f'{{"x":{value}}}' for value in values.split()}


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("x=a..z", "the rule for x: a range is two numbers or two dates"),
        ("x={email*9,null}", "Each placeholder in a choice needs its own"),
        ("x=a{random_int(1,5)}", "a comma splits its brackets"),
        ("x=[a,b]", "a comma splits its brackets"),
        ("x={phone}", "did you mean {phone_number}?"),
        ("x=5..1", "the rule for x: the range ends before it starts"),
        ("x=2026-02-30..2026-03-01", "the rule for x: day"),
        ("x={emial}", "the rule for x: there is no placeholder {emial}; did you mean {email}?"),
        ("x=c-1 x=c-2", "the field x has two rules. Put each rule in single quotes"),
        ("x=keys:empty", "the rule for x: empty has no keys"),
        ("x=keys:missing", "missing"),
        ("x=1 --key y", "the key must be a field"),
        ("", "there is nothing to generate"),
        ("x=1 --over 1h --rate 5", "--over needs"),
        ("--schema order address.cty=a", "the rule for address.cty: the schema has no field cty; did you mean city?"),
        ("--schema order id=a", "the rule for id: "),
        ("--schema order id=null", "the rule for id: it cannot be null"),
        ("--schema order state=NEW*999999,LOST", "LOST"),
        ("--schema order id=1..2147483648", "id: 2147483648 is outside the range"),
        ("--schema order price=1.00..100.00", "price"),
        ("--schema order price=1.000..2.000", "price"),
    ],
)
def test_a_rule_that_cannot_work_is_rejected_before_the_topic_is_created(kit, cli, topic, arguments, message):
    is_usage = re.search(r"x=(a\.\.|5|2026|c-|.*,)", arguments)
    assert message in " ".join(cli(topic, *arguments.split(), code=2 if is_usage else 1).err.split())
    assert not {topic, "missing"} & set(kit.topics())


def test_a_later_misfit_names_the_field_and_the_number_written(kit, cli, topic):
    schema = {"type": "object", "properties": {"id": {"type": "integer", "not": {"const": 250}}}}
    kit.register_schema("gap", schema, schema_type="JSON")
    error = cli(topic, "--schema", "gap", "id={n}", "-n", "300", code=1).err
    assert re.search(rf"\bid\b.*; {len(kit.records(topic))} records written", error)


def test_the_printed_seed_repeats_the_run(kit, cli, topic):
    output = cli(topic, "id={uuid}", "name={name}")
    seed = re.search(rf"10 records to {topic} .* seed (\d+)", output.out + output.err)[1]
    lines = cli(topic, "id={uuid}", "name={name}", "--seed", seed, "--dry-run").out.splitlines()
    assert list(map(json.loads, lines)) == rows(kit, topic)


def test_produce_writes_the_same_records_from_the_rows_of_a_dry_run(kit, cli, topic, tmp_path):
    options, rules = ["--schema", "order", "--key", "id"], ["placed=2026-01-01T00:00:00Z", "--seed", "1"]
    (tmp_path / "rows.jsonl").write_text(cli(topic, *options, *rules, "--dry-run").out)
    assert topic not in kit.topics()
    cli(topic, "rows.jsonl", *options, command="produce")
    cli(topic, *options, *rules)
    records = [(record.key, record.value) for record in kit.records(topic)]
    assert records[:10] == records[10:]


def test_over_spreads_the_timestamps_and_now_evenly(kit, cli, topic):
    before = time.time_ns() // 1_000_000
    cli(topic, "at={now}", "-n", "4", "--over", "4h")
    times = [record.timestamp for record in kit.records(topic)]
    assert [later - earlier for earlier, later in pairwise(times)] == [HOUR] * 3
    assert before <= times[-1] <= time.time_ns() // 1_000_000
    assert [round(datetime.fromisoformat(row["at"]).timestamp() * 1000) for row in rows(kit, topic)] == times


def test_over_follows_the_rule_for_old_records(kit, cli, topic):
    short = kit.create_topic(settings={"retention.ms": HOUR})
    assert "would soon delete it" in cli(short, "x=1", "--over", "30d", code=1).err
    assert kit.records(short) == []
    assert "retention.ms" in cli(topic, "x=1", "--over", "30d").err
    assert len(kit.records(topic)) == 10


def test_a_rate_continues_until_ctrl_c(kit, cli, topic, monkeypatch):
    pauses = []

    def pause(seconds):
        pauses.append(seconds)
        if len(pauses) == 12:
            raise KeyboardInterrupt

    monkeypatch.setattr(pacing, "paced", partial(pacing.paced, now=lambda: sum(pauses), sleep=pause))
    assert "12 records written" in cli(topic, "id={n}", "--rate", "4", code=130).err
    assert (pauses, rows(kit, topic)) == ([0.25] * 12, [{"id": number} for number in range(1, 13)])


def test_a_second_run_continues_the_numbers(kit, cli, topic):
    kit.create_topic(topic, 3)
    cli(topic, "id={n}", "--key", "id")
    assert "{n} starts at 11" in cli(topic, "id={n}", "--key", "id").err
    assert sorted(int(record.key) for record in kit.records(topic)) == list(range(1, 21))


def test_only_a_rule_of_faker_needs_it(cli, monkeypatch):
    monkeypatch.setitem(sys.modules, "faker", None)
    cli("t", "--schema", "order", "address.city={uuid}", "id={n}", "placed={now}", "--dry-run")
    assert "extra `faker`" in cli("t", "name={name}", code=1).err


@pytest.mark.parametrize(
    ("rule", "options"), [("id={n}", []), ("id=c-{n}", []), ("id.id={n}", ["--key-schema", "customer"])]
)
def test_keys_join_except_deleted_ones(kit, cli, topic, rule, options):
    cli(source := kit.create_topic(), rule, "-n", "4", "--key", "id", *options)
    deleted, *kept = (record.key for record in kit.records(source))
    kit.produce(source, None, key=deleted)
    cli(topic, f"customer=keys:{source}", "-n", "60", "--seed", "1", "--key", "customer", *options)
    assert {record.key for record in kit.records(topic)} == set(kept)


@pytest.mark.parametrize("rule", ["{n}", '{n}{""}'])
def test_a_key_without_a_type_is_drawn_as_its_record_has_it(kit, cli, topic, rule):
    cli(source := kit.create_topic(), f"id={rule}", "-n", "1", "--key", "id")
    cli(topic, f"id=keys:{source}", "-n", "1")
    assert kit.records(topic)[0].json == kit.records(source)[0].json


def test_other_fields_and_their_order_do_not_change_a_field(kit, cli):
    def ids(*names, rules=()):
        fields = [{"name": name, "type": ["null", "long"]} for name in names]
        kit.register_schema(subject := "-".join(names), {"type": "record", "name": "R", "fields": fields})
        lines = cli("t", "--schema", subject, *rules, "--seed", "1", "--dry-run").out.splitlines()
        return [json.loads(line)["id"] for line in lines]

    assert ids("id", "a") == ids("b", "a", "id")
    assert ids("id", "a", rules=["id=1..99", "a=1..9"]) == ids("b", "a", "id", rules=["a=1..9", "id=1..99"])


def test_rules_fill_items_and_times_in_the_unit_of_their_field(kit, cli):
    types = {
        "tags": ["null", {"type": "array", "items": "string"}],
        "micros": {"type": "long", "connect.name": "io.debezium.time.MicroTimestamp"},
        "millis": {"type": "long", "logicalType": "timestamp-millis"},
        "plain": "long",
    }
    fields = [{"name": name, "type": own} for name, own in types.items()]
    kit.register_schema("units", {"type": "record", "name": "R", "fields": fields})
    rules = "tags=a,b", "micros={now}", "plain={now}", "millis={date_time_this_year}"
    rows = list(map(json.loads, cli("t", "--schema", "units", *rules, "--seed", "1", "--dry-run").out.splitlines()))
    assert {tag for row in rows for tag in row["tags"]} == {"a", "b"}
    assert {row["micros"] / row["plain"] for row in rows} == {1000}


@pytest.mark.parametrize(
    "text",
    [
        'syntax = "proto3"; message M { repeated int32 n = 1; }',
        '{"properties": {"n": {"type": "array", "items": {"type": "integer"}}}}',
    ],
)
def test_a_rule_fills_the_items_of_a_list_in_the_other_formats(kit, cli, topic, text):
    kit.register_schema(topic, text)
    lines = cli("t", "--schema", topic, "n=7..8", "--seed", "1", "--dry-run").out.splitlines()
    assert {item for line in lines for item in json.loads(line)["n"]} == {7, 8}


def test_a_list_takes_a_whole_one_from_faker_and_branches_draw_their_own_values(kit, cli):
    branches = [
        {"type": "record", "name": name, "fields": [{"name": "id", "type": {"type": "string", "logicalType": "uuid"}}]}
        for name in "AB"
    ]
    fields = [{"name": "event", "type": branches}, {"name": "tags", "type": {"type": "array", "items": "string"}}]
    kit.register_schema("branches", {"type": "record", "name": "R", "fields": fields})
    rows = list(
        map(json.loads, cli("t", "--schema", "branches", "tags={words}", "--seed", "1", "--dry-run").out.splitlines())
    )
    assert all(tag.isalpha() for row in rows for tag in row["tags"])
    assert len({row["event"].get("B", row["event"])["id"] for row in rows}) == 10


def test_a_rare_choice_may_select_an_alternative_of_a_json_schema(kit, cli):
    options = [{"properties": {"kind": {"const": kind}, kind: {"type": "integer"}}} for kind in ("card", "bank")]
    kit.register_schema("payment", {"oneOf": options}, schema_type="JSON")
    lines = cli(
        "t", "--schema", "payment", "kind=card*99,bank", "-n", "600", "--seed", "1", "--dry-run"
    ).out.splitlines()
    assert {tuple(json.loads(line)) for line in lines} == {("kind", "card"), ("kind", "bank")}


def test_a_projects_schemas_types_and_partitioner_apply(cli, tmp_path):
    project = typed_project.write_project(tmp_path)
    declared = '[topics.people]\npartitions = 5\nschema = "user"\nkey_type = "long"\npartitioner = "librdkafka"\n'
    (tmp_path / "none.jsonl").touch()
    project.write_text(project.read_text() + declared + 'records = "none.jsonl"\n')
    with KafkaBroker(project=project) as broker:
        cli("people", "age={n}", "--key", "age", broker=broker)
        people = broker.records("people")
        for record in people:
            assert avro.stock_decode(record.value[5:], typed_project.USER)["age"] == int.from_bytes(record.key)
            assert (len(record.key), record.partition) == (8, zlib.crc32(record.key) % 5)

        cli("orders", "id=keys:people", "price.cents=5", "--key", "id", broker=broker)
        for record in broker.records("orders"):
            assert record.key in {person.key for person in people}
            assert record.value.endswith(b"%d\x12\2\x08\5" % int.from_bytes(record.key))

        cli("visits", "person=keys:people", broker=broker)
        assert {row["person"] for row in rows(broker, "visits")} <= set(range(1, 11))
