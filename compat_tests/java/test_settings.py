"""Confirms with Kafka itself the accepted and rejected settings that tests/broker/config expects of pykbroker."""

import subprocess
from pathlib import Path

import pytest

from compat_tests.java.tools import OPTIONS
from tests.broker.config.verdicts import NODE, verdicts
from tools.oracle.jars import jars


@pytest.mark.full
@pytest.mark.java
@pytest.mark.since_4_4
def test_kafka_accepts_and_rejects_the_expected_settings() -> None:
    cases = list(verdicts())
    lines = ["\x1f".join(f"{name}={value}" for name, value in {**NODE, **settings}.items()) for settings, _ in cases]
    source = Path(__file__).with_name("Settings.java")
    done = subprocess.run(
        ["java", *OPTIONS, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", f"{jars()}/*", str(source)],
        input="".join(f"{line}\n" for line in lines),
        capture_output=True,
        text=True,
        timeout=120,
        check=True,
    )
    reasons = done.stdout.splitlines()
    assert len(reasons) == len(cases)
    assert [
        (settings, reason)
        for (settings, accepted), reason in zip(cases, reasons, strict=True)
        if accepted == bool(reason)
    ] == []
