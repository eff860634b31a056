"""Checks the tables of trust stores and principal rules in tests/broker/security/tls against Kafka's own classes."""

import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from compat_tests.java.tools import command
from tests.broker.security.tls.rule_cases import RULES, class_rules
from tests.broker.security.tls.trust_cases import Case, cases, common_name, peer_context

pytestmark = [pytest.mark.full, pytest.mark.java, pytest.mark.own_broker]


class Kafka:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def send(self, *fields: str) -> None:
        print("\x1f".join(fields).replace("\n", "\x1e"), file=self._process.stdin, flush=True)

    def result(self) -> str | None:
        """Returns Kafka's next result, or None for a rejection."""
        assert self._process.stdout is not None
        line = self._process.stdout.readline().removesuffix("\n")
        print(line)
        verdict, result = line.split(" ", 1)
        return result if verdict == "ok" else None


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    program = command(str(Path(__file__).with_name("Verdicts.java")))
    with subprocess.Popen(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process:
        yield Kafka(process)


def handshake(kafka: Kafka, case: Case, folder: Path) -> tuple[bool, str | None]:
    """Returns whether Kafka accepts the peer, and the name in Kafka's certificate if the case expects one."""
    context, presented = peer_context(case, folder), None
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(120)
        settings = (f"{name}={value}" for name, value in case.settings.items())
        kafka.send("server" if case.is_server else "client", str(listener.getsockname()[1]), *settings)
        try:
            with listener.accept()[0] as plain, context.wrap_socket(plain, server_side=not case.is_server) as peer:
                presented = common_name(peer.getpeercert(binary_form=True)) if case.presents else None
                peer.sendall(b"x")
                peer.recv(1)
        except OSError as error:
            print(f"the peer got {error}")
    return kafka.result() is not None, presented


def test_kafka_agrees_with_the_trust_cases(kafka: Kafka, tmp_path: Path) -> None:
    wrong = {}
    for title, case in cases().items():
        print(title)
        is_accepted = (case.rejection is None) != case.java_differs
        verdict = handshake(kafka, case, tmp_path)
        if verdict != (is_accepted, case.presents if is_accepted else None):
            wrong[title] = verdict
    assert wrong == {}


def test_kafka_agrees_with_the_principal_mapping_cases(kafka: Kafka) -> None:
    wrong = {}
    for rules, subject, expected in (*RULES, *class_rules()):
        kafka.send("rule", rules, subject)
        if (result := kafka.result()) != expected:
            wrong[rules, subject] = result
    assert wrong == {}
