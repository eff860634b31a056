"""Benchmarks the test kit: a broker's start and close, resource leaks over many brokers, and the pytest fixture."""

import gc
import os
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from statistics import median

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.testing import KafkaBroker
from tools.bench.wire import Wire, batch_of, create_topic_frame, produce_error, produce_frame

NAME = "kit"
Figures = dict[str, float]
WARM_UP = 20  # brokers started before measuring, to import modules and fill caches
FIRST, CLOSE = "kit: start to the first record, ms", "kit: close with a client connected, ms"
CPU = "kit: CPU time of both, ms"
MEMORY, THREADS = "1,000 kits: memory blocks left by each", "1,000 kits: threads left"
DESCRIPTORS, FOLDERS = "1,000 kits: descriptors left", "1,000 kits: data directories left"
PYTEST = "500 tests: cost of a broker each, s"
TARGETS = {
    FIRST: "≤ 10 ms",
    CLOSE: "≤ 3 ms",
    MEMORY: "≤ 1 block",
    THREADS: "≤ 0 left",
    DESCRIPTORS: "≤ 0 left",
    FOLDERS: "≤ 0 left",
    PYTEST: "≤ 7 s",
}


async def _data_directory(kit: LocalCluster) -> str:
    return kit.nodes.any().broker.logs.directories[0].path


def one_life() -> Figures:
    """Times one broker: starts it, produces a record to a new topic, and closes it with the client still connected."""
    create, produce = create_topic_frame("orders", 1), produce_frame("orders", 0, batch_of(1, 10), acks=-1)
    cpu, started = time.process_time(), time.perf_counter()
    with KafkaBroker() as kafka:
        host, port = kafka.bootstrap_servers.split(":")
        with Wire((host, int(port))) as wire:
            wire.ask(create)
            if error := produce_error(wire.ask(produce)):
                raise RuntimeError(f"the first record was rejected with error {error}")
            acknowledged = time.perf_counter()
            folder = kafka._call(_data_directory)
            closing = time.perf_counter()
            kafka.close()
            return {
                FIRST: (acknowledged - started) * 1000,
                CLOSE: (time.perf_counter() - closing) * 1000,
                CPU: (time.process_time() - cpu) * 1000,
                FOLDERS: os.path.exists(os.path.dirname(folder)),
            }


def _lives(count: int) -> Figures:
    lives = [one_life() for _ in range(count)]
    medians = {name: median(life[name] for life in lives) for name in (FIRST, CLOSE, CPU)}
    return {**medians, FOLDERS: sum(life[FOLDERS] for life in lives)}


def _held() -> Figures:
    """Counts threads, descriptors and memory blocks. Descriptors are counted before garbage collection closes any."""
    held = {THREADS: threading.active_count(), DESCRIPTORS: len(os.listdir("/dev/fd"))}
    gc.collect()
    return {**held, MEMORY: sys.getallocatedblocks()}


def in_a_row(count: int = 1000) -> Figures:
    _lives(WARM_UP)
    before = _held()
    figures = _lives(count)
    left = {name: max(0, value - before[name]) for name, value in _held().items()}
    return {**figures, **left, MEMORY: left[MEMORY] / count}


def under_pytest(count: int = 500) -> Figures:
    return {PYTEST: _pytest_seconds(count, "number, kafka") - _pytest_seconds(count, "number")}


def _pytest_seconds(count: int, parameters: str) -> float:
    with tempfile.TemporaryDirectory() as folder:
        text = f"import pytest\n@pytest.mark.parametrize('number', range({count}))\ndef test({parameters}): pass\n"
        Path(folder, "test_many.py").write_text(text, encoding="utf-8")
        command = [sys.executable, "-m", "pytest", "-q", "-p", "pykbroker.testing.plugin", "--rootdir", folder, folder]
        started = time.perf_counter()
        subprocess.run(
            command, env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}, check=True, stdout=subprocess.DEVNULL
        )
        return time.perf_counter() - started
