"""Shakes a Java service and a Node service with `pykbroker run`: as they are, and with a planted bug."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest

from compat_tests.java.tools import OPTIONS
from compat_tests.node.programs import install
from compat_tests.shake.planted_bugs import IN_JAVA, IN_NODE, SERVICES, Bug
from compat_tests.shake.shaking import IS_COMPLETE, ROUNDS, TIMEOUT, all_but, assert_all_shaken, left_out_for, run
from tools.oracle.jars import jars

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(2 * TIMEOUT)]

NO_DELAY = "--set=group.initial.rebalance.delay.ms=0"  # kafkajs would wait 3 s in every run


def shake(folder: Path, command: list[str], left_out: list[str], expect: int) -> str:
    options = [f"--shake-except={name}" for name in left_out]
    return run(folder, "pykbroker", "run", NO_DELAY, "--shake", *options, "--", *command, expect=expect)


def assert_found_and_replayed(folder: Path, command: list[str], bug: Bug) -> None:
    [option] = re.findall(r"^To replay it:  (.+)", shake(folder, command, left_out_for(bug), 1), re.MULTILINE)
    assert option.startswith(f'--mishap "{bug.mishap} ')
    output = run(folder, "pykbroker", "run", NO_DELAY, *shlex.split(option), "--", *command, expect=1)
    assert "AssertionError" in output
    assert "Failed under this mishap:" in output


def java(folder: Path, source: str, protocol: str) -> list[str]:
    (folder / IN_JAVA.file).write_text(source, encoding="utf-8")
    subprocess.run(["javac", "-proc:none", "-cp", f"{jars()}/*", IN_JAVA.file], cwd=folder, check=True)
    return ["java", *OPTIONS, "-cp", f"{jars()}/*:.", "Billing", protocol]


@pytest.mark.full
@pytest.mark.java
@pytest.mark.parametrize("_round", ROUNDS)
@pytest.mark.parametrize("protocol", ["classic", "consumer"] if IS_COMPLETE else ["consumer"])
def test_the_correct_java_service_passes(tmp_path: Path, protocol: str, _round: int) -> None:
    command = java(tmp_path, (SERVICES / IN_JAVA.file).read_text(encoding="utf-8"), protocol)
    assert_all_shaken(shake(tmp_path, command, all_but([IN_JAVA.mishap]), 0))


@pytest.mark.full
@pytest.mark.java
def test_the_bug_in_the_java_service_is_found_and_replayed(tmp_path: Path) -> None:
    assert_found_and_replayed(tmp_path, java(tmp_path, IN_JAVA.source, "classic"), IN_JAVA)


@pytest.fixture(scope="module")
def mailer(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return install(tmp_path_factory.mktemp("node"), SERVICES / IN_NODE.file)


@pytest.mark.full
@pytest.mark.node
@pytest.mark.parametrize("_round", ROUNDS)
def test_the_correct_node_service_passes(mailer: Path, _round: int) -> None:
    assert_all_shaken(shake(mailer.parent, ["node", mailer.name], all_but([IN_NODE.mishap]), 0))


@pytest.mark.full
@pytest.mark.node
def test_the_bug_in_the_node_service_is_found_and_replayed(mailer: Path) -> None:
    mailer.with_name("planted.js").write_text(IN_NODE.source, encoding="utf-8")
    assert_found_and_replayed(mailer.parent, ["node", "planted.js"], IN_NODE)
