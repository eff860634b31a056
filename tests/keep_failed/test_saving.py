"""A saved kit opens with the records, commits and schemas that it had, whatever has happened to it."""

import json
import random
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from threading import Event
from types import SimpleNamespace
from urllib.request import urlopen

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.admin.local.keeping import Keeper
from tests.keep_failed.saved import named_files, orders_in
from tests.support.group_clients import stopped_group
from tests.support.kit_client import Wire, produce
from tests.support.seeds import seeds

pytestmark = pytest.mark.slow


def keep(kafka, folder):
    return Keeper.for_new_run(folder).keep(lambda operation, path: method(operation)(kafka, path), "test").text


def saved(kafka, folder):
    [file] = named_files(text := keep(kafka, folder)) or [pytest.fail(text)]
    return file


class History:
    """Changes a kit at random, and notes what it must have. The topic `dormant` is never read."""

    def __init__(self, kafka, brokers, draw):
        self.kafka, self.brokers, self.draw = kafka, brokers, draw
        self.records = {"dormant": [(0, 0, b'{"id":"1"}')], "orders": []}
        self.commits, self.schemas = {}, {}

    def write(self):
        topic = self.draw.choice([name for name in self.records if name != "dormant"])
        for _ in range(self.draw.randint(1, 5)):
            value = self.draw.randbytes(self.draw.choice([1, 3000]))
            record = self.kafka.produce(topic, value, partition=self.draw.randrange(2))
            self.records[topic].append((record.partition, record.offset, value))

    def recreate(self):
        if "other" in self.records:
            self.kafka.delete_topic("other")
        self.kafka.create_topic("other", 2, replicas=self.brokers)
        self.records["other"] = []

    def commit(self):
        group, offsets = self.draw.choice("ab"), [self.draw.randrange(9) for _ in range(2)]
        stopped_group(SimpleNamespace(bootstrap=self.kafka.bootstrap_servers), group, *offsets, topic="orders")
        self.commits[group] = dict(enumerate(offsets))

    def register(self):
        subject, size = f"s{len(self.schemas)}", self.draw.randrange(1, 99)
        self.schemas[subject] = self.kafka.register_schema(subject, {"type": "fixed", "name": "F", "size": size})

    def clear(self):
        self.kafka.clear()
        self.records, self.schemas = {name: [] for name in self.records}, {}

    def advance(self):
        self.kafka.clock.advance(hours=self.draw.choice([1, 9]))

    def expire(self):
        self.kafka.clock.advance(days=8)
        self.records, self.commits = {name: [] for name in self.records}, {}

    def restart(self):
        self.end_broker()
        self.kafka.start()

    def end_broker(self):
        self.draw.choice([self.kafka.kill, self.kafka.stop])(self.draw.randint(1, self.brokers))

    def write_without_a_broker(self):
        self.end_broker()
        if self.brokers == 3:
            self.write()

    def inject(self):
        kafka = self.kafka
        self.draw.choice(
            [kafka.full_disk, partial(kafka.slow_disk, 60), partial(kafka.hold, "Fetch"), kafka.kill, kafka.stop]
        )()

    def play(self):
        steps = [self.write, self.commit, self.register] * 2
        steps += [self.recreate, self.clear, self.advance, self.expire, self.restart]
        for step in self.draw.choices(steps, k=self.draw.randrange(10)):
            step()
        self.draw.choice([self.write, self.write_without_a_broker, self.inject])()


@pytest.mark.parametrize("seed", seeds(5))
def test_a_snapshot_has_the_state_of_the_failure(seed, tmp_path):
    draw = random.Random(seed)
    brokers, version = draw.choice([1, 1, 2, 3, 3]), draw.choice([None, None, "3.6", "2.8"])
    (tmp_path / "rows.jsonl").write_text('{"id":"1"}\n')
    (tmp_path / "pykbroker.toml").write_text(
        f'topics.dormant.records = "rows.jsonl"\ntopics.orders = {{ partitions = 2, replication_factor = {brokers} }}'
    )
    with KafkaBroker(brokers=brokers, version=version, project=tmp_path, process=draw.random() < 0.2) as kafka:
        (history := History(kafka, brokers, draw)).play()
        file = saved(kafka, tmp_path)
    with KafkaBroker(snapshot=file) as kafka:
        assert {
            topic: sorted((record.partition, record.offset, record.value) for record in kafka.records(topic))
            for topic in kafka.topics()
        } == {topic: sorted(records) for topic, records in history.records.items()}
        assert {group: offsets for group in "ab" if (offsets := kafka.committed(group, "orders"))} == history.commits
        with urlopen(f"{kafka.schema_registry_url}/schemas") as response:
            assert {each["subject"]: each["id"] for each in json.load(response)} == history.schemas


def test_a_client_may_write_during_the_save_and_faults_stay(tmp_path):
    has_written, is_over = Event(), Event()

    def write(wire):
        while not is_over.is_set():
            wire.ask(produce("orders"))
            has_written.set()

    with KafkaBroker(topics=["orders"], brokers=2) as kafka, Wire(kafka) as wire, ThreadPoolExecutor() as pool:
        kafka.move_leader("orders", 0, 1)
        kafka.fail("OffsetCommit", "NOT_COORDINATOR")
        with ExitStack() as stack:
            stack.callback(is_over.set)
            writing = pool.submit(write, wire)
            assert has_written.wait(60)
            before, file = len(kafka.records("orders")), saved(kafka, tmp_path)
        writing.result()
        assert 0 < before <= len(orders_in(file)) <= len(kafka.records("orders"))
        assert len(kafka.faults()) == 1


def test_a_secured_kit_opens_without_its_options(tmp_path):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    with KafkaBroker(users={"ann": "secret"}, tls=True, settings=settings) as kafka:
        kafka.produce("orders", "tea")
        assert orders_in(saved(kafka, tmp_path)) == [b"tea"]


def test_a_later_run_keeps_the_files_of_an_earlier_one(tmp_path):
    with KafkaBroker() as kafka:
        assert {saved(kafka, tmp_path), saved(kafka, tmp_path)} == {*tmp_path.glob("*.zip")}
    assert len([*tmp_path.glob("*.zip")]) == 2


def test_a_kit_with_its_own_directories(tmp_path):
    with KafkaBroker(settings={"log.dirs": tmp_path / "a"}) as kafka:
        kafka.produce("orders", "tea")
        assert orders_in(saved(kafka, tmp_path)) == [b"tea"]
    with KafkaBroker(settings={"log.dirs": f"{tmp_path}/b,{tmp_path}/c"}) as kafka:
        assert re.match("No snapshot could be saved .* one data directory", keep(kafka, tmp_path))


def test_parallel_tests_of_any_name_get_at_most_20_files(tmp_path):
    keeper = Keeper.for_new_run(tmp_path)
    names = ["../../x", "", "-rf", "CON", "é\0\n*" * 300, "a" * 999, "a" * 999, "A", "a"] * 3
    with ThreadPoolExecutor(9) as pool:
        kept = list(pool.map(partial(keeper.keep, lambda _, path: Path(path).touch(exist_ok=False)), names))
    assert keeper.finish().endswith(", and left out 7 more")
    assert sorted(named_files("\n".join(each.text for each in kept))) == sorted(tmp_path.iterdir())
    assert [bool(re.fullmatch(r"\d\d-[\w-]{,90}\.zip", file.name, re.A)) for file in tmp_path.iterdir()] == [True] * 20
