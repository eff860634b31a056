"""Tests that a search finds exactly the generated records in whose shown text the words occur."""

import base64
import json
import struct
from random import Random

import pytest

from tests.support.http_broker import served
from tests.support.seeds import seeds
from tests.workbench.serde.test_avro import record_type

pytestmark = pytest.mark.slow
RECORDS, SEARCHES = 40, 60
WORDS = [
    "don\u2019t",
    "2019",
    "Jörg",
    "f6",
    "a,b",
    "a, b",
    "x: y",
    "x:y",
    "[ok]",
    "[ ok ]",
    "AT&T",
    "😀",
    "d83d",
    "333",
]
NUMBERS = [41, 42, 43, 2019, 7]
LAYOUTS = [{"separators": (",", ":")}, {}, {"indent": 2}, {"separators": (" , ", " : ")}]


@pytest.fixture(scope="module", params=[1, pytest.param(3, marks=pytest.mark.full)])
def api(request):
    with served("--brokers", str(request.param)) as api:
        schema = json.dumps(record_type("Sale", note="string", price="double"))
        api.schema_id = api.call("schemas/register", name="sale", content=schema)["id"]
        yield api


def sentence(random):
    return " ".join(random.choices(WORDS, k=random.randint(1, 3)))


def content(random, schema_id):
    """Returns the stored bytes of a key or a value, and the text that the page shows for them."""
    kind, words = random.choice(["json", "json", "json", "text", "avro"]), sentence(random)
    if kind == "text":
        text = f"log {words} {random.choice(['44,45', '44, 45', 'U+00e4', 'u2019'])}"
        return text.encode(), text
    if kind == "avro":
        price, note = random.choice([1.2, 0.7, 42.5]), words.encode()
        stored = struct.pack(">bib", 0, schema_id, 2 * len(note)) + note + struct.pack("<d", price)
        return stored, json.dumps({"note": words, "price": price}, ensure_ascii=False)
    value = {"note": words, "ids": random.choices(NUMBERS, k=3), "inner": {"n": random.choice(NUMBERS)}}
    stored = json.dumps(value, ensure_ascii=random.random() < 0.7, **random.choice(LAYOUTS))
    return stored.encode(), json.dumps(value, ensure_ascii=False)


def shows(part, text):
    """Binary data is shown as hex, in which the manual promises to find only two or more whole bytes."""
    if isinstance(part, bytes):
        return text in {part[start:end].hex(" ") for end in range(len(part) + 1) for start in range(end - 1)}
    return text.lower() in part.lower()


def binary(data):
    return {"base64": base64.b64encode(data).decode()}


@pytest.mark.parametrize("seed", seeds(2))
def test_a_search_finds_exactly_the_records_that_show_the_text(api, seed):
    random, topic = Random(seed), f"search-{seed}"
    api.call("topics/create", name=topic, partitions=3)
    shown, texts = {}, [*WORDS, "44, 45", "u2019"]
    for _ in range(RECORDS):
        (key, shown_key), (value, shown_value) = content(random, api.schema_id), content(random, api.schema_id)
        headers, parts = [], [shown_key, shown_value]
        if random.random() < 0.3:
            number = random.choice([0x3432, 2019, 900_041])  # the bytes of the first read "42"
            headers.append(["kafka_dlt-original-offset", binary(number.to_bytes(8))])
            parts += ["kafka_dlt-original-offset", str(number)]
            texts.append(str(number))
        if random.random() < 0.2:
            trace = bytes([0xFF, *random.choices([0xAA, 0xBB, 0xCC], k=3)])
            headers.append(["trace", binary(trace)])
            parts += ["trace", trace]
            texts.append(trace[1:].hex(" "))
        place = api.call("records/produce", topic=topic, key=binary(key), value=binary(value), headers=headers)
        shown[place["partition"], place["offset"]] = parts
        words = shown_value.split(" ")
        first = random.randrange(len(words))
        texts.append(" ".join(words[first : first + random.randint(1, 4)]).strip('",:'))
    wrong = []
    for text in random.sample(texts, SEARCHES - len(WORDS)) + WORDS:
        typed = random.choice([text, text.upper()])
        expected = {place for place, parts in shown.items() if any(shows(part, text) for part in parts)}
        found, step = set(), {"left": 1, "low": None}
        while step["left"]:
            step = api.call("records/find", topic=topic, text=typed, high=step["low"], limit=25)
            found |= {(record["partition"], record["offset"]) for record in step["records"]}
        saved, part = 0, {"left": 1, "low": None, "high": None}
        while part["left"]:
            part = api.call("records/save", topic=topic, text=typed, low=part["low"], high=part["high"])
            saved += part["records"]
        if found != expected or saved != len(expected):
            wrong.append((typed, saved - len(expected), [shown[place] for place in sorted(found ^ expected)[:1]]))
    assert not wrong, f"{len(wrong)} of {SEARCHES} searches are wrong"
