"""Measures what schemas cost: `produce --schema` against no schema, and Avro decoding against fastavro."""

import io
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import fastavro

from pykbroker.workbench.schemas.avro.schema import AvroSchema
from tools.bench.processes import ROOT, Pykbroker

NAME = "codecs"
Figures = dict[str, float]
ROWS = 200_000
_VALUES, _REPEATS = 2000, 5  # of the decoding
_START = datetime(2026, 3, 1, tzinfo=UTC)


def record(record_name: str, /, **types: Any) -> dict[str, Any]:
    fields = [{"name": name, "type": each} for name, each in types.items()]
    return {"type": "record", "name": record_name, "fields": fields}


TIMESTAMP = {"type": "long", "logicalType": "timestamp-millis"}
CUSTOMER = record(
    "Customer", id="long", name="string", email=["null", "string"], amount="double", flag="boolean", created=TIMESTAMP
)
ORDER = record(
    "Order",
    id="long",
    status={"type": "enum", "name": "Status", "symbols": ["OPEN", "PAID", "SHIPPED"]},
    customer=CUSTOMER,
    lines={"type": "array", "items": record("Line", product="string", quantity="int", price="double")},
    labels={"type": "map", "values": "string"},
    note=["null", "string"],
)
PROTO = """syntax = "proto3";
import "google/protobuf/timestamp.proto";
message Customer {
  int64 id = 1; string name = 2; string email = 3; double amount = 4; bool flag = 5;
  google.protobuf.Timestamp created = 6;
}
"""
_JSON_SCHEMA = {
    "type": "object",
    "properties": {
        "id": {"type": "integer", "minimum": 0},
        "name": {"type": "string"},
        "email": {"type": "string"},
        "amount": {"type": "number"},
        "flag": {"type": "boolean"},
        "created": {"type": "string", "format": "date-time"},
    },
    "required": ["id", "name"],
    "additionalProperties": False,
}
# For each format, the name and the text of its file.
SCHEMAS = {
    "Avro": ("avro.avsc", json.dumps(CUSTOMER)),
    "Protobuf": ("protobuf.proto", PROTO),
    "JSON Schema": ("json.json", json.dumps(_JSON_SCHEMA)),
}
TARGETS = {
    **{f"produce {name}, CPU against no schema": "≤ 2 times" for name in SCHEMAS},
    **{f"decode {name} Avro, CPU against fastavro": "≤ 1.5 times" for name in ("flat", "nested")},
}


def customer(n: int) -> dict[str, Any]:
    return {
        "id": n,
        "name": f"Customer {n % 977}",
        "email": f"customer{n}@example.com",
        "amount": n * 37 % 100_000 / 100,
        "flag": n % 3 == 0,
        "created": _START + timedelta(seconds=7 * n),
    }


def order(n: int) -> dict[str, Any]:
    lines = [{"product": f"product-{n % 89 + line}", "quantity": line + 1, "price": 9.99} for line in range(3)]
    labels = {"channel": "web", "region": f"region-{n % 7}"}
    return {"id": n, "status": "PAID", "customer": customer(n), "lines": lines, "labels": labels, "note": None}


def csv_text(rows: int) -> str:
    """Returns a file that fits each of SCHEMAS."""
    line = "{id},{name},{email},{amount:.2f},{flag},{created:%Y-%m-%dT%H:%M:%SZ}\n"
    return ",".join(customer(0)) + "\n" + "".join(line.format_map(customer(n)) for n in range(rows))


def produce(rows: int = ROWS) -> Figures:
    """Returns the CPU time of the whole command, start-up included, for the same file with and without a schema."""
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as name:
        folder = Path(name)
        table = folder / "customers.csv"
        table.write_text(csv_text(rows))
        broker = Pykbroker(folder)
        try:
            _cpu_of_command(broker, "topics", "create", "customers")
            plain = _cpu_of_command(broker, "produce", "customers", str(table))
            figures = {"produce without a schema, CPU per record, µs": plain / rows * 1e6}
            for title, (file_name, text) in SCHEMAS.items():
                file = folder / file_name
                file.write_text(text)
                _cpu_of_command(broker, "schemas", "register", str(file))
                seconds = _cpu_of_command(broker, "produce", "customers", str(table), "--schema", file.stem)
                figures[f"produce {title}, CPU against no schema"] = seconds / plain
            return figures
        finally:
            broker.stop()


def _cpu_of_command(broker: Pykbroker, *arguments: str) -> float:
    command = [sys.executable, "-m", "pykbroker", *arguments, "--bootstrap-server", broker.bootstrap]
    before = os.times()
    subprocess.run(command, cwd=ROOT, stdout=subprocess.DEVNULL, check=True, timeout=600)
    after = os.times()
    return after.children_user + after.children_system - before.children_user - before.children_system


def decode() -> Figures:
    """Returns the CPU time for decoding one value at a time into Python's types, as a consumer does."""
    return _decode("flat", CUSTOMER, customer) | _decode("nested", ORDER, order)


def _decode(title: str, schema: dict[str, Any], make: Callable[[int], Any]) -> Figures:
    ours, theirs = AvroSchema.parse(json.dumps(schema), {}), fastavro.parse_schema(schema)
    encoded = [ours.encode(make(n)) for n in range(_VALUES)]

    def with_fastavro(data: bytes) -> Any:
        return fastavro.schemaless_reader(io.BytesIO(data), theirs, None)

    if list(map(ours.decode, encoded)) != list(map(with_fastavro, encoded)):
        raise RuntimeError("pykbroker and fastavro decode different values")
    rounds = [[_cpu_of_calls(each, encoded) for each in (ours.decode, with_fastavro)] for _ in range(_REPEATS)]
    own, other = map(min, zip(*rounds, strict=True))
    return {
        f"decode {title} Avro, CPU per record, µs": own / _VALUES * 1e6,
        f"decode {title} Avro, CPU against fastavro": own / other,
    }


def _cpu_of_calls(function: Callable[[bytes], Any], arguments: list[bytes]) -> float:
    started = time.process_time()
    for argument in arguments:
        function(argument)
    return time.process_time() - started


def measure() -> Figures:
    return produce() | decode()
