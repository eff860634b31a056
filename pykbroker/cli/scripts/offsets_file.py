"""The CSV file that kafka-consumer-groups writes with --export and reads with --from-file.

A group that a spreadsheet would evaluate is written after an apostrophe. Kafka does not do that, and a group's own name
may start with an apostrophe. So a cell that is the name of an existing group always means that group.
"""

import csv
import io
import sys
from argparse import ArgumentTypeError
from collections.abc import Collection, Iterable

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts.command import number
from pykbroker.ids import TopicPartition
from pykbroker.text.files import read_text
from pykbroker.text.formulas import has_formula_after_separator, is_formula
from pykbroker.workbench.client.offsets import Offsets

MAX_OFFSET = 2**63 - 1


def write(rows: Iterable[tuple[str, str, int, int]], existing: Collection[str], *, with_group: bool) -> None:
    """Prints rows of group, topic, partition and offset. `existing` has the names of the groups."""
    for group, topic, partition, offset in rows:
        cells = [_as_text(group, existing), topic, partition, offset]
        needs_quotes = with_group and has_formula_after_separator(group)
        writer = csv.writer(
            sys.stdout, lineterminator="\n", quoting=csv.QUOTE_NONNUMERIC if needs_quotes else csv.QUOTE_MINIMAL
        )
        writer.writerow(cells if with_group else cells[1:])
    print()


def _as_text(name: str, existing: Collection[str]) -> str:
    if not is_formula(name):
        return name
    cell = f"'{name}"
    while cell in existing:
        cell = f"'{cell}"
    return cell


def _without_escape(cell: str) -> str:
    return name if is_formula(name := cell.lstrip("'")) else cell


def read(path: str, groups: list[str], existing: Collection[str], *, only_group: str | None) -> dict[str, Offsets]:
    """Returns the offsets of each of `groups` that the file has. Raises Failure.

    `existing` has the names of the groups. Lines without a group are valid only if there is an `only_group`.
    """
    by_cell = _offsets_by_cell(path, only_group)
    plans = {group: by_cell[group] for group in groups if group in by_cell}
    for group in filter(is_formula, set(groups) - plans.keys()):
        cells = [cell for cell in by_cell if _without_escape(cell) == group and cell not in existing]
        if len(cells) > 1:
            raise Failure(f"{path}: {' and '.join(cells)} may each mean the group {group}. Keep the lines of only one")
        if cells:
            plans[group] = by_cell[cells[0]]
    return plans


def _offsets_by_cell(path: str, only_group: str | None) -> dict[str, Offsets]:
    try:
        reader = csv.reader(io.StringIO(read_text(path), newline=""), strict=True)
    except ValueError as error:
        raise Failure(f"{path}: {error}") from None
    by_cell: dict[str, Offsets] = {}
    try:
        for cells in reader:
            while cells and not cells[-1].strip():
                cells.pop()
            if cells:
                group, partition, offset = _parse(cells, only_group)
                by_cell.setdefault(group, {})[partition] = offset
    except (csv.Error, ArgumentTypeError) as error:
        raise Failure(f"{path}, line {reader.line_num}: {error}") from None
    if not by_cell:
        raise Failure(f"{path} has no offsets")
    return by_cell


def _parse(cells: list[str], only_group: str | None) -> tuple[str, TopicPartition, int]:
    if len(cells) == 3 and only_group is not None:
        cells = [only_group, *cells]
    if len(cells) != 4:
        raise csv.Error("expected GROUP,TOPIC,PARTITION,OFFSET with commas. With one --group, GROUP may be left out")
    group, topic, partition, offset = cells
    return group, TopicPartition(topic.strip(), number(0)(partition)), number(0, MAX_OFFSET)(offset)
