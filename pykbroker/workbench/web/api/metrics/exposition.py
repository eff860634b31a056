"""Writes Prometheus' text format, version 0.0.4, in chunks so that the event loop is not blocked."""

from collections.abc import AsyncGenerator, Iterable
from typing import Any

from pykbroker.broker.pending import MANY, give_way
from pykbroker.workbench.web.api.metrics.table import Row, Table, slices

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"


class Exposition:
    def __init__(self) -> None:
        # Rows are keyed by their labels, so that a partition or group that two brokers report while it moves appears
        # only once.
        self._rows: dict[Table[Any], dict[str, Row]] = {}

    async def add(self, table: Table[Any], rows: Iterable[Row], broker: int | None = None) -> None:
        known, names, count = self._rows.setdefault(table, {}), ("broker", *table.labels), len(table.labels)
        for piece in slices(rows):
            known.update((_labels(names, (broker, *row[:count])), row[count:]) for row in piece)
            await give_way()

    async def chunks(self) -> AsyncGenerator[bytes]:
        for table in list(self._rows):
            rows = self._rows.pop(table)
            for at, (name, text) in enumerate(table.helps.items()):
                head = f"# HELP {name} {text}\n# TYPE {name} {'counter' if name.endswith('_total') else 'gauge'}\n"
                for piece in slices(rows.items(), MANY):
                    # Unary plus turns True into 1.
                    lines = [f"{name}{labels} {+row[at]}\n" for labels, row in piece if row[at] is not None]
                    yield (head + "".join(lines)).encode(errors="replace")
                    head = ""


def _labels(names: tuple[str, ...], values: Row) -> str:
    pairs = [f'{name}="{_escaped(str(value))}"' for name, value in zip(names, values, strict=True) if value is not None]
    return "{" + ",".join(pairs) + "}" if pairs else ""


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
