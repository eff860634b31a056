"""Tests that the search and `consume` find a text, a key and a time as they are shown."""

import json
import subprocess
import sys
from datetime import UTC, datetime

import pytest

from pykbroker.workbench.admin.records.scanner import RecordFilter
from pykbroker.workbench.serde import position
from pykbroker.workbench.serde.shown import with_letters
from tests.support.http_broker import served
from tests.workbench.serde.test_avro import record_type


@pytest.fixture(scope="module")
def api():
    with served() as api:
        yield api


def register(api, subject, schema, kind="AVRO"):
    api.call("schemas/register", name=subject, content=json.dumps(schema), schema_type=kind)


def write(api, topic, *keys, **more):
    api.call("topics/create", name=topic, partitions=1)
    for number, key in enumerate(keys):
        api.call("records/produce", topic=topic, key=key, value=str(number), **more)


def found(api, topic, **search):
    return sorted(record["offset"] for record in api.call("records/find", topic=topic, **search)["records"])


def consume(api, topic, *options):
    command = [sys.executable, "-m", "pykbroker", "consume", topic, "-e", "-b", api.bootstrap, *options]
    return subprocess.run(command, capture_output=True, encoding="utf-8", check=True).stdout.splitlines()


@pytest.mark.parametrize(
    ("text", "stored"),
    [
        ("müller", json.dumps("Anna MÜLLER")),
        ("jörg müller", json.dumps("JÖRG müller")),
        ("jörg müller", r'"J\u00D6RG M\u00DCller"'),
        ("москва", json.dumps("мОсКвА")),
        ("müßig", json.dumps("MÜSSIG")),
        ("ΟΔΟΣ", json.dumps("οδος")),
        ("ü 😀", r'"ü \uD83D\uDE00"'),
        ('say "hi"', json.dumps('say "hi"')),
        ('say "hi"', r'"say \u0022hi\u0022"'),
        (r"Jörg: \"hi\"\n", json.dumps('Jörg: "hi"\n')),
        ("AT&T", r'"AT\u0026T"'),
        ("a/b", r'"a\/b"'),
        (r"C:\temp", json.dumps(r"C:\temp")),
        (r"C:\temp", r"C:\temp"),
        (r"J\u00f6rg", json.dumps("Jörg")),
        ('"n": [1, 2], "m": "ö"', r'{"n":[1,2],"m":"\u00f6"}'),
        ('{"n": 1}', '{\n  "n" : 1\n}'),
    ],
)
def test_text_is_found_in_any_spelling(text, stored):
    record_filter, data = RecordFilter(None, text), stored.encode()
    assert record_filter.finds_text(None, data, ())
    assert record_filter.may_match(b"\xff\\u\\" + data + b"\\")


@pytest.mark.parametrize(
    ("text", "stored"), [("müller", json.dumps("möller")), ("a, b", "a,b"), ("a.c&", r"abc\u0026"), ("a b", "ab")]
)
def test_other_text_is_not_found(text, stored):
    assert not RecordFilter(None, text).finds_text(None, stored.encode(), ())


def test_only_escapes_of_visible_characters_in_json_are_replaced():
    kept = r"\" \\u00f6 \n \u001b \u202e \ud83d \u0022 \u0061"
    assert with_letters(rf'["J\u00f6rg \ud83d\ude00 \u0026 \/", "{kept}"]'.encode()).decode() == (
        f'["Jörg 😀 & /", "{kept}"]'
    )
    assert with_letters(rb"text \u00f6") == rb"text \u00f6"


@pytest.mark.parametrize("text", ["19:08:30.250", "2026-03-01 19:08:30.250", "2026-03-01 19:08:30.250+00:00"])
def test_a_shown_time_is_a_position(text):
    moment = datetime(2026, 3, 1, 19, 8, 30, tzinfo=UTC).timestamp()
    assert position.parse(text, moment + 60, 0) == ("time", moment * 1000 + 250)


@pytest.mark.slow
@pytest.mark.parametrize(("topic", "subject"), [("named", "named-key"), ("other", "any-key")])
def test_a_key_with_a_schema_is_found_as_shown(api, topic, subject):
    register(api, subject, "string")
    write(api, topic, '"c-7"', "c-77", "c-7", "7", key_schema=subject)
    api.call("records/produce", topic=topic, key="c-7", value="plain")
    api.call("records/produce", topic=topic, key="x", value="c-7")
    assert found(api, topic, key='"c-7"') == [0, 2]
    assert found(api, topic, key="c-7") == [0, 2, 4]
    assert found(api, topic, key="7") == [3]
    assert found(api, topic, key="c-7", text="plain") == [4]
    assert found(api, topic, key="c-7", where="$value = 2") == [2]
    assert api.call("records/save", topic=topic, key='"c-7"')["records"] == 2
    assert consume(api, topic, "--decode", "-k", "c-7") == ["0", "2", "plain"]


@pytest.mark.slow
def test_json_and_binary_keys_are_found_as_shown(api):
    keys = r'{"id":7,"n":"J\u00f6rg"}', '[{"id":7,"n":"Jörg"}]', {"base64": "AAE="}, "00 01", "41 42", "AB"
    write(api, "plain", *keys)
    assert found(api, "plain", key='{"id": 7, "n": "Jörg"}') == [0]
    assert found(api, "plain", key="00 01") == [2, 3]
    assert found(api, "plain", key="41 42") == [4]
    options = "-k", '{"id": 7, "n": "Jörg"}', "-f", r"%k\n"
    assert consume(api, "plain", "--decode", *options) == ['{"id":7,"n":"Jörg"}']
    assert consume(api, "plain", "-n", "1", "-f", r"%k\n") == [keys[0]]


@pytest.mark.slow
def test_an_edit_keeps_the_spelling_of_a_json_schema_value(api):
    register(api, "spelled-value", {"type": "object"}, "JSON")
    write(api, "spelled")
    api.call("records/produce", topic="spelled", value="{}", schema="spelled-value")
    text, place = r'{ "a": "J\u00f6rg",  "a": 1 }', {"topic": "spelled", "partition": 0}
    api.call("records/resend", **place, offset=0, value=text)
    draft = api.call("records/draft", **place, offset=1)
    assert (draft["text"], draft["note"]) == (text, None)
    assert api.ask("/api/records/resend", {**place, "offset": 1, "value": "[]"})[0] == 400


@pytest.mark.slow
def test_joined_json_lines_may_each_have_a_byte_order_mark(api):
    write(api, "joined")
    content = '\ufeff{"a":1}\n\ufeff{"a":2}\n'
    api.call("records/produce_file", topic="joined", name="a.jsonl", content=content)
    assert consume(api, "joined") == ['{"a":1}', '{"a":2}']


@pytest.mark.slow
def test_a_comparison_shows_a_changed_reference(api):
    whole = json.dumps(record_type("Whole", part="Part"))
    for version, doc in enumerate("ab", 1):
        register(api, "part", record_type("Part", id="long") | {"doc": doc})
        references = [{"name": "Part", "subject": "part", "version": version}]
        api.call("schemas/register", name="whole", content=whole, references=references)
    runs = api.get("schemas/diff", name="whole", old=1, new=2)["runs"]
    assert {run["sign"]: run["lines"] for run in runs if run["sign"] != " "} == {
        "-": ["reference Part: subject part, version 1"],
        "+": ["reference Part: subject part, version 2"],
    }
