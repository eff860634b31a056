"""Compares the CPU time of a trace with that of `kcat | grep`, for a UUID among a million records in 20 topics.

The command's figure is that of the client alone. The kit's operation runs in the broker, so both of its figures include
the broker. kcat does not decode Avro here. Needs Linux and kcat.
"""

import json
import resource
import subprocess
import sys
import tempfile
import uuid
from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from random import Random

from confluent_kafka import Producer

from pykbroker.protocol.primitives import write_varint
from pykbroker.workbench.serde.framing import framed
from tools.bench import loads, report
from tools.bench.processes import ROOT, Pykbroker, compile_pykbroker

NAME = "trace"
RECORDS = 1_000_000
_TOPICS = [f"shop-{number}" for number in range(20)]
_WANTED = "7f3c2a10-9b4e-4d6a-8c21-5e0f1a2b3c4d"  # one record of each topic has it
_FIELDS = ("orderId", "customer", "status", "city", "total", "note")
_SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": name, "type": "string"} for name in _FIELDS]}
_OURS, _THEIRS = "pykbroker", "kcat | grep"


def table(rounds: int, records: int = RECORDS) -> str:
    """Runs the suite and returns its table."""
    compile_pykbroker()
    results: dict[str, dict[str, list[float]]] = {_OURS: defaultdict(list), _THEIRS: defaultdict(list)}
    for kind in "JSON", "zstd", "Avro":
        with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
            broker = Pykbroker(Path(folder), "--http-port", "0")
            try:
                assert broker.process.stdout is not None
                address = broker.process.stdout.readline().split()[-1].removeprefix("http://").rstrip("/")
                _fill(broker, Path(folder), kind, records)
                for _ in range(rounds):
                    kcat = _measured(broker, partial(_kcat_with_grep, broker))
                    command = _measured(broker, partial(_command, broker))
                    kit = _measured(broker, partial(_operation, address))
                    for front, ours, theirs in ("command", command[0], kcat[0]), ("kit", sum(kit), sum(kcat)):
                        results[_OURS][f"{front}: {kind}, CPU s"].append(ours)
                        results[_THEIRS][f"{front}: {kind}, CPU s"].append(theirs)
            finally:
                broker.stop()
    return report.table(results, dict.fromkeys(results[_OURS], "≤ 1"))


def _fill(broker: Pykbroker, folder: Path, kind: str, records: int) -> None:
    _run(broker, "topics", "create", *_TOPICS, "-p", "3")
    if kind == "Avro":
        (folder / "order.avsc").write_text(json.dumps(_SCHEMA), encoding="utf-8")
        _run(broker, "schemas", "register", str(folder / "order.avsc"), "--subject", "order")
    settings = {"batch.size": 16_384, "linger.ms": 500, "compression.type": "zstd" if kind == "zstd" else "none"}
    producer, random = Producer({"bootstrap.servers": broker.bootstrap, **settings}), Random(1)
    for number in range(records):
        order = _WANTED if number // len(_TOPICS) == 7 else str(uuid.UUID(int=random.getrandbits(128)))
        customer, total = f"customer-{random.randrange(10_000)}", f"{random.randrange(100_000) / 100}"
        fields = order, customer, "paid", "Berlin", total, "Please leave the parcel at the door"
        value = _avro(fields) if kind == "Avro" else json.dumps(dict(zip(_FIELDS, fields, strict=True))).encode()
        producer.produce(_TOPICS[number % len(_TOPICS)], value, customer)
        if number % 50_000 == 0:
            producer.flush()
    producer.flush()


def _avro(fields: tuple[str, ...]) -> bytes:
    data = bytearray()
    for field in fields:
        write_varint(data, len(field))
        data += field.encode()
    return framed(1, bytes(data))


def _measured(broker: Pykbroker, search: Callable[[], int]) -> tuple[float, float]:
    """Returns the CPU seconds of the clients, and of the broker."""

    def clients() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    before = clients(), broker.cpu_seconds()
    if (count := search()) != len(_TOPICS):
        raise RuntimeError(f"a search has found {count} records instead of {len(_TOPICS)}")
    return clients() - before[0], broker.cpu_seconds() - before[1]


def _kcat_with_grep(broker: Pykbroker) -> int:
    each = f"kcat -q -C -e -b {broker.bootstrap} -t $topic"
    script = f"for topic in {' '.join(_TOPICS)}; do {each}; done | LC_ALL=C grep -acF {_WANTED}"
    return int(subprocess.run(["sh", "-c", script], stdout=subprocess.PIPE, check=True).stdout)


def _command(broker: Pykbroker) -> int:
    return _run(broker, "trace", _WANTED).count(b"\n") - 1


def _run(broker: Pykbroker, *arguments: str) -> bytes:
    command = [sys.executable, "-m", "pykbroker", *arguments, "--bootstrap-server", broker.bootstrap]
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout


def _operation(address: str) -> int:
    with closing(HTTPConnection(address, timeout=loads.LOAD_TIMEOUT)) as connection:
        connection.request("POST", "/api/trace", json.dumps({"id": _WANTED}), {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status != 200:
            raise RuntimeError(f"the trace has failed: {response.read()!r}")
        return len(json.load(response))
