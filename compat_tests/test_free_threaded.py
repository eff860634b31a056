"""A default install on free-threaded Python reads and writes every codec. librdkafka checks the results."""

import os
import subprocess
from itertools import pairwise

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from compat_tests import free_threaded
from compat_tests.install.installing import PINNED, TIMEOUT_SECONDS, install
from tests.support import http_broker
from tests.support.waiting import eventually
from tools.environment import ROOT
from tools.testrun.offline import WHEELS

pytestmark = [pytest.mark.own_broker, pytest.mark.program("micromamba"), pytest.mark.timeout(TIMEOUT_SECONDS)]

CODECS = ("gzip", "snappy", "lz4", "zstd")
# A batch of these has several blocks, and some of them cannot be compressed.
VALUES = [b"value %d " % number * 9000 for number in range(3)] + [os.urandom(150_000)]
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}
# Writes lines with the command and prints them again. One process suffices, because each start takes a second.
COMMANDS = """
import sys, sysconfig
from pykbroker.cli.main import main
release, servers, file, *codecs = sys.argv[1:]
assert sys.version.split()[0] == release and sysconfig.get_config_var("Py_GIL_DISABLED"), sys.version
for codec in codecs:
    assert main(["produce", f"lines-{codec}", file, "-z", codec, "-b", servers]) == 0
    assert main(["consume", f"lines-{codec}", "-e", "-b", servers]) == 0
assert not sys._is_gil_enabled()
"""


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    folder = tmp_path_factory.mktemp("free-threaded")
    subprocess.run([free_threaded.python(), "-m", "venv", "--without-pip", folder / "venv"], check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("PYKBROKER_COMPILE", raising=False)
        install(folder, *PINNED, "--no-index", "--find-links", WHEELS, ROOT)
    return folder / "venv" / "bin" / "python"


@pytest.fixture(scope="module")
def options(python):
    """Keeps the checkout off the path, and the GIL off even if a library asks for it."""
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    return {"cwd": python.parent, "env": variables | {"PYTHON_GIL": "0"}}  # another build rejects this value


@pytest.fixture(scope="module")
def broker(python, options):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(http_broker, "COMMAND", [python, *http_broker.COMMAND[1:]])
        settings = ("--set=log.cleaner.backoff.ms=100", "--host=127.0.0.1")
        with http_broker.served(*settings, **options) as served:
            yield served


def produce(broker, topic, codec, values, timestamp=1):
    """Writes one batch. The position of each value is its key."""
    errors = []
    settings = {"compression.type": codec, "linger.ms": 10_000, "retries": 0}
    producer = Producer({"bootstrap.servers": broker.bootstrap, **settings})
    producer.list_topics(topic)
    for key, value in enumerate(values):
        producer.produce(topic, value, str(key), timestamp=timestamp, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None] * len(values)


def consume(broker, topic):
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": topic, "enable.partition.eof": True})
    try:
        consumer.assign([TopicPartition(topic, 0, 0)])
        values = []
        while not (message := consumer.poll()).error():
            values.append(message.value())
        assert message.error().name() == "_PARTITION_EOF"
        return values
    finally:
        consumer.close()


@pytest.mark.full
@pytest.mark.parametrize(("sent", "stored"), list(pairwise([*CODECS, CODECS[0]])))
def test_a_batch_is_recompressed_and_compacted(broker, sent, stored):
    topic = f"{sent}-to-{stored}"
    broker.call("create_topic", name=topic, settings=COMPACTED | {"compression.type": stored})
    produce(broker, topic, sent, VALUES)
    assert consume(broker, topic) == VALUES
    for timestamp in (1000, 2000):  # each starts a segment, and the last segment is not compacted
        produce(broker, topic, sent, [b"new"], timestamp)
    eventually(lambda: len(broker.call("records", topic=topic)) <= len(VALUES) + 1)
    assert consume(broker, topic) == [*VALUES[1:], b"new", b"new"]


def test_the_commands_write_and_read_every_codec(python, options, broker, tmp_path):
    (file := tmp_path / "lines").write_bytes(b"\n".join(VALUES[:3]))
    command = [python, "-c", COMMANDS, free_threaded.RELEASE, broker.bootstrap, file, *CODECS]
    printed = subprocess.check_output(command, **options).splitlines()
    assert [line for line in printed if not line.startswith(b"3 records ")] == VALUES[:3] * len(CODECS)
    for codec in CODECS:
        assert consume(broker, f"lines-{codec}") == VALUES[:3]
