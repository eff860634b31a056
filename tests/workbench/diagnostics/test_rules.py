"""Checks that apply to all diagnostic rules."""

import re
from pathlib import Path

import pykbroker
from pykbroker.workbench.diagnostics.diagnosis import all_rules, name_of

NAMES = sorted(name_of(kind()) for kind in all_rules())


def test_the_manual_has_each_rule():
    page = (Path(pykbroker.__file__).parent / "manual" / "reference-rules.md").read_text(encoding="utf-8")
    first_cells = " ".join(re.findall(r"^\|([^|]*)", page, re.MULTILINE))
    assert sorted(re.findall(r"`([a-z_]+)`", first_cells)) == NAMES


def test_each_cause_is_a_rule():
    assert {cause for kind in all_rules() for cause in kind.CAUSED_BY} <= set(NAMES)
