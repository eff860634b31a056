"""Generated loads. Each is rejected and changes nothing, or each record is there once and in order, and each key has
the bytes and the partition that its producer will use next."""

import json
import logging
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

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]

NOW = int(time.time() * 1000)
CASES = 60
COUNTS = 1, 2, 3, 6, 6, 12
DOUBTS = "To choose, set `partitioner`", "producers may send the same keys to others"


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


def write_dump(path, topic, records):
    def text(data):
        return None if data is None else {"base64": b64encode(data).decode()}

    lines = (
        {"topic": topic, "partition": own.partition, "offset": offset, "timestamp": own.timestamp}
        | {"key": text(own.key), "value": text(own.value), "headers": [[name, text(to)] for name, to in own.headers]}
        for offset, own in enumerate(records)
    )
    path.write_text("".join(json.dumps(line) + "\n" for line in lines), "utf-8")
    return path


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


def draw(rng, topic):
    writer, before = rng.choice(list(HASHES)), rng.choice(COUNTS)
    after = rng.choice([None, before, before, rng.choice(COUNTS), rng.choice(COUNTS)])
    present, is_declared = rng.choice([0, 1, 2, 40]) if after else 0, bool(after) and rng.random() < 0.2
    is_dump = rng.random() < 0.4
    return Case(
        topic,
        writer,
        rng.choice([writer, rng.choice(list(HASHES))]) if present or is_declared else writer,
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
    )


class Trial:
    def __init__(self, kafka, case, rng, path):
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
            write_dump(path, self.source, self.records)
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
        return NewRecord(f"{name} {position}".encode(), key, [], HASHES[hash_name](key) % count, NOW)

    def load(self, caplog):
        case = self.case
        wrong = next(name for name in HASHES if name != case.producer)
        hashes = {"right hash": case.producer, "wrong hash": wrong}
        state = state_of(self.kafka, case.topic)
        caplog.clear()
        try:
            self.kafka.load(self.path, case.topic, by_key=case.option == "by_key", partitioner=hashes.get(case.option))
        except ValueError as error:
            rejection = str(error)
        else:
            rejection = None
        if rejection:
            assert state_of(self.kafka, case.topic) == state, "a rejection has changed something"
            is_due = case.option == "wrong hash" or (case.option is None and case.writer != case.producer)
            assert is_due or self._is_misleading(case.after), f"a needless rejection: {rejection}"
            assert ("`partitioner=" if case.option else "`by_key=True`") in rejection
            self.case = case._replace(option="right hash" if case.option else "by_key")
            self.load(caplog)
        else:
            self._verify(has_warned=any(warning in caplog.text for warning in DOUBTS))

    def _file_hashes(self, max_count=99):
        if not self.case.is_dump:
            return fitting(self.records, self.case.before)
        return set().union(*(fitting(self.records, count) for count in range(1, max_count + 1)))

    def _is_misleading(self, count):
        """Returns whether the few keys of a dump fit a wrong partition count by chance. No load can notice that."""
        return self.case.is_dump and count not in (None, self.case.before) and bool(fitting(self.records, count))

    def _verify(self, *, has_warned):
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
            fewest = next(each for each in range(1, 100) if fitting(self.records, each) & allowed)
            assert count == (fewest if case.is_dump else case.before), "a wrong partition count"
        if case.producer not in fitting(stored, count):
            assert self._is_excused(count, has_warned), "a key is not in its producer's partition"

    def _is_excused(self, count, has_warned):
        """Returns whether nothing shows the producer's hash. The load must then say so, unless it was misled."""
        case = self.case
        of_target, of_file = fitting(self.present, count), self._file_hashes()
        if case.is_declared or case.option == "right hash" or of_target == {case.producer}:
            return False
        if case.option is None and self._is_misleading(count):
            return True
        # Some large count explains a few keys by chance, so a load need not trust it.
        if of_target & of_file == {case.producer} and case.producer in self._file_hashes(max(COUNTS)):
            return False
        # A hash that explains the target's keys and the file's numbers may be another than the producer's.
        is_confirmed = case.option is None and case.is_dump and bool(of_target & fitting(self.records, count))
        return has_warned or is_confirmed or (case.producer not in of_file and bool(of_target & of_file))


def failures_of_loads(seed, folder, caplog):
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
    with captured_notices(), KafkaBroker(project=project) as kafka, caplog.at_level(logging.WARNING):
        for case in cases:
            try:
                Trial(kafka, case, rng, folder / "file").load(caplog)
            except AssertionError as error:
                yield f"{str(error).splitlines()[0]}: {case}"


@pytest.mark.parametrize("seed", seeds(3))
def test_each_key_has_the_bytes_and_the_partition_of_its_producer(seed, tmp_path, caplog):
    failures = list(failures_of_loads(seed, tmp_path, caplog))
    assert not failures, "\n".join(failures)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(30))
def test_many_more_loads(seed, tmp_path, caplog):
    failures = list(failures_of_loads(f"more {seed}", tmp_path, caplog))
    assert not failures, "\n".join(failures)
