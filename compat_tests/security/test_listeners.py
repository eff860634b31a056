"""Every client library is accepted or rejected at five listeners as table.py expects.

With --oracle, Kafka runs on the same server.properties.
"""

from collections.abc import Callable
from pathlib import Path

import pytest

from compat_tests.franz_go.programs import build
from compat_tests.java.tools import OPTIONS
from compat_tests.node.programs import install
from compat_tests.security.attempts import (
    SECONDS,
    Attempt,
    by_aiokafka,
    by_confluent,
    by_kafka_python,
    by_program,
    together,
)
from compat_tests.security.server import Secured
from compat_tests.security.table import attempts, outcomes
from tools.oracle.jars import jars

# keytool writes the JKS store of the broker. The first Go build also compiles the client.
pytestmark = [pytest.mark.java, pytest.mark.timeout(400)]
HERE = Path(__file__).resolve().parent
MILLISECONDS = str(SECONDS * 1000)


@pytest.fixture(scope="module")
def all_attempts(secured: Secured) -> list[Attempt]:
    return attempts(secured.folder, secured.addresses)


def surprises(client: str, found: list[str]) -> dict[str, tuple[str, str]]:
    """Returns (actual, expected) for each attempt with an unexpected outcome."""
    rows = zip(outcomes(client).items(), found, strict=True)
    return {name: (outcome, expected) for (name, expected), outcome in rows if outcome != expected}


@pytest.mark.parametrize(
    ("name", "client"),
    [("kafka-python", by_kafka_python), ("confluent-kafka", by_confluent), ("aiokafka", by_aiokafka)],
)
def test_python_clients_get_the_expected_outcomes(
    all_attempts: list[Attempt], name: str, client: Callable[[Attempt], str]
) -> None:
    assert surprises(name, together(client, all_attempts)) == {}


@pytest.mark.full
def test_java_client_gets_the_expected_outcomes(all_attempts: list[Attempt]) -> None:
    silent = "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"
    command = ["java", *OPTIONS, silent, "-cp", f"{jars()}/*", HERE / "Logins.java", MILLISECONDS]
    assert surprises("java", by_program(command, all_attempts)) == {}


@pytest.mark.go
def test_franz_go_gets_the_expected_outcomes(all_attempts: list[Attempt], tmp_path: Path) -> None:
    command = [build(tmp_path, "./logins"), MILLISECONDS]
    assert surprises("franz-go", by_program(command, all_attempts)) == {}


@pytest.mark.node
def test_kafkajs_gets_the_expected_outcomes(all_attempts: list[Attempt], tmp_path: Path) -> None:
    command = ["node", install(tmp_path, HERE / "logins.js"), MILLISECONDS]
    assert surprises("kafkajs", by_program(command, all_attempts)) == {}
