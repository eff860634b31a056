"""Compares `pykbroker generate` with short scripts that use `random`, confluent-kafka and fastavro.

A figure counts the CPU time of the client, with its start. Needs Linux.
"""

import json
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from tools.bench import codecs, loads, report
from tools.bench.commands import scripts
from tools.bench.commands.stage import Server
from tools.bench.processes import ROOT, compile_pykbroker
from tools.bench.usage import children_cpu_seconds, peak_memory_of

NAME = "generate"
RECORDS = 200_000
_OURS, _THEIRS, _TOPIC = "pykbroker", "peer", "orders"
_RULES = "number={n} id={uuid} customer=c-{1..1000} status=PAID*9,FAILED amount=1.00..99.99 placed={now}"
_AVRO = codecs.record(
    "Order",
    number="long",
    id="string",
    customer="string",
    status={"type": "enum", "name": "Status", "symbols": ["PAID", "FAILED"]},
    amount="double",
    placed={"type": "long", "logicalType": "timestamp-millis"},
)


def table(rounds: int, records: int = RECORDS) -> str:
    """Runs the suite and returns its table. The peer of a row with the memory is our run of a tenth."""
    compile_pykbroker()
    results: dict[str, dict[str, list[float]]] = {_OURS: defaultdict(list), _THEIRS: defaultdict(list)}
    targets = {}
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
        broker = Server(Path(folder), ROOT)
        try:
            (schema := Path(folder, "order.avsc")).write_text(json.dumps(_AVRO), encoding="utf-8")
            broker.register(schema)
            loads.create_empty_topic(broker.address, _TOPIC, scripts.PARTITIONS)
            for _ in range(rounds):
                for figure, target, ours, theirs in _compare(broker, schema, records):
                    targets[figure] = target
                    results[_OURS][figure].append(ours)
                    results[_THEIRS][figure].append(theirs)
        finally:
            broker.stop()
    return report.table(results, targets)


def _compare(broker: Server, schema: Path, records: int) -> Iterator[tuple[str, str, float, float]]:
    """Yields the title of each row, its target, our figure, and the peer's."""
    command = [sys.executable, "-m", "pykbroker", NAME, _TOPIC, *_RULES.split(), "-b", broker.bootstrap]
    for form, options, arguments in (
        ("JSON", [], []),
        ("Avro", ["--schema", schema.stem], [str(schema), str(broker.schema_ids[schema.stem])]),
    ):
        script = [sys.executable, scripts.__file__, f"generate_{form.lower()}", broker.bootstrap, _TOPIC]
        ours, tenth = ([*command, *options, "-n", str(count)] for count in (records, records // 10))
        theirs = [*script, str(records), *arguments]
        for title, ours_keyed, theirs_keyed in ((form, [], []), (f"{form} with keys", ["--key", "id"], ["id"])):
            rates = _rate(broker, ours + ours_keyed, records), _rate(broker, theirs + theirs_keyed, records)
            yield f"{title}, records per CPU second", "≥ 1.0", *rates
        yield f"{records:,} {form}, a tenth of them, peak MB", "≤ 1.2", peak_memory_of(ours), peak_memory_of(tenth)


def _rate(broker: Server, command: list[str], records: int) -> float:
    """Returns the records per CPU second of a command. Raises RuntimeError if it writes another number of them."""
    stored, before = sum(broker.ends(_TOPIC)), children_cpu_seconds()
    subprocess.run(command, cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
    seconds = children_cpu_seconds() - before
    if (written := sum(broker.ends(_TOPIC)) - stored) != records:
        raise RuntimeError(f"{command} has written {written:,} records instead of {records:,}")
    return records / seconds
