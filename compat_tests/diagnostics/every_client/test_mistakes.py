"""Each common mistake is diagnosed with each client library, and its healthy twin is not.

The cases of one library run at the same time and with one client id. They use real time, because the clients do.
Each cluster has its own process, because threads that share the GIL starve on a busy machine.
"""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import cache

import pytest

from compat_tests.diagnostics.every_client import programs
from compat_tests.diagnostics.every_client.advertised import with_mapped_ports
from compat_tests.diagnostics.every_client.mistakes import MISTAKES
from compat_tests.diagnostics.every_client.running import Process
from compat_tests.diagnostics.every_client.scene import Scene
from pykbroker.testing import KafkaBroker
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker

LIBRARIES = {
    "java": [pytest.mark.java],
    "kafkajs": [pytest.mark.node],
    "sarama": [pytest.mark.go],
    "kafka-go": [pytest.mark.go],
    "franz-go": [pytest.mark.go],
    "confluent-kafka": [],
    "kafka-python": [],
    "aiokafka": [],
}
IN_CI = {("java", 1), ("kafkajs", 1), ("sarama", 1), ("sarama", 3)}
RUNS = [
    pytest.param(library, brokers, marks=marks if (library, brokers) in IN_CI else [*marks, pytest.mark.full])
    for library, marks in LIBRARIES.items()
    for brokers in (1, 3)
]
# The cases that need no diagnosis, by mistake, library and brokers. Their symptoms and twins are still checked.
KNOWN_MISSES = {
    # The Writer searches the list of all topics, and never sends the name.
    ("producer_typo", "kafka-go", 1),
    ("producer_typo", "kafka-go", 3),
    # Auto-commit commits the record although the consumer seeks back to it, which looks like a deliberate replay.
    ("stuck_record", "confluent-kafka", 1),
    ("stuck_record", "confluent-kafka", 3),
    # These bootstrap once and leave, like a client that continues on another broker.
    ("wrong_address", "kafka-python", 3),
    ("wrong_address", "aiokafka", 3),
    # It looks up the coordinator only every 12 to 20 s, like a monitor.
    ("wrong_address", "franz-go", 3),
    # Its producer repeats the lookup on one connection, like a health check, and its consumer does not repeat it.
    ("wrong_address", "kafkajs", 1),
    ("wrong_address", "kafkajs", 3),
}
SETTINGS = {"offsets.topic.num.partitions": 3}  # makes each broker a coordinator
MIN_WATCH_SECONDS = 10  # twice the time for which the rules wait
POLL_SECONDS = 2  # each call of events() runs all rules


@pytest.fixture(scope="module")
def command_of(tmp_path_factory):
    return cache(lambda library: programs.build(library, tmp_path_factory.mktemp(library)))


@pytest.mark.parametrize(("library", "brokers"), RUNS)
def test_mistakes_are_diagnosed_and_their_twins_are_not(library, brokers, command_of, tmp_path):
    command, numbers = command_of(library), itertools.count()
    with ExitStack() as clusters, ExitStack() as processes:

        def start_process():
            process = Process(command, tmp_path / f"clients-{next(numbers)}.txt")
            processes.callback(process.kill)
            return process

        def scenes(is_wrong):
            # The twins have their own brokers, because one diagnosis can hide another with the same client id.
            shared = clusters.enter_context(KafkaBroker(brokers=brokers, settings=SETTINGS, process=True))
            mapped = clusters.enter_context(with_mapped_ports(brokers, SETTINGS, is_open=not is_wrong))
            for mistake in MISTAKES:
                kafka = mapped if mistake.maps_ports else shared
                scene = Scene(
                    library, brokers, mistake.topic, is_wrong, kafka, mistake.maps_ports, process, start_process
                )
                yield mistake, scene

        process = start_process()
        wrong, twins = dict(scenes(is_wrong=True)), dict(scenes(is_wrong=False))
        with ThreadPoolExecutor(2 * len(MISTAKES)) as pool:
            stagings = [pool.submit(mistake.stage, cases[mistake]) for mistake in MISTAKES for cases in (wrong, twins)]
        if failures := [staging.exception() for staging in stagings if staging.exception()]:
            raise ExceptionGroup(f"Some symptoms are missing. The clients' output is in {tmp_path}", failures)

        missed = {mistake.name for mistake in MISTAKES if (mistake.name, library, brokers) in KNOWN_MISSES}
        expected = {mistake.name for mistake in MISTAKES} - missed
        assert watch(wrong, expected) - missed == expected
        for scene in wrong.values():
            scene.check_silence()
        # The twins have now run for as long as the slowest rule has needed on this machine.
        assert [event.text for kafka in {twin.kafka for twin in twins.values()} for event in kafka.events()] == []


def watch(scenes, expected):
    """Returns the result of diagnosed() when it has all expected names, and the rules have had their time."""
    end = time.monotonic() + MIN_WATCH_SECONDS  # no event signals that a rule has stayed silent
    once_in = cache(lambda _period: set(diagnosed(scenes)))
    return eventually(
        lambda: once_in(time.monotonic() // POLL_SECONDS),
        lambda names: expected <= names and time.monotonic() >= end,
        describe=lambda: f"Expected: {sorted(expected)}",
    )


def diagnosed(scenes):
    """Yields the name of the mistake for each diagnosis, or its text if it fits no mistake."""
    for kafka in {scene.kafka for scene in scenes.values()}:
        for event in kafka.events():
            fitting = (
                mistake.name
                for mistake, scene in scenes.items()
                if scene.kafka is kafka and event.rule in mistake.rules and scene.is_subject_of(event)
            )
            yield next(fitting, event.text)
