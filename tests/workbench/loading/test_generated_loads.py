"""Generated loads. Each is rejected and changes nothing, or each record is there once and in order, with its meaning.

A key is where it was, or where an evident or named hash puts it. The advice of a rejection must work.
"""

import json
import random
import time
import zlib
from base64 import b64encode
from typing import NamedTuple
from urllib.request import urlopen

import pytest
from aiokafka.partitioner import murmur2

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records.write import fill
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import SavedSchema
from tests.support.kit_notices import captured_notices
from tests.support.seeds import seeds
from tests.workbench.loading.front_ends import run

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]

NOW = int(time.time() * 1000)
CASES = 60
COUNTS = 1, 2, 3, 6, 6, 12
BY_HAND = "by hand"  # the writer has chosen each key's partition


def sarama(key):
    value = 2166136261
    for byte in key:
        value = (value ^ byte) * 16777619 % 2**32
    return abs(int.from_bytes(value.to_bytes(4), signed=True))


HASHES = {"java": lambda key: murmur2(key) % 2**31, "librdkafka": zlib.crc32, "sarama": sarama}


def fitting(records, count):
    return {name for name, own in HASHES.items() if all(own(each.key) % count == each.partition for each in records)}


def avro(schema_id, text):
    return b"\0" + schema_id.to_bytes(4) + bytes([2 * len(text)]) + text.encode()


def record_schema(name, field):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": field, "type": "string"}]})


def write_saved(path, topic, count, records, schemas=()):
    lines = [saved_topic.head_line(topic, count, {}, schemas), *map(saved_topic.record_line, records)]
    path.write_text("".join([*lines, saved_topic.END_LINE]), "utf-8")
    return path


def write_dump(path, topic, records, origin=None):
    def text(data):
        return None if data is None else {"base64": b64encode(data).decode()}

    lines = (
        {"topic": topic, "partition": own.partition, "offset": offset, "timestamp": own.timestamp}
        | {"key": text(own.key), "value": text(own.value), "headers": [[name, text(to)] for name, to in own.headers]}
        for offset, own in enumerate(records)
    )
    path.write_text("".join(json.dumps(line | (origin or {})) + "\n" for line in lines), "utf-8")
    return path


def consumed(kafka, topic):
    return list(map(json.loads, run(kafka, "consume", topic, "-e", "--json").splitlines()))


def state_of(kafka, topic):
    with urlopen(f"{kafka.schema_registry_url}/schemas?deleted=true") as response:
        return response.read(), topic in kafka.topics() and kafka.describe_topic(topic)


class Case(NamedTuple):
    """`writer` is the hash that has filled the source, and `producer` is that of the target's producer."""

    topic: str
    writer: str
    producer: str
    keys: int
    kind: str
    is_dump: bool
    before: int
    after: int | None
    present: int
    is_shared: bool  # the file has the target's keys too
    is_declared: bool
    registry: str
    option: str | None
    names_cluster: bool  # a dump says that it comes from this cluster


def draw(rng, topic):
    writer, before, other = rng.choice([*HASHES, BY_HAND]), rng.choice(COUNTS), rng.choice(list(HASHES))
    after = rng.choice([None, before, before, rng.choice(COUNTS), rng.choice(COUNTS)])
    present, is_declared = rng.choice([0, 1, 2, 40]) if after else 0, bool(after) and rng.random() < 0.2
    is_dump = rng.random() < 0.4
    return Case(
        topic,
        writer,
        other if writer == BY_HAND or ((present or is_declared) and rng.random() < 0.5) else writer,
        rng.choice([1, 2, 4, 40, 40]),
        rng.choice(["text", "long"] if is_dump else ["text", "long", "avro", "avro"]),
        is_dump,
        before,
        after,
        present,
        rng.random() < 0.5,
        is_declared,
        rng.choice(["free", "taken", "own subject", "other subject", "other subject and taken"]),
        rng.choice([None, None, None, "by_key", "right hash", "wrong hash" if present > 2 else None]),
        rng.random() < 0.5,
    )


class Trial:
    def __init__(self, kafka, case, rng, path, origin):
        self.kafka, self.case, self.path = kafka, case, path
        self.schema = record_schema(f"Key{case.topic}", "id")
        self.names = rng.sample(range(10**8), case.keys + case.present)
        self.source = rng.choice([case.topic, f"{case.topic}-source"])
        saved_id = self._prepare_registry()
        numbers = self.names[: case.keys] * 2
        rng.shuffle(numbers)
        records = [self._record(name, saved_id, case.writer, case.before, at) for at, name in enumerate(numbers)]
        self.records = sorted(records, key=lambda own: own.partition)
        if case.is_dump:
            write_dump(path, self.source, self.records, origin if case.names_cluster else None)
        else:
            schema = SavedSchema(f"{self.source}-key", 1, saved_id, None, "AVRO", self.schema, used_by=("key",))
            write_saved(path, self.source, case.before, self.records, [schema] if case.kind == "avro" else [])
        if case.after and not case.is_declared:
            kafka.create_topic(case.topic, case.after)
        present = (self.names if case.is_shared else self.names[case.keys :])[: case.present]
        own_id = self._producers_id() if present else 0
        self.present = [self._record(name, own_id, case.producer, case.after, "old") for name in present]
        if present:
            kafka._call(fill, case.topic, self.present)

    def _prepare_registry(self):
        """Returns the id that the key's schema has in the file."""
        case, register = self.case, self.kafka.register_schema
        if case.kind != "avro":
            return 0
        other = register(f"other{case.topic}-value", record_schema(f"Other{case.topic}", "name"))
        if "subject" in case.registry:
            register(f"{case.topic}-key" if case.registry == "own subject" else f"other{case.topic}-key", self.schema)
        return other if "taken" in case.registry else other + 5

    def _producers_id(self):
        """Registers the schema as a serializer does."""
        return self.kafka.register_schema(f"{self.case.topic}-key", self.schema) if self.case.kind == "avro" else 0

    def _key(self, name, schema_id):
        return {"text": b"key-%d" % name, "long": name.to_bytes(8), "avro": avro(schema_id, str(name))}[self.case.kind]

    def _record(self, name, schema_id, hash_name, count, position):
        key = self._key(name, schema_id)
        number = name if hash_name == BY_HAND else HASHES[hash_name](key)
        return NewRecord(f"{name} {position}".encode(), key, [], number % count, NOW)

    def load(self, attempts=2):
        case = self.case
        wrong = next(name for name in HASHES if name != case.producer)
        hashes = {"right hash": case.producer, "wrong hash": wrong}
        state = state_of(self.kafka, case.topic)
        try:
            self.kafka.load(self.path, case.topic, by_key=case.option == "by_key", partitioner=hashes.get(case.option))
        except ValueError as error:
            rejection = str(error)
        else:
            return self._verify()
        assert state_of(self.kafka, case.topic) == state, "a rejection has changed something"
        assert attempts > 1, f"the advice does not work: {rejection}"
        assert self._may_be_rejected(), f"a needless rejection: {rejection}"
        assert "`partitioner" in rejection or "`by_key=True`" in rejection
        self.case = case._replace(option="right hash" if "`partitioner" in rejection else "by_key")
        return self.load(attempts - 1)

    @property
    def _needed(self):
        """Returns the partition count that the file shows."""
        return 1 + self.records[-1].partition if self.case.is_dump else self.case.before

    def _may_be_rejected(self):
        case = self.case
        is_own = case.is_dump and case.names_cluster and self.source == case.topic
        if case.option == "right hash" or (case.option == "by_key" and (case.is_declared or case.present > 2)):
            return False
        is_restored = case.after is None or (case.after == case.before and (is_own or not case.is_dump))
        if is_restored and not (case.option or case.present or case.is_declared or case.kind == "avro"):
            return False
        if case.option == "wrong hash" or case.writer != case.producer:
            return True
        if case.option is None and case.is_dump:
            return case.after != case.before
        return case.keys < 40 or (self._needed == 1 and case.present > 0)  # too little evidence for a hash

    def _verify(self):
        case, own_id = self.case, self._producers_id()
        count, stored = self.kafka.describe_topic(case.topic).partitions, self.kafka.records(case.topic)
        expected = [*self.present, *self.records]
        assert sorted(own.value for own in stored) == sorted(own.value for own in expected), "lost or doubled"
        for name in self.names:
            start = b"%d " % name
            records = sorted((own for own in stored if own.value.startswith(start)), key=lambda own: own.offset)
            assert {own.key for own in records} <= {self._key(name, own_id)}, "a key has other bytes"
            assert len({own.partition for own in records}) <= 1, "a key is split"
            assert [own.value for own in records] == [own.value for own in expected if own.value.startswith(start)]
        if case.after is None:
            allowed = {case.producer} if case.option == "right hash" else HASHES.keys()
            if not case.is_dump or case.writer != BY_HAND:
                fewest = next((each for each in range(1, 100) if fitting(self.records, each) & allowed), None)
                assert count == (fewest if case.is_dump else case.before), "a wrong partition count"
        places = {own.value: (own.key, own.partition) for own in stored}
        is_kept = all(places[own.value] == (own.key, own.partition) for own in self.records)
        if case.is_dump and case.option is None and count >= self._needed:
            assert is_kept, "a dump has lost its partition numbers"
        elif not (is_kept and case.option is None):
            old = {own.key for own in self.present}
            used = fitting([own for own in stored if own.key not in old], count)
            assert used & self._justified(count), "a key is placed by a hash that is neither evident nor named"

    def _justified(self, count):
        """Returns the hashes that the load may use."""
        case, of_target = self.case, fitting(self.present, count)
        if case.is_declared or case.option == "right hash":
            return {case.producer}
        if count == 1 or self._needed == 1:
            return {"java" if "java" in of_target else case.producer}
        if case.writer != BY_HAND:
            return {case.producer, case.writer} & of_target
        counts = range(1, 1000) if case.is_dump else [case.before]  # keys that were placed by hand can fit by chance
        shown = {case.producer} if self.present else set()
        return shown.union(*(fitting(self.records, each) for each in counts)) & of_target


def failures_of_loads(seed, folder):
    rng = random.Random(seed)
    cases = [draw(rng, f"t{number}") for number in range(CASES)]
    (project := folder / "pykbroker.toml").write_text(
        "".join(
            f'[topics.{case.topic}]\npartitions = {case.after}\npartitioner = "{case.producer}"\n'
            for case in cases
            if case.is_declared
        ),
        "utf-8",
    )
    with captured_notices(), KafkaBroker(project=project) as kafka:
        kafka.produce("first", "v")
        origin = {name: text for name, text in consumed(kafka, "first")[0].items() if name == "cluster_id"}
        for case in cases:
            try:
                Trial(kafka, case, rng, folder / "file", origin).load()
            except AssertionError as error:
                yield f"{str(error).splitlines()[0]}: {case}"


@pytest.mark.parametrize("seed", seeds(3))
def test_each_key_is_where_it_was_or_where_its_hash_puts_it(seed, tmp_path):
    failures = list(failures_of_loads(seed, tmp_path))
    assert not failures, "\n".join(failures)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(30))
def test_many_more_loads(seed, tmp_path):
    failures = list(failures_of_loads(f"more {seed}", tmp_path))
    assert not failures, "\n".join(failures)


def fault_of_meaning(rng, source, other, topic, path):
    """Dumps a record with a schema, and loads it into either cluster. Returns what is wrong, or None."""
    role, text = rng.choice(["key", "value"]), rng.choice(["tea", "green tea"])
    subject, field = f"{topic}-{role}", f"of_{topic}"
    # Both registries give out one id in each trial, so it is the same number.
    number = source.register_schema(subject, record_schema("Row", field))
    is_same, has_subject = rng.random() < 0.5, rng.random() < 0.7
    other.register_schema(subject if has_subject else f"x{subject}", record_schema("Row", field + "x" * (not is_same)))
    record = NewRecord(b"v", b"k", [], 0, NOW)._replace(**{role: avro(number, text)})
    source.create_topic(topic)
    source._call(fill, topic, [record])
    [line], form = consumed(source, topic), rng.choice(["with GUIDs", "without GUIDs", "decoded"])
    if form == "without GUIDs":
        line = {name: own for name, own in line.items() if name not in ("schema_guids", "cluster_id")}
    elif form == "decoded":  # as by rpk
        line = {name: own for name, own in line.items() if name in ("topic", "timestamp", "partition", "offset")}
        line |= {"key": "k", "value": "v", role: json.dumps({field: text})}
    path.write_text(json.dumps(line), "utf-8")
    target, is_held = rng.choice([source, other]), rng.random() < 0.5
    if not is_held:
        source.delete_topic(topic)
    if target is source:
        is_proven = form == "with GUIDs" or (form == "without GUIDs" and is_held)
    else:
        is_proven = not has_subject if form == "decoded" else form == "with GUIDs" and is_same
    case, state = f"{role} {form}, {target is source=}, {is_same=}, {has_subject=}, {is_held=}", state_of(target, topic)
    try:
        target.load(path)
    except ValueError as error:
        if is_proven or state_of(target, topic) != state or "`no_schemas=True`" not in str(error):
            return f"a wrong rejection of a {case}: {error}"
        return None if target.load(path, no_schemas=True) == 1 else f"the advice does not work for a {case}"
    data = json.dumps({field: text}).encode() if form == "decoded" else getattr(record, role)
    return None if is_proven and getattr(target.records(topic)[-1], role) == data else f"consumers may misread a {case}"


@pytest.mark.parametrize("seed", seeds(1))
def test_each_record_keeps_its_meaning(seed, tmp_path):
    rng = random.Random(seed)
    with captured_notices(), KafkaBroker() as source, KafkaBroker() as other:
        faults = [fault_of_meaning(rng, source, other, f"t{number}", tmp_path / "file") for number in range(40)]
    assert not any(faults), "\n".join(filter(None, faults))
