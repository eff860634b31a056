"""Healthy programs of three clients: the account has each client's own count, and `why` advises nothing."""

import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import Consumer

from compat_tests.diagnostics.programs import Aiokafka, Confluent, KafkaPython
from tests.support import http_broker
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
ADVICE = re.compile(r"(?i)restart|repair|reset|probably|perhaps|--kafka-timing|`")
PARTITIONS = 2
FETCH_WAIT_SECONDS = 0.5


@pytest.fixture(scope="module", params=[1, pytest.param(3, marks=pytest.mark.full)], ids="{}-brokers".format)
def api(request):
    with http_broker.served(*([f"--brokers={request.param}"] if request.param > 1 else [])) as served:
        yield served


class Program:
    """Runs clients of one library on a topic of its own, which is also the name of the group."""

    def __init__(self, api, library, name):
        self.api, self.library, self.name = api, library, name
        api.call("create_topic", name=name, partitions=PARTITIONS)

    def producer(self, **options):
        return closing(self.library.Producer(self.api.bootstrap, **options))

    def consumer(self, start="earliest"):
        return closing(self.library.Consumer(self.api.bootstrap, self.name, self.name, start))

    def write(self, producer, count, size=1):
        for number in range(count):
            producer.send(self.name, number % PARTITIONS, b"x" * size)
        producer.flush()

    def write_once(self, count, size=1):
        with self.producer() as producer:
            self.write(producer, count, size)

    @staticmethod
    def read(consumer, count):
        taken = []
        eventually(lambda: taken.append(consumer.poll(count - sum(taken))) or sum(taken) == count)

    def clients(self):
        """Returns the clients, the earliest first, after it has checked that `why` has no problem and no advice."""
        report = self.api.get("why", name=self.name)
        printed = [*report["about"], *report.get("notes", ()), *report["recent"]["lines"]]
        assert report["events"] == []
        assert not [line for line in printed if ADVICE.search(line)]
        return sorted(report["recent"]["clients"], key=lambda client: client["arrived_at"])

    def figures(self, kind):
        """Returns the number of records that each client has written, or was sent."""
        field = {"writes": "records", "reads": "sent"}[kind]
        figures = [(each[field], client["times"]) for client in self.clients() for each in client[kind]]
        assert all(figure["least"] == figure["most"] for figure, _ in figures)
        return [figure["least"] for figure, times in figures for _ in range(times)]

    def uses(self):
        return [use for client in self.clients() for use in client["groups"]]


@pytest.fixture(params=[Confluent, KafkaPython, Aiokafka], ids=lambda library: library.__name__)
def program(api, request, unique):
    return Program(api, request.param, unique("healthy"))


def test_steady_traffic(program):
    with program.producer() as producer, program.consumer() as consumer:
        for rounds in range(1, 6):
            program.write(producer, 30)
            program.read(consumer, 30)
            assert (program.figures("writes"), program.figures("reads")) == ([30 * rounds], [30 * rounds])


def test_a_batch_job_and_its_restarts(program):
    for count in (10, 4, 6):
        program.write_once(count)
        with program.consumer() as consumer:
            program.read(consumer, count)
    assert program.figures("writes") == program.figures("reads") == [10, 4, 6]
    assert [(use["standing"], use["uncommitted"]) for use in program.uses()] == [("left", 0)] * 3
    origins = [read["origins"] for client in program.clients() for read in client["reads"]]
    assert origins == [["beginning"], ["committed"], ["committed"]]


def test_scaling(program):
    is_done, taken, held = threading.Event(), [0, 0], [0, 0]

    def serve(number):
        with program.consumer() as consumer:
            while not is_done.is_set():
                taken[number] += consumer.poll(100)
                held[number] = consumer.partitions()

    with ThreadPoolExecutor(2) as threads:
        try:
            members = [threads.submit(serve, 0)]
            eventually(lambda: held == [2, 0])
            program.write_once(10)
            eventually(lambda: taken == [10, 0])
            members.append(threads.submit(serve, 1))
            eventually(lambda: held == [1, 1])
            # A fetch from before the rebalance would still get records, which its client then drops.
            expired_at = program.api.get("clients/recent")["now"] + FETCH_WAIT_SECONDS
            eventually(lambda: all(each["fetched_at"] > expired_at for each in program.clients() if each["reads"]))
            program.write_once(8)
            eventually(lambda: taken == [14, 4])
            assert program.figures("reads") == taken
        finally:
            is_done.set()
    for member in members:
        member.result()


def test_a_slow_backlog(program):
    program.write_once(600, size=10_000)
    with program.consumer() as consumer:
        program.read(consumer, 5)
        ((read,),) = [client["reads"] for client in program.clients() if client["reads"]]
        assert 5 <= read["sent"]["least"] == read["sent"]["most"]
        program.read(consumer, 595)
        assert program.figures("reads") == [600]


def test_a_live_tail(program):
    with program.producer() as producer, program.consumer("latest") as consumer:

        def has_started():
            assert consumer.poll(1) == 0
            return any(len(read["partitions"]) == PARTITIONS for each in program.clients() for read in each["reads"])

        eventually(has_started)
        program.write(producer, 7)
        program.read(consumer, 7)
        assert program.figures("reads") == [7]


def test_transactions(program):
    with program.producer(transactional_id=program.name) as producer:
        for commits in (True, False, True, True):
            producer.begin()
            program.write(producer, 4)
            producer.end(commits)
    with program.consumer() as consumer:
        program.read(consumer, 12)
    assert (program.figures("writes"), program.figures("reads")) == ([16], [12])
    (transactions,) = filter(None, (client["transactions"] for client in program.clients()))
    assert transactions == {"id": program.name, "committed": 3, "aborted": 1, "is_open": False}
    assert [use["uncommitted"] for use in program.uses()] == [0]


def test_records_of_an_open_or_aborted_transaction_are_not_called_empty_or_deleted(api, unique):
    program = Program(api, Confluent, unique("aborted"))
    with program.producer(transactional_id=program.name) as producer:
        producer.begin()
        program.write(producer, 4)
        with program.consumer() as consumer:
            reads = eventually(lambda: consumer.poll(1) or [each for each in program.clients() if each["reads"]])
            assert "from the beginning, and received nothing; an open transaction holds" in reads[0]["text"]
            producer.end(False)
            assert not [each for each in program.clients() if re.search("empty|deleted", each["text"])]


@pytest.mark.full
def test_a_group_is_not_well_while_it_waits_for_one_of_its_topics(api, unique):
    group, first, late = unique("group"), unique("first"), unique("late")
    api.call("produce", topic=first, value="v")
    settings = {"bootstrap.servers": api.bootstrap, "group.id": group, "auto.offset.reset": "earliest"}
    with closing(Consumer({**settings, "client.id": group + "-client"})) as consumer:
        consumer.subscribe([first, late])
        eventually(lambda: (record := consumer.poll(0.1)) and not record.error())
        consumer.commit(asynchronous=False)
        for name in (group, group + "-client"):
            (about,) = api.get("why", name=name)["about"]
            assert ("is well" in about, f"did not find {late} at its last lookup" in about) == (False, True)
