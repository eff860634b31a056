"""Measures the time and the peak memory of `pykbroker load` and of a project's start, with a small and a large dump.

The memory must not grow with the dump, whatever the order of its records. A dump with few keys, each of which repeats
often, must take no more CPU time than one with many.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from pykbroker.workbench.serde.partitioners import MURMUR2
from tools.bench.loads import new_topic
from tools.bench.processes import ROOT, Pykbroker
from tools.bench.usage import children_cpu_seconds, peak_memory_of

NAME = "dumps"
Figures = dict[str, float]
_MEGABYTES = (20, 200)
_PARTITIONS = 6
_LINE_BYTES = 400
_STRIDE = 1_000_003  # a prime, so that its multiples reach each record once
_GROWTH = "memory with 200 MB / with 20 MB"
TARGETS = {f"{front}: {_GROWTH}": "≤ 1.2" for front in ("load", "project")}
_FEW_KEYS = 50
_KEYED_RECORDS = 100_000
_KEYS_COST = f"load: CPU with {_FEW_KEYS} keys / with unique keys"
TARGETS[_KEYS_COST] = "≤ 1.05 times"


def measure() -> Figures:
    figures = {}
    for megabytes in _MEGABYTES:
        with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as name:
            dump = Path(name) / "orders.json"
            _write_dump(dump, megabytes * 10**6 // _LINE_BYTES)
            for front, run in (("load", _load), ("project", _start)):
                seconds, memory = run(dump, dump.with_name(front))
                figures[f"{front}: {megabytes} MB, s"] = seconds
                figures[f"{front}: {megabytes} MB, peak memory, MB"] = memory
    for front in ("load", "project"):
        small, large = (figures[f"{front}: {megabytes} MB, peak memory, MB"] for megabytes in _MEGABYTES)
        figures[f"{front}: {_GROWTH}"] = large / small
    return figures | measure_keys()


def measure_keys() -> Figures:
    """Loads into an existing topic with another name, because only then does `load` compare keys and partitions."""
    seconds = []
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as name:
        dump = Path(name) / "orders.json"
        broker = Pykbroker(Path(name))
        try:
            for keys in (_FEW_KEYS, _KEYED_RECORDS):
                _write_keyed_dump(dump, keys)
                topic = new_topic(broker.address, _PARTITIONS)
                command = [
                    sys.executable,
                    "-m",
                    "pykbroker",
                    "load",
                    str(dump),
                    topic,
                    "--bootstrap-server",
                    broker.bootstrap,
                ]
                before = children_cpu_seconds()
                subprocess.run(command, cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
                seconds.append(children_cpu_seconds() - before)
        finally:
            broker.stop()
    return {f"load: {_FEW_KEYS} keys, CPU s": seconds[0], _KEYS_COST: seconds[0] / seconds[1]}


def _write_keyed_dump(path: Path, keys: int) -> None:
    """Writes small records in the format of kcat -J, in the partitions that Java's producer would choose."""
    now = int(time.time() * 1000)
    with path.open("w") as file:
        for offset in range(_KEYED_RECORDS):
            key = f"customer-{offset % keys:027}"
            fields = {"topic": "orders", "partition": MURMUR2.partition(key.encode(), _PARTITIONS), "offset": offset}
            fields |= {"tstype": "create", "ts": now, "broker": 1, "key": key, "payload": "paid"}
            file.write(json.dumps(fields) + "\n")


def _write_dump(path: Path, count: int) -> None:
    """Writes shuffled records in the format of kcat -J."""
    start = int(time.time() * 1000) - count
    with path.open("w") as file:
        for index in range(count):
            number = index * _STRIDE % count
            offset, partition = divmod(number, _PARTITIONS)
            fields = {"topic": "orders", "partition": partition, "offset": offset, "tstype": "create"}
            fields |= {"ts": start + number, "broker": 1, "headers": ["source", "web"], "key": f"customer-{number}"}
            room = _LINE_BYTES - len(json.dumps(fields | {"payload": ""})) - 1
            file.write(json.dumps(fields | {"payload": os.urandom(room).hex()[:room]}) + "\n")


def _load(dump: Path, folder: Path) -> tuple[float, float]:
    """Returns the seconds and the peak memory of the command."""
    broker = Pykbroker(folder)
    try:
        command = [sys.executable, "-m", "pykbroker", "load", str(dump), "--bootstrap-server", broker.bootstrap]
        started = time.perf_counter()
        peak = peak_memory_of(command)
        return time.perf_counter() - started, peak
    finally:
        broker.stop()


def _start(dump: Path, folder: Path) -> tuple[float, float]:
    """Returns the seconds until the broker is ready, and its peak memory."""
    project = dump.with_name("pykbroker.toml")
    project.write_text(f'[topics.orders]\nrecords = "{dump.name}"\n')
    broker = Pykbroker(folder, "--project", str(project))
    try:
        return broker.ready_seconds, broker.peak_memory_mb()
    finally:
        broker.stop()
