"""Measures the time from an application's start to its first record: at its first start, and after a restart."""

import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

import psutil

from compat_tests.diagnostics.every_client.programs import build
from compat_tests.ended_members.streams_restarter import streams_restarter
from tools.bench import broker_outage, compose_restart, loads
from tools.bench.processes import PROCESS_TIMEOUT, ROOT, Broker, Kafka
from tools.bench.wire import Wire, batch_of, produce_frame
from tools.image.trial import programs
from tools.oracle.jars import SMALL, brief, jars

NAME: Final = "restart"
CLIENTS: Final = ("confluent-kafka", "KIP-848", "kafka-python", "aiokafka", "java", "streams", "franz-go", "kafkajs")
RUN_SECONDS: Final = 1.0  # how long an application runs after its first record
PAUSE_SECONDS: Final = 1.0  # between a kill and a start by hand
FIRST, KILLED, RELOADED = "first start, s", "kill adds, s", "reload adds, s"
RESTARTED: Final = "restart adds, s"
STREAMS_IN_JVM: Final = "Kafka Streams with a store, restarted in its JVM"
COMPOSE: Final = "docker compose"
TARGETS: Final = {
    **{f"{NAME}: {client} {figure}": "≤ 0.5 s" for client in CLIENTS for figure in (KILLED, RELOADED)},
    f"{NAME}: {STREAMS_IN_JVM} {RESTARTED}": "≤ 1 s",
    f"{NAME}: {broker_outage.NAME} {RESTARTED}": "≤ 1 s",
    f"{NAME}: {COMPOSE} {RESTARTED}": "≤ 1 s",
}
Command = Sequence[str | Path]
Row = Callable[[Broker, Path], dict[str, float]]  # gets a temporary folder, and returns its figures by name


def restart(broker: Broker, only: Sequence[str] = ()) -> dict[str, float]:
    rows: dict[str, Row] = {
        **{client: partial(_killed_client, client) for client in CLIENTS},
        STREAMS_IN_JVM: _streams_in_its_jvm,
        broker_outage.NAME: _ended_during_outage,
        COMPOSE: _in_compose,
    }
    figures: dict[str, float] = {}
    for name in only or rows:
        with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
            measured = rows[name](broker, Path(folder))
        figures |= {f"{NAME}: {name} {figure}": value for figure, value in measured.items()}
    return figures


def _ended_during_outage(broker: Broker, folder: Path) -> dict[str, float]:
    command = _build("confluent-kafka", folder)
    first, restarted = broker_outage.measure(broker, folder, lambda own, topic: _application(own, command, topic))
    return {FIRST: first, RESTARTED: restarted - first}


def _streams_in_its_jvm(broker: Broker, folder: Path) -> dict[str, float]:
    warmup, topic = (loads.new_topic(broker.address, 1) for _ in range(2))
    seconds = []
    with streams_restarter(broker.bootstrap, folder) as application:
        for name in (warmup, topic, topic):
            _produce(broker, name)
            started = time.monotonic()
            application.read_one(name)
            seconds.append(time.monotonic() - started)
            time.sleep(RUN_SECONDS)
            application.close()
    _, first, restarted = seconds
    return {FIRST: first, RESTARTED: restarted - first}


def _in_compose(broker: Broker, folder: Path) -> dict[str, float]:
    """Has figures only for this checkout, and only after `tools/dev.py image --prepare`."""
    if isinstance(broker, Kafka) or Path(psutil.Process(broker.pid).cwd()) != ROOT or not programs.are_there():
        return {}
    first, restarted = compose_restart.first_and_restarted(folder)
    return {FIRST: first, RESTARTED: restarted - first}


def _build(client: str, folder: Path) -> Command:
    if client == "streams":
        path, source = f"{jars()}/*:{folder}", Path(__file__).with_name("StreamsReader.java")
        subprocess.run(
            ["javac", *(f"-J{flag}" for flag in SMALL), "-proc:none", "-cp", path, "-d", folder, source], check=True
        )
        quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
        return ["java", "-Xmx256m", *brief(), quiet, "-cp", path, source.stem, folder / "state"]
    return [*build("confluent-kafka", folder), "consumer"] if client == "KIP-848" else build(client, folder)


def _killed_client(client: str, broker: Broker, folder: Path) -> dict[str, float]:
    command = _build(client, folder)
    with _application(broker, command, loads.new_topic(broker.address, 1)):
        pass  # fills the file cache, and creates the offsets topic
    topic = loads.new_topic(broker.address, 1)
    with _application(broker, command, topic) as (process, first):
        process.kill()
    time.sleep(PAUSE_SECONDS)
    with _application(broker, command, topic) as (process, after_kill):
        figures = {FIRST: first, KILLED: after_kill - first}
        if isinstance(broker, Kafka):  # it would only wait for the same timeout again
            return figures
        process.kill()  # a reloader does not wait for the end of the process
        with _application(broker, command, topic) as (_, after_reload):
            return figures | {RELOADED: after_reload - first}


def _produce(broker: Broker, topic: str) -> None:
    with Wire(broker.address) as wire:
        loads.until_accepted(wire, produce_frame(topic, 0, batch_of(1, 10)))


@contextmanager
def _application(broker: Broker, command: Command, topic: str) -> Iterator[tuple[subprocess.Popen[bytes], float]]:
    """Runs a consumer in the group named `topic`. Yields its process, and the seconds to its first record."""
    _produce(broker, topic)  # Kafka Streams may have committed the earlier records
    started = time.monotonic()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        watchdog = threading.Timer(PROCESS_TIMEOUT, process.kill)
        watchdog.start()
        try:
            process.stdin.write(f"app consume {broker.bootstrap} {topic} {topic} earliest no-commit 0\n".encode())
            if not any(line.startswith(b"app got") for line in process.stdout):
                raise RuntimeError(f"{command[0]} has read no record")
            seconds = time.monotonic() - started
            time.sleep(RUN_SECONDS)
            yield process, seconds
        finally:
            watchdog.cancel()
            process.kill()
