"""Generates the files of the suite `commands`."""

import json
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.workbench.schemas.protobuf import descriptor_writer
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from tools.bench import codecs

FLAT, NESTED, BIG = "flat", "nested", "big"
_WINDOW_START = 1_772_323_200_000
_PROTO = f"""{codecs.PROTO}
message Line {{ string product = 1; int32 quantity = 2; double price = 3; }}
message Order {{
  enum Status {{ OPEN = 0; PAID = 1; SHIPPED = 2; }}
  int64 id = 1; Status status = 2; Customer customer = 3; repeated Line lines = 4; map<string, string> labels = 5;
  string note = 6;
}}
"""


def _big_order(n: int) -> dict[str, Any]:
    order = codecs.order(n)
    return order | {"lines": order["lines"] * 150, "note": 'Für Zoë: leave it at the "back" door.\n' * 600}


class Shape(NamedTuple):
    """A kind of value. One of them counts as `weight` flat values, so that all files take a similar time."""

    make: Callable[[int], dict[str, Any]]
    avro: dict[str, Any]
    message: str
    weight: int


SHAPES = {
    FLAT: Shape(codecs.customer, codecs.CUSTOMER, "Customer", 1),  # 140 bytes of JSON
    NESTED: Shape(codecs.order, codecs.ORDER, "Order", 4),  # 450 bytes
    BIG: Shape(_big_order, codecs.ORDER, "Order", 400),  # 50 kB
}


class Input(NamedTuple):
    shape: str
    records: int


FEW = Input(FLAT, 10)


def window(n: int) -> dict[str, Any]:
    return {"key": f"customer-{n % 977}", "start": _WINDOW_START + n // 977 * 60_000}


def write_records(path: Path, source: Input) -> None:
    """Writes customers as CSV, or values as JSON Lines. `windows.jsonl` adds a window, and `counts.csv` has times."""
    if path.stem == "counts":  # all but the last time could be Excel's dates
        times = (40_000 + n % 30_000 if n + 1 < source.records else 80_000 for n in range(source.records))
        path.write_text("id,time\n" + "".join(f"{n},{time}\n" for n, time in enumerate(times)), encoding="utf-8")
        return
    if path.suffix == ".csv":
        path.write_text(codecs.csv_text(source.records), encoding="utf-8")
        return
    encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=datetime.isoformat).encode
    with path.open("w", encoding="utf-8") as file:
        for n in range(source.records):
            extra = {"window": window(n)} if path.stem == "windows" else {}
            file.write(encode(SHAPES[source.shape].make(n) | extra) + "\n")


def write_schemas(folder: Path) -> None:
    """Writes a file for each subject into `schemas`, and the compiled Protobuf schema for the scripts."""
    (schemas := folder / "schemas").mkdir()
    for name, shape in SHAPES.items():
        (schemas / f"{name}.avsc").write_text(json.dumps(shape.avro), encoding="utf-8")
    (schemas / "text.avsc").write_text('"string"', encoding="utf-8")
    (schemas / "shop.proto").write_text(_PROTO, encoding="utf-8")
    (folder / "shop.descriptor").write_bytes(descriptor_writer.write(ProtobufSchema.parse(_PROTO, {}).file))
