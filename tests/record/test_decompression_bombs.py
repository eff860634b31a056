"""Decompression bombs are rejected before their memory is allocated, in every codec and framing."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.record.bombs import BOMBS, LIMIT
from tests.support.process_memory import HAS_PEAK

ROOT = Path(__file__).resolve().parents[2]
NAMES = [build.__name__ for builds in BOMBS.values() for build in builds]
# These claim a false size or request a window that Kafka rejects, so they produce no data.
FALSE_SIZES = ["snappy_announced", "xerial_announced", "zstd_announced", "zstd_largest_window"]
# The limit, two copies of LZ4's largest block (the library holds it twice), and 1 MiB of slack.
MAX_GROWTH_KIB = LIMIT // 1024 + 2 * 4 * 1024 + 1024


@pytest.fixture(scope="module")
def results() -> dict[str, dict[str, Any]]:
    """Decompresses all bombs in a subprocess with a memory limit, and returns the results by name."""
    command = [sys.executable, "-m", "tests.record.bombs"]
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    return {line["name"]: line for line in map(json.loads, run.stdout.splitlines())}


@pytest.mark.unix
@pytest.mark.parametrize("name", NAMES)
def test_bomb_is_rejected_before_it_is_allocated(name: str, results: dict[str, dict[str, Any]]) -> None:
    """In Kafka, a compressed batch exhausted the broker's memory (CVE-2023-34455)."""
    found = results[name]
    assert found["error"] == ("Undecompressable" if name in FALSE_SIZES else "TooLargeDecompressed")
    assert found["grown_kib"] < MAX_GROWTH_KIB or not HAS_PEAK  # another allocator may keep what was freed
