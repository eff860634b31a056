"""Compares a count by status in `pykbroker sql` with the same count in short scripts, in jq, and in DuckDB on a dump.

A figure is the CPU time of the client processes, with their start. Needs Linux, kcat and jq.
"""

import json
import shlex
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from pykbroker.workbench.schemas.protobuf import descriptor_writer
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from tools.bench import codecs, loads, report
from tools.bench.commands import scripts
from tools.bench.commands.stage import Server
from tools.bench.processes import ROOT, compile_pykbroker
from tools.bench.usage import children_cpu_seconds, peak_memory_of

NAME = "sql"
RECORDS = 1_000_000
_OURS, _THEIRS = "pykbroker", "peer"
_STATUSES = ["OPEN", "PAID", "SHIPPED"]
_PROTO = """syntax = "proto3";
import "google/protobuf/timestamp.proto";
message Order {
  enum Status { OPEN = 0; PAID = 1; SHIPPED = 2; }
  message Address { string city = 1; string zip = 2; }
  int64 id = 1; string customer = 2; double total = 3; bool gift = 4; Status status = 5;
  google.protobuf.Timestamp created = 6; Address address = 7; repeated string products = 8;
}
"""
_AVRO = codecs.record(
    "Order",
    id="long",
    customer="string",
    total="double",
    gift="boolean",
    status={"type": "enum", "name": "Status", "symbols": _STATUSES},
    created=codecs.TIMESTAMP,
    address=codecs.record("Address", city="string", zip="string"),
    products={"type": "array", "items": "string"},
)
_SCHEMAS = {"avro": ("avro.avsc", json.dumps(_AVRO)), "protobuf": ("protobuf.proto", _PROTO)}


class Peer(NamedTuple):
    """A shell command that prints the counts as `uniq -c` does. `target` limits our ratio to it."""

    title: str
    command: str
    target: str


class Topic(NamedTuple):
    """A topic with one `share`th of the records."""

    form: str
    share: int
    peers: Sequence[Peer] = ()

    @property
    def name(self) -> str:
        return f"{self.form}_{self.share}"


_KCAT = "kcat -C -e -q -b {bootstrap} -t {topic}"
_SCRIPT = "{scripts} count_{form} {bootstrap} {topic} {count}"
_DUCKDB = _KCAT + " > dump && {scripts} count_file - - dump"
_JQ = _KCAT + " | jq -r .status | sort | uniq -c"
_LARGE = Topic("json", 1, [Peer("JSON, script", _SCRIPT, "≤ 1.0"), Peer("JSON, kcat | jq", _JQ, "≤ 0.5")])
_TENTH = Topic("json", 10)
_TIMED = (
    _LARGE,
    Topic("avro", 5, [Peer("Avro, script", _SCRIPT + " avro.avsc", "≤ 2.0")]),
    Topic("protobuf", 5, [Peer("Protobuf, script", _SCRIPT + " Order", "≤ 3.0")]),
    Topic("json", 200, [Peer("JSON, kcat and DuckDB", _DUCKDB, "≤ 1.5")]),
)


def table(rounds: int, records: int = RECORDS) -> str:
    """Runs the suite and returns its table. The peer of the row with the memory is our query of a tenth."""
    compile_pykbroker()
    results: dict[str, dict[str, list[float]]] = {_OURS: defaultdict(list), _THEIRS: defaultdict(list)}
    targets = {}
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
        broker = Server(Path(folder), ROOT)
        try:
            queries = _Queries(broker, Path(folder), records)
            for _ in range(rounds):
                for figure, target, ours, theirs in queries.compare():
                    targets[figure] = target
                    results[_OURS][figure].append(ours)
                    results[_THEIRS][figure].append(theirs)
        finally:
            broker.stop()
    return report.table(results, targets)


class _Queries:
    """Fills the topics, and counts their records in each way. Raises RuntimeError if a result is wrong."""

    def __init__(self, broker: Server, folder: Path, records: int) -> None:
        self._broker, self._folder, self._records = broker, folder, records
        (folder / "shop.descriptor").write_bytes(descriptor_writer.write(ProtobufSchema.parse(_PROTO, {}).file))
        for name, text in _SCHEMAS.values():
            (folder / name).write_text(text, encoding="utf-8")
            broker.register(folder / name)
        self._expected = {topic.name: self._fill(topic) for topic in (*_TIMED, _TENTH)}

    def _fill(self, topic: Topic) -> Counter[str]:
        counts = Counter[str]()
        with (path := self._folder / "orders.jsonl").open("w", encoding="utf-8") as file:
            for order in _orders(self._records // topic.share):
                counts[order["status"]] += 1
                file.write(json.dumps(order, separators=(",", ":")) + "\n")
        loads.create_empty_topic(self._broker.address, topic.name, scripts.PARTITIONS)
        schema = ["--schema", topic.form] if topic.form in _SCHEMAS else []
        subprocess.run(self._command("produce", topic.name, str(path), "--key", "id", *schema), cwd=ROOT, check=True)
        return counts

    def compare(self) -> Iterator[tuple[str, str, float, float]]:
        """Yields the title of each row, its target, our figure, and the peer's."""
        for topic in _TIMED:
            count = self._records // topic.share
            output, ours = _measured(self._query(topic), ROOT)
            self._check(_OURS, topic, {row["status"]: row["orders"] for row in map(json.loads, output.splitlines())})
            names = {"scripts": shlex.join([sys.executable, scripts.__file__]), "bootstrap": self._broker.bootstrap}
            for peer in topic.peers:
                line = peer.command.format(**names, topic=topic.name, form=topic.form, count=count)
                output, theirs = _measured(["sh", "-c", line], self._folder)
                rows = map(str.split, output.splitlines())
                self._check(peer.title, topic, {status: int(orders) for orders, status in rows})
                yield f"{count:,} {peer.title}, CPU s", peer.target, ours, theirs
        large, tenth = (peak_memory_of(self._query(topic)) for topic in (_LARGE, _TENTH))
        yield f"{self._records:,} JSON, a tenth of them, peak MB", "≤ 2.0", large, tenth

    def _check(self, who: str, topic: Topic, counts: dict[str, int]) -> None:
        if counts != (expected := self._expected[topic.name]):
            raise RuntimeError(f"{who} has counted {counts} in {topic.name}, instead of {dict(expected)}")

    def _query(self, topic: Topic) -> list[str]:
        return self._command("sql", "--json", f"select status, count(*) as orders from {topic.name} group by all")

    def _command(self, *arguments: str) -> list[str]:
        return [sys.executable, "-m", "pykbroker", *arguments, "--bootstrap-server", self._broker.bootstrap]


def _measured(command: list[str], folder: Path) -> tuple[str, float]:
    """Returns the output and the CPU seconds of a command."""
    before = children_cpu_seconds()
    output = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout
    return output, children_cpu_seconds() - before


def _orders(count: int) -> Iterator[dict[str, Any]]:
    """Yields values that take about 200 bytes as JSON."""
    random = Random(1)
    for number in range(count):
        customer = random.randrange(10_000)
        yield {
            "id": number,
            "customer": f"customer-{customer}",
            "total": random.randrange(100_000) / 100,
            "gift": random.random() < 0.1,
            "status": random.choice(_STATUSES),
            "created": codecs.customer(number)["created"].isoformat(),
            "address": {"city": random.choice(["Berlin", "Paris", "Oslo"]), "zip": f"{customer * 7:05}"},
            "products": [f"SKU-{random.randrange(20_000):05}" for _ in range(random.randint(1, 4))],
        }
