"""Runs Apache Kafka's published tests, unchanged, with pykbroker clusters in place of Kafka's test clusters."""

import re
import subprocess
import sys
import xml.etree.ElementTree
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import NamedTuple

from tools.oracle.cluster import free_ports
from tools.oracle.jars import SMALL, SUITES, jars

SOURCES = sorted(Path(__file__).parent.glob("*.java"))
LAUNCHER = "org.junit.platform.console.ConsoleLauncher"
# The command is passed in one system property, so its words are joined with a separator.
PYKBROKER = "\x1f".join((sys.executable, "-m", "pykbroker"))
# Marks, in the report, the test runs that used a pykbroker cluster.
ON_PYKBROKER = "on pykbroker: "
PASSED, FAILED, LEFT_OUT = "passed", "failed", "left out"


class Result(NamedTuple):
    """The outcome of a test, and the reason if it failed or was skipped."""

    outcome: str
    reason: str = ""


def run(selection: Mapping[str, Collection[str]], folder: Path, seconds: int = 900) -> dict[str, dict[str, Result]]:
    """Runs the test classes, and returns the results by class and test.

    `selection` maps each class to the names of the tests to run, or to no names for all of its tests.
    A test is skipped with a reason if it needs a broker in its own JVM, or an unsupported setup such as a secured
    cluster.
    """
    classpath = f"{jars(pom=SUITES)}/*"
    subprocess.run(
        ["javac", *(f"-J{flag}" for flag in SMALL), "-nowarn", "-cp", classpath, "-d", folder, *SOURCES], check=True
    )
    reports = folder / "reports"
    command = ["java", "-Xmx1g", *SMALL, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", f"-Dpykbroker={PYKBROKER}"]
    command += [f"-Dlogs={folder}", f"-Dports={','.join(map(str, free_ports(100)))}"]
    command += ["-cp", f"{folder}:{classpath}", LAUNCHER, "execute", "--disable-banner", "--details=none"]
    command += ["--config", "junit.jupiter.extensions.autodetection.enabled=true", "--reports-dir", str(reports)]
    command += ["--config", "junit.platform.output.capture.stdout=true"]
    for name, tests in selection.items():
        command += [f"--select-class={name}", f"--include-methodname={re.escape(name)}#({'|'.join(tests) or '.*'})"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False)
    assert done.returncode in (0, 1), done.stdout[-4000:] + done.stderr[-4000:]
    return read(reports / "TEST-junit-jupiter.xml")


def read(report: Path) -> dict[str, dict[str, Result]]:
    """Returns the result of each test that uses a cluster. A repeated test passes if one run passed and none failed."""
    found: dict[str, dict[str, Result]] = {}
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        failure = next((child for child in case if child.tag in ("failure", "error")), None)
        # A test that fails before it gets a cluster counts too.
        if failure is None and not any(ON_PYKBROKER in (output.text or "") for output in case.iter("system-out")):
            continue
        tests = found.setdefault(case.get("classname", ""), {})
        name = case.get("name", "").split("(")[0]
        skipped = case.find("skipped")
        if failure is not None:
            tests[name] = Result(FAILED, failure_reason(failure))
        elif skipped is not None:
            tests.setdefault(name, Result(LEFT_OUT, reason(skipped.text or "")))
        elif tests.get(name, Result(PASSED)).outcome != FAILED:
            tests[name] = Result(PASSED)
    return found


def failure_reason(failure: xml.etree.ElementTree.Element) -> str:
    """Returns the message of a failure, followed by the first line of each of its causes."""
    trace = failure.text or ""
    return "\n".join([failure.get("message") or trace[:2000], *re.findall(r"^Caused by: .*", trace, re.MULTILINE)])


def reason(trace: str) -> str:
    """Returns the message of a failed JUnit assumption."""
    return trace.strip().partition("\n")[0].removeprefix("org.opentest4j.TestAbortedException: ").strip()
