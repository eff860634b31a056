"""pykbroker dump-log: prints the files of a data directory, as text or JSON lines."""

import os
import sys
from argparse import ArgumentParser, BooleanOptionalAction, Namespace
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from pykbroker.cli.common.output import as_json, run_quietly
from pykbroker.cli.common.parser import Parser
from pykbroker.system.paths import native
from pykbroker.text.escaping import escape_text

DESCRIPTION = """\
Prints data files of pykbroker or Apache Kafka without changing them: segments (.log), offset, time and
transaction indexes, producer snapshots, checkpoints, leader epochs, partition.metadata, meta.properties, quorum-state,
metadata snapshots (.checkpoint). The file name determines the format. Metadata and coordinator records are recognized
by the directory name, and decoded."""
EPILOG = "exit code: 0 success; 1 a file is unreadable or damaged (the byte position and the rest are still printed)"
DECODERS = ("group", "transaction", "share", "metadata", "none")
MAY_LACK_ENTRIES = (
    "may lack its newest entries. A running broker keeps them in memory, and writes them when it stops gracefully. "
    "After a crash, its next start rebuilds them"
)
Row = dict[str, Any]


def main(arguments: Sequence[str]) -> int:
    options = _parser().parse_args(arguments)
    return run_quietly(lambda: _run(options))


def _parser() -> ArgumentParser:
    parser = Parser("pykbroker dump-log", DESCRIPTION, EPILOG)
    parser.add_argument("files", metavar="FILE", nargs="+", help="print these files")
    parser.add_argument(
        "--records",
        action=BooleanOptionalAction,
        help="also print the records of each batch (default: only for the metadata log and coordinator topics)",
    )
    parser.add_argument(
        "--offset", type=int, default=0, help="begin with the batch or entry that holds this offset (default: 0)"
    )
    parser.add_argument("--max", type=int, dest="maximum", help="print at most this many batches or entries per file")
    parser.add_argument(
        "--decode", choices=DECODERS, help="decode records as this type (default: by the directory name)"
    )
    parser.add_argument("--json", action="store_true", help='print JSON lines, each with its "file"')
    return parser


def _run(options: Namespace) -> int:
    codes = [_dump(path, options) for path in options.files]
    return max(codes)


def _dump(path: str, options: Namespace, shown: str | None = None) -> int:
    """Prints one file and returns the exit code for it. `shown` replaces the path in the output."""
    from pykbroker.broker.log.inspection.index_lag import may_lack_entries
    from pykbroker.broker.log.inspection.kinds import recognise
    from pykbroker.broker.log.inspection.output_line import DAMAGE

    shown = shown or path
    if path.endswith(".zip"):
        return _dump_saved_copy(path, options)
    recognised = recognise(path)
    if recognised is None and os.path.exists(native(path)):
        kind = (
            "a directory: see pykbroker check-dir"
            if os.path.isdir(native(path))
            else "not the name of a Kafka data file"
        )
        return _complain(shown, kind)
    try:
        code = 0
        for row in _rows(path, options, shown):
            print(as_json({"file": shown, **row}) if options.json else escape_text(as_text(row)))
            code |= row["row"] == DAMAGE
        if may_lack_entries(Path(native(path))):
            _complain(shown, f"Warning: this index {MAY_LACK_ENTRIES}")
    except OSError as error:
        return _complain(shown, error.strerror or str(error))
    return int(code)


def _dump_saved_copy(path: str, options: Namespace) -> int:
    from pykbroker.broker.log.directory.saved_copies import unpacked

    try:
        with unpacked(path) as members:
            return max((_dump(each, options, f"{path}/{os.path.basename(each)}") for each in members), default=0)
    except OSError as error:
        return _complain(path, error.strerror or str(error))


def _rows(path: str, options: Namespace, shown: str) -> Iterator[Row]:
    """Yields the output rows for one file. Raises OSError."""
    from pykbroker.broker.log.inspection.kinds import recognise
    from pykbroker.broker.log.inspection.output_line import DumpOptions
    from pykbroker.broker.raft.inspection.dump import dump

    recognised = recognise(path)
    if recognised is None:
        raise FileNotFoundError(2, "no such file", path)
    if options.decode is not None:
        recognised = recognised._replace(records=options.decode)
    yield {"row": "dump", "path": shown, "kind": recognised.kind.value, "size": os.stat(native(path)).st_size}
    yield from dump(path, recognised, DumpOptions(options.records, options.offset, options.maximum))


def _complain(path: str, message: str) -> int:
    sys.stdout.flush()
    print(escape_text(f"pykbroker dump-log: {path}: {message}"), file=sys.stderr)
    return 1


def as_text(row: Row) -> str:
    """Formats a row as its name followed by its fields. Fields that are False are omitted."""
    if row["row"] == "damage":
        return f"DAMAGE at byte {row['position']}: {row['message']}"
    fields = [f"{name}: {_shown(value)}" for name, value in row.items() if name != "row" and value is not False]
    if row["row"] == "dump":
        return f"== {row['path']}: {row['kind']}, {row['size']} bytes"
    return f"{row['row']}  {'  '.join(fields)}"


def _shown(value: Any) -> str:
    if isinstance(value, str):
        return value
    if value is True:
        return "yes"
    if isinstance(value, int):
        return str(value)
    return as_json(value) if value is not None else "null"
