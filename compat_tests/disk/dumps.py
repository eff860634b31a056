"""Checks the data directory of a stopped broker with kafka-dump-log and with `pykbroker check-dir`."""

import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from compat_tests.java.tools import run_in_shared_jvm
from tests.support.brokers import ROOT

DUMP = "org.apache.kafka.tools.DumpLogSegments"
COMPLAINTS = (
    "Exception",
    "Mismatches",
    "Could not",
    "invalid",
    "Invalid",
    "mismatch",
    "not yet",
    "isvalid: false",
    "unknown",
    "Failed",
    "corrupt",
)
INDEXES = ("*.index", "*.timeindex")
DECODED = {
    "--cluster-metadata-decoder": ("__cluster_metadata-*/*.log", "__cluster_metadata-*/*.checkpoint"),
    "--offsets-decoder": ("__consumer_offsets-*/*.log",),
    "--transaction-log-decoder": ("__transaction_state-*/*.log",),
}


def dump_complaints(data: Path) -> list[str]:
    """Returns each problem that kafka-dump-log reports, with the lines around it.

    Deleted topics are skipped, because Kafka leaves their indexes preallocated and its own tool fails on them.
    """
    rows = [
        *complaints(data, ["--deep-iteration"], ["*/*.log", "*/*.txnindex", "*/*.snapshot"]),
        *complaints(data, ["--verify-index-only"], [f"*/{pattern}" for pattern in INDEXES]),
        *complaints(data, ["--index-sanity-check"], [f"*/{pattern}" for pattern in INDEXES]),
    ]
    for decoder, patterns in DECODED.items():
        rows += complaints(data, [decoder, "--deep-iteration"], patterns)
    return rows


def complaints(data: Path, options: list[str], patterns: Iterable[str]) -> Iterator[str]:
    found = (path for pattern in patterns for path in data.glob(pattern))
    files = sorted(str(path) for path in found if not path.parent.name.endswith("-delete"))
    assert files, patterns
    lines = run_in_shared_jvm(DUMP, *options, "--files", ",".join(files)).splitlines()
    for number, line in enumerate(lines):
        found = any(complaint in line.split("payload:")[0] for complaint in COMPLAINTS) or is_gap(lines, number)
        if found and not is_said_of_kafka_too(lines, number):
            yield "\n".join(lines[max(0, number - 2) : number + 3])


def is_said_of_kafka_too(lines: list[str], number: int) -> bool:
    """Returns whether this is the tool's false alarm about the timestamp of a batch that compaction has emptied."""
    return "/compacted" in lines[number] and lines[number + 1].endswith("log timestamp: -1")


def is_gap(lines: list[str], number: int) -> bool:
    """Returns whether the line reports an offset gap in an uncompacted log. The tool reports -1 before each segment."""
    if "is followed by" not in lines[number] or lines[number].startswith("  -1 "):
        return False
    file = next(line for line in reversed(lines[:number]) if line.startswith("Non-consecutive"))
    return "/compacted" not in file and "/__" not in file


def check_dir_complaints(data: Path) -> str:
    """Returns the output of `pykbroker check-dir` if it fails, or else an empty string."""
    command = [sys.executable, "-m", "pykbroker", "check-dir", str(data)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else done.stdout + done.stderr
