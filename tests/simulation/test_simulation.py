"""Runs about two minutes of seeds, and checks that the simulation replays and can fail."""

import os
import subprocess
import sys

import pytest

from tests.simulation import mutants
from tests.support.seeds import seeds
from tools.environment import ROOT

RANGES = [f"{first}-{first + 5}" for first in seeds(15)[::5]]


def simulate(*arguments):
    command = [sys.executable, "-m", "tests.simulation", *arguments]
    return subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", errors="replace", check=False)


@pytest.mark.slow
@pytest.mark.parametrize("five", [RANGES[0], *(pytest.param(each, marks=pytest.mark.full) for each in RANGES[1:])])
def test_no_seed_fails(five):
    result = simulate(five)
    assert (result.returncode, result.stderr) == (0, ""), result.stdout
    assert "; seeds: 5;" in result.stdout


@pytest.mark.full
def test_a_seed_replays_exactly_even_if_its_directories_are_kept(tmp_path):
    keep = "--keep", os.path.relpath(tmp_path, ROOT)
    first, second = (simulate("10100030", "--history", *options).stdout.splitlines()[:-1] for options in ((), keep))
    assert list(tmp_path.glob("seed-10100030/**/meta.properties"))
    assert any("FAULT" in line for line in first)
    assert first == second


@pytest.mark.full
@pytest.mark.parametrize("name", ["followers-forget-producers", "no-truncation-at-a-diverging-epoch"])
def test_the_first_seeds_find_a_broken_rule(name):
    """Any change of the engine can change a seed's course, so this uses faults that many seeds find."""
    result = simulate("0-40", "--first", "--mutant", name)
    assert (result.returncode, result.stderr) == (1, "")
    assert "failed seeds: 1;" in result.stdout


@pytest.mark.parametrize("name", mutants.MUTANTS)
def test_each_mutant_still_changes_the_code(name):
    for edit in mutants.MUTANTS[name]:
        function, faulty = mutants.faulty_code(edit)
        assert (faulty.co_code, faulty.co_names) != (function.__code__.co_code, function.__code__.co_names)
