"""Runs each fuzz target on a fixed number of inputs from a fixed seed, in a process with limited memory."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
SEED = 4
# Chosen so that each target takes a few seconds.
INPUTS = {"decoders": 40_000, "records": 20_000, "message_sets": 5_000, "broker": 8_000, "disk": 60}
MIB = 512  # The limit on a target's memory growth.


@pytest.mark.full
@pytest.mark.parametrize("target", INPUTS)
def test_fuzzing_finds_no_defect(target: str) -> None:
    """Fuzzing found defects in other brokers: apache/kafka#12399, redpanda#8513, redpanda#30160."""
    command = [sys.executable, "-m", "tools.fuzz", target, f"--seed={SEED}", f"--inputs={INPUTS[target]}"]
    run = subprocess.run([*command, f"--memory={MIB}"], cwd=ROOT, capture_output=True, text=True, timeout=110)
    assert run.returncode == 0, f"{run.stdout[-3000:]}\n{run.stderr[-3000:]}"
    assert run.stdout.splitlines()[-1] == f"{target} seed {SEED}: {INPUTS[target]} inputs, 0 findings"


def test_a_finding_can_be_replayed() -> None:
    """A finding is one JSON line that contains the whole input."""
    from tools.fuzz.findings import Finding

    line = json.loads(str(Finding("records", "produce: AssertionError: x", bytes(range(256)))))
    assert bytes.fromhex(line["hex"]) == bytes(range(256))
