"""Starts each of the compared brokers with one node and one empty topic."""

import ctypes
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import cache, partial
from pathlib import Path

from pykbroker.testing import KafkaBroker
from tools.bench import loads
from tools.bench.processes import SETTINGS, Broker, Kafka, Pykbroker
from tools.bench.whole_tests.programs import Program, running
from tools.oracle import class_archive

PARTITIONS = 3
KIT, NEW_KAFKA, MOCK = "kit", "new Kafka", "mock"
Start = Callable[[str], AbstractContextManager[str]]  # takes the topic's name, and yields the bootstrap servers
_RD_KAFKA_PRODUCER = 0


@contextmanager
def all_brokers() -> Iterator[dict[str, Start]]:
    """Yields the brokers by name. All tests share the "running Kafka", so its start only creates the topic."""
    # With a small heap, tools/oracle tunes the JVM for a fast start. One offsets partition is the fastest too.
    class_archive.make()
    kafka = partial(Kafka, settings={**SETTINGS, "offsets.topic.num.partitions": "1"}, heap="512m")
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
        program = Path(folder, "kfake")
        subprocess.run(["go", "build", "-o", program], cwd=Path(__file__).parent / "kfake", check=True)
        with running(program) as kfake, _process(kafka) as shared:
            yield {
                KIT: _kit,
                "serve": partial(_new_process, partial(Pykbroker, settings={})),
                NEW_KAFKA: partial(_new_process, kafka),
                "running Kafka": partial(_new_topic, shared),
                "kfake": partial(_kfake, kfake),
                MOCK: _mock,
            }


@contextmanager
def _kit(topic: str) -> Iterator[str]:
    with KafkaBroker() as kafka:
        kafka.create_topic(topic, partitions=PARTITIONS)
        yield kafka.bootstrap_servers


@contextmanager
def _process(make: Callable[[Path], Broker]) -> Iterator[Broker]:
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
        broker = make(Path(folder))
        try:
            yield broker
        finally:
            broker.kill()  # the shutdown is not measured, and Kafka's takes seconds


@contextmanager
def _new_process(make: Callable[[Path], Broker], topic: str) -> Iterator[str]:
    with _process(make) as broker, _new_topic(broker, topic) as bootstrap:
        yield bootstrap


@contextmanager
def _new_topic(broker: Broker, topic: str) -> Iterator[str]:
    loads.create_empty_topic(broker.address, topic, PARTITIONS)
    yield broker.bootstrap


@contextmanager
def _kfake(program: Program, topic: str) -> Iterator[str]:
    bootstrap = program(f"{topic} {PARTITIONS}")
    try:
        yield bootstrap
    finally:
        program("stop")


@contextmanager
def _mock(topic: str) -> Iterator[str]:
    """Uses librdkafka's C API, because `test.mock.num.brokers` has a fixed initial rebalance delay of 3 s."""
    library = _librdkafka()
    with ExitStack() as stack:
        settings, no_message = ctypes.c_void_p(library.rd_kafka_conf_new()), (None, ctypes.c_size_t(0))
        library.rd_kafka_conf_set(settings, b"log_level", b"4", *no_message)  # hides "No bootstrap.servers configured"
        if not (owner := ctypes.c_void_p(library.rd_kafka_new(_RD_KAFKA_PRODUCER, settings, *no_message))):
            raise RuntimeError("librdkafka did not create the mock cluster's client")
        stack.callback(library.rd_kafka_destroy, owner)
        if not (cluster := ctypes.c_void_p(library.rd_kafka_mock_cluster_new(owner, 1))):
            raise RuntimeError("the mock cluster did not start")
        stack.callback(library.rd_kafka_mock_cluster_destroy, cluster)
        library.rd_kafka_mock_group_initial_rebalance_delay_ms(cluster, 0)
        if error := library.rd_kafka_mock_topic_create(cluster, topic.encode(), PARTITIONS, 1):
            raise RuntimeError(f"the topic was not created: error {error}")
        yield library.rd_kafka_mock_cluster_bootstraps(cluster).decode()


@cache
def _librdkafka() -> ctypes.CDLL:
    from confluent_kafka import cimpl

    library = ctypes.CDLL(cimpl.__file__)  # also has the symbols of the librdkafka that the module is linked to
    for function in (library.rd_kafka_conf_new, library.rd_kafka_new, library.rd_kafka_mock_cluster_new):
        function.restype = ctypes.c_void_p
    library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
    return library
