"""Compares the CPU time of the page's trace, download and search in 300 partitions with that in 3. Needs Linux.

A figure is the CPU time of all of pykbroker's processes, while they serve the requests for a whole topic.
A title starts with the number of brokers, and the most records in a batch.
"""

import json
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from functools import partial
from http.client import HTTPConnection
from itertools import product
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from pykbroker.protocol.primitives import write_varint
from pykbroker.workbench.serde.framing import framed
from tools.bench import loads, report
from tools.bench.clusters import with_children
from tools.bench.processes import ROOT, Broker, Pykbroker, compile_pykbroker

NAME = "searches"
RECORDS = 40_000
_PARTITIONS = 300, 3
_BATCH_RECORDS = 1, 1000
_FIELDS = [{"name": "id", "type": "long"}, {"name": "note", "type": "string"}]
_SCHEMA = json.dumps({"type": "record", "name": "Order", "fields": _FIELDS})
_NOTE = "Please leave the parcel at the door, or else with the neighbours on the ground floor, and ring twice"
_FIRST_ID, _WANTED = 100_000, 100_007  # one record has the wanted id
_NEVER_FOUND = "50"  # Avro stores it as the byte "d", which each record has

type _Call = Callable[..., Any]


def table(rounds: int, records: int = RECORDS, root: Path = ROOT) -> str:
    """Runs the suite with the package in `root`, and returns its table."""
    compile_pykbroker()
    results: dict[int, dict[str, list[float]]] = {count: defaultdict(list) for count in _PARTITIONS}
    for brokers, batch in product((1, 3), _BATCH_RECORDS):
        options = ("--brokers", str(brokers)) if brokers > 1 else ()
        with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
            broker = Pykbroker(Path(folder), "--http-port", "0", *options, root=root)
            try:
                assert broker.process.stdout is not None
                address = broker.process.stdout.readline().split()[-1].removeprefix("http://").rstrip("/")
                call = partial(_call, address)
                for count in _PARTITIONS:
                    _fill(broker, call, count, records, batch)
                for count in _PARTITIONS * rounds:
                    for title, seconds in _measured(broker, call, count, records).items():
                        results[count][f"{brokers}, {batch}: {title}, CPU s"].append(seconds)
            finally:
                broker.stop()
    columns = {f"{count} parts": figures for count, figures in results.items()}
    return report.table(columns, dict.fromkeys(results[_PARTITIONS[0]], "≤ 2"))


def _fill(broker: Broker, call: _Call, partitions: int, records: int, batch: int) -> None:
    """Writes the same records as JSON and as Avro. Their timestamps alternate between the partitions."""
    schema_id = call("schemas/register", name="order", content=_SCHEMA)["id"]
    producer = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 500, "batch.num.messages": batch})
    began = int(time.time() * 1000)
    for kind in "json", "avro":
        topic = f"{kind}-{partitions}"
        call("create_topic", name=topic, partitions=partitions)
        for number in range(records):
            order = _FIRST_ID + number
            value = _avro(schema_id, order) if kind == "avro" else json.dumps({"id": order, "note": _NOTE}).encode()
            producer.produce(topic, value, partition=number % partitions, timestamp=began - records + number)
        producer.flush()


def _avro(schema_id: int, order: int) -> bytes:
    data = bytearray()
    write_varint(data, order)
    write_varint(data, len(_NOTE))
    return framed(schema_id, bytes(data) + _NOTE.encode())


def _measured(broker: Broker, call: _Call, partitions: int, records: int) -> dict[str, float]:
    plain, avro, pids = f"json-{partitions}", f"avro-{partitions}", with_children(broker.pid)
    rows: dict[str, tuple[Callable[[], int], int]] = {
        "trace, decoding all": (lambda: len(call("trace", id=_NEVER_FOUND, topics=avro)), 0),
        "trace of a rare id": (lambda: len(call("trace", id=str(_WANTED), topics=plain)), 1),
        "download": (partial(_download, call, plain), records),
        "search, decoding all": (partial(_search, call, avro, where=f"id < {_FIRST_ID + 1}"), 1),
        "search of a JSON field": (partial(_search, call, plain, where=f"id < {_FIRST_ID + 1}"), 1),
        "search of a rare text": (partial(_search, call, plain, text=str(_WANTED)), 1),
    }

    def cpu_seconds() -> float:
        return sum(Broker(pid, "", 0).cpu_seconds() for pid in pids)

    figures = {}
    for title, (run, expected) in rows.items():
        before = cpu_seconds()
        if (count := run()) != expected:
            raise RuntimeError(f"{title} has found {count} records instead of {expected}")
        figures[title] = cpu_seconds() - before
    return figures


def _download(call: _Call, topic: str) -> int:
    count, part = 0, {"left": 1, "low": None, "high": None}
    while part["left"]:
        part = response = call("records/save", topic=topic, low=part["low"], high=part["high"])
        count += response["records"]
    return count


def _search(call: _Call, topic: str, **question: str) -> int:
    count, step = 0, {"left": 1, "low": None}
    while step["left"]:
        step = response = call("records/find", topic=topic, high=step["low"], **question)
        count += len(response["records"])
    return count


def _call(address: str, path: str, **arguments: object) -> Any:
    with closing(HTTPConnection(address, timeout=loads.LOAD_TIMEOUT)) as connection:
        connection.request("POST", f"/api/{path}", json.dumps(arguments), {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status != 200:
            raise RuntimeError(f"{path} has failed: {response.read()!r}")
        return json.load(response)
