"""The table of changes has no gap."""

from collections import Counter

import pytest

from compat_tests.setups.changes.change import all_changes
from pykbroker.broker.config.definitions import BROKER
from tests.support.brokers import ROOT

pytestmark = [pytest.mark.own_broker, pytest.mark.quick]

# The options and settings that no row changes, with the reason.
EXCLUDED = {
    "--version": "it starts no broker",
    **dict.fromkeys(("--json", "--log-format", "--log-level"), "it changes only the output"),
    "--detach": "it does nothing",
    "--snapshot": "it serves a temporary copy, which has no later start",
    "--yes": "it only confirms a question",
    "--stop-with-stdin": "it stops the broker as SIGTERM does",
}


def options() -> set[str]:
    lines = [line.split() for line in (ROOT / "tests" / "public_surface.txt").read_text("utf-8").splitlines()]
    commands = (["option", "pykbroker", "up"], ["option", "pykbroker", "serve"])
    return {words[3] for words in lines if words[:3] in commands and words[3].startswith("--")}


def quorum_settings() -> set[str]:
    named = {"node.id", "process.roles", "controller.listener.names", "metadata.log.dir"}
    return named | {name for name in BROKER if name.startswith("controller.quorum.")}


def test_each_option_and_quorum_setting_has_a_row_or_a_reason_but_not_both() -> None:
    covered = {name for change in all_changes() for name in change.covers.split()}
    assert (options() | quorum_settings()) - covered == set(EXCLUDED)


def test_each_row_has_its_own_name() -> None:
    assert [name for name, count in Counter(change.name for change in all_changes()).items() if count > 1] == []
