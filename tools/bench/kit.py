"""Benchmarks the test kit: a broker's start and close, leaks over many brokers, a project file, and the fixture."""

import gc
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import chdir
from pathlib import Path
from statistics import median

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.local.cluster import LocalCluster
from tools.bench.processes import launch
from tools.bench.wire import Wire, batch_of, create_topic_frame, produce_error, produce_frame

NAME, START = "kit", "kit-start"
Figures = dict[str, float]
WARM_UP = 20  # brokers started before measuring, to import modules and fill caches
FIRST, CLOSE = "kit: start to the first record, ms", "kit: close with a client connected, ms"
CPU = "kit: CPU time of both, ms"
MEMORY, THREADS = "1,000 kits: memory blocks left by each", "1,000 kits: threads left"
DESCRIPTORS, FOLDERS = "1,000 kits: descriptors left", "1,000 kits: data directories left"
PYTEST = "500 tests: cost of a broker each, s"
EMPTY, SEARCHED = "empty kit: CPU time of the start, ms", "no project file found: extra CPU time, ms"
PROJECT, RATIO = "20 topics, 10 schemas, 1,000 records: CPU time, ms", "that project / an empty kit"
UNCACHED = "that project after an edit: CPU time, ms"
IN_THREAD, IN_CHILD = "start, one record and close in a thread, ms", "the same with process=True, ms"
CHILD_RATIO = "process=True / a thread"
COLD, WARM = "kit-start: the first, with imports, CPU ms", "kit-start: each later one, CPU ms"
_STARTS = """
import statistics, time
times = []
for _ in range(101):
    started = time.process_time()
    from pykbroker.testing import KafkaBroker
    with KafkaBroker(project=False) as kafka:
        kafka.produce("orders", "tea")
        times.append((time.process_time() - started) * 1000)
print(times[0], statistics.median(times[1:]))
"""
TARGETS = {
    CHILD_RATIO: "≤ 2 times",
    RATIO: "≤ 10 times",
    SEARCHED: "≤ 0.1 ms",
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


def starts(root: Path) -> Figures:
    """Measures the CPU time from a kit's start to its first record, in a new process with the package in `root`."""
    with launch([sys.executable, "-c", _STARTS], root) as process:
        output, _ = process.communicate()
    if process.returncode:
        raise RuntimeError(f"the kits from {root} failed")
    return dict(zip((COLD, WARM), map(float, output.split()), strict=True))


def _life_ms(*, process: bool) -> float:
    started = time.perf_counter()
    with KafkaBroker(process=process) as kafka:
        kafka.produce("orders", "tea")
    return (time.perf_counter() - started) * 1000


def in_a_child(count: int = 200) -> Figures:
    """Compares kits in a reused child process with kits in a thread. They alternate."""
    pairs = [(_life_ms(process=False), _life_ms(process=True)) for _ in range(WARM_UP + count)]
    thread, child = map(median, zip(*pairs[WARM_UP:], strict=True))
    return {IN_THREAD: thread, IN_CHILD: child, CHILD_RATIO: child / thread}


def write_project(folder: Path) -> Path:
    """Writes a project with 20 topics. Ten of them have an Avro schema and 100 records."""
    (folder / "schemas").mkdir()
    lines = ['schemas = "schemas"']
    fields = [{"name": "id", "type": "string"}, {"name": "cents", "type": "long"}]
    rows = "id,cents\n" + "".join(f"c-{row},{row}\n" for row in range(100))
    for number in range(10):
        name, schema = f"orders-{number}", {"type": "record", "name": f"Order{number}", "fields": fields}
        (folder / "schemas" / f"{name}-value.avsc").write_text(json.dumps(schema), encoding="utf-8")
        (folder / f"{name}.csv").write_text(rows, encoding="utf-8")
        lines += [f"[topics.{name}]", f'records = "{name}.csv"', 'key = "id"', f'schema = "{name}-value"']
        lines += [f"[topics.empty-{number}]"]
    (file := folder / "pykbroker.toml").write_text("\n".join(lines), encoding="utf-8")
    return file


def _start_cpu_ms(*, project: Path | bool) -> float:
    started = time.process_time()
    with KafkaBroker(project=project):
        return (time.process_time() - started) * 1000


def from_project(count: int = 100) -> Figures:
    """Compares starts with a project file, with a search that finds none, and without either. They alternate."""
    with tempfile.TemporaryDirectory() as folder:
        for name in (".git", "project", "service/tests"):
            Path(folder, name).mkdir(parents=True)
        file = write_project(Path(folder, "project"))
        with KafkaBroker(project=file) as kafka:
            counts = [len(kafka.records(topic)) for topic in kafka.topics()]
        if (len(counts), sum(counts)) != (20, 1000):
            raise RuntimeError(f"the project's topics have these numbers of records: {counts}")
        times: dict[Path | bool, list[float]] = {False: [], True: [], file: []}
        edited = []
        with chdir(Path(folder, "service/tests")):
            for _ in range(count // 10):
                for project, taken in times.items():
                    taken += [_start_cpu_ms(project=project) for _ in range(10)]
                file.touch()
                edited.append(_start_cpu_ms(project=file))
    empty, searched, full = map(median, times.values())
    return {
        EMPTY: empty,
        SEARCHED: max(0, searched - empty),
        PROJECT: full,
        RATIO: full / empty,
        UNCACHED: median(edited),
    }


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
