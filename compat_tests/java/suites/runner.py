"""Runs Apache Kafka's own tests, as they are published, against pykbroker: each of them starts a cluster of ours."""

import subprocess
import sys
import xml.etree.ElementTree
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from tools.oracle.cluster import free_ports
from tools.oracle.jars import SMALL, SUITES, jars

CLUSTER = Path(__file__).with_name("RaftClusterInvocationContext.java")
LAUNCHER = "org.junit.platform.console.ConsoleLauncher"
# A system property takes the command as one text.
PYKBROKER = "\x1f".join((sys.executable, "-m", "pykbroker"))
# In the name that a run with a cluster of ours has in the report.
ON_PYKBROKER = "on pykbroker: "
PASSED, FAILED, LEFT_OUT = "passed", "failed", "left out"


class Result(NamedTuple):
    """`reason`: why it failed or was left out."""

    outcome: str
    reason: str = ""


def run(classes: Iterable[str], folder: Path, seconds: int = 900) -> dict[str, dict[str, Result]]:
    """By class and test. A test that cannot be asked of processes of ours (it looks into a broker of its own JVM, or
    wants what pykbroker has not, such as a secured cluster) is left out, and says so."""
    classpath = f"{jars(pom=SUITES)}/*"
    subprocess.run(["javac", "-nowarn", "-cp", classpath, "-d", folder, CLUSTER], check=True, capture_output=True)
    reports = folder / "reports"
    command = ["java", "-Xmx1g", *SMALL, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", f"-Dpykbroker={PYKBROKER}"]
    command += [f"-Dlogs={folder}", f"-Dports={','.join(map(str, free_ports(100)))}"]
    command += ["-cp", f"{folder}:{classpath}", LAUNCHER, "execute", "--disable-banner", "--details=none"]
    command += ["--config", "junit.jupiter.extensions.autodetection.enabled=true", "--reports-dir", str(reports)]
    command += [f"--select-class={name}" for name in classes]
    done = subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False)
    assert done.returncode in (0, 1), done.stdout[-4000:] + done.stderr[-4000:]
    return read(reports / "TEST-junit-jupiter.xml")


def read(report: Path) -> dict[str, dict[str, Result]]:
    """What became of each test that asks for a cluster. One that runs several times has passed when none of its runs
    failed and one passed."""
    found: dict[str, dict[str, Result]] = {}
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        failure = next((child for child in case if child.tag in ("failure", "error")), None)
        # One that fails before it has a cluster counts too.
        if failure is None and ON_PYKBROKER not in case.findtext("system-out", ""):
            continue
        tests = found.setdefault(case.get("classname", ""), {})
        name = case.get("name", "").split("(")[0]
        skipped = case.find("skipped")
        if failure is not None:
            tests[name] = Result(FAILED, failure.get("message") or (failure.text or "")[:2000])
        elif skipped is not None:
            tests.setdefault(name, Result(LEFT_OUT, reason(skipped.text or "")))
        elif tests.get(name, Result(PASSED)).outcome != FAILED:
            tests[name] = Result(PASSED)
    return found


def reason(trace: str) -> str:
    """The message of an exception that a failed assumption made."""
    return trace.strip().partition("\n")[0].removeprefix("org.opentest4j.TestAbortedException: ").strip()
