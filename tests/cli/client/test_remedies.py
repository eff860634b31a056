"""The errors of the client commands name a remedy, and that remedy works."""

import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
Capture = pytest.CaptureFixture[str]
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
ENV_PROVIDER = "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"


@pytest.fixture(scope="module")
def kafka() -> Iterator[KafkaBroker]:
    with KafkaBroker() as kafka:
        kafka.create_topic("orders", 3)
        yield kafka


def run(kafka: KafkaBroker, capfd: Capture, line: str, *words: object, timeout: int = 60) -> tuple[int, str]:
    capfd.readouterr()
    code = main([*shlex.split(line), *map(str, words), "-b", kafka.bootstrap_servers, "--timeout", str(timeout)])
    return code, capfd.readouterr().err


def client_file(path: Path, user: str, password: str, *more: str) -> Path:
    lines = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.username={user}"]
    path.write_text("\n".join([*lines, f"sasl.password={password}", *more]), "utf-8")
    return path


@pytest.mark.parametrize(
    ("line", "advice", "remedy"),
    [
        ("topics create orders", "Add --if-not-exists", "topics create orders --if-not-exists"),
        ("topics alter orders -p 2", "cannot remove partitions. Create a new topic", "topics create fewer -p 2"),
        ("groups reset new --to start -y", "To create a group, give a", "groups reset new orders --to start -y"),
        ("consume 'ord*' -e", "in full, without wildcards", "consume orders -e"),
    ],
)
def test_the_remedy_works(kafka: KafkaBroker, capfd: Capture, line: str, advice: str, remedy: str) -> None:
    code, message = run(kafka, capfd, line)
    assert code == 1
    assert advice in message
    assert run(kafka, capfd, remedy)[0] == 0


def test_a_placeholder_as_the_password(capfd: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PW", "a")
    path = tmp_path / "client.properties"
    with KafkaBroker(users={"ann": "a"}) as kafka:
        assert "placeholder" not in run(kafka, capfd, "topics -F", client_file(path, "ann", "wrong"))[1]
        assert ENV_PROVIDER in run(kafka, capfd, "topics -F", client_file(path, "ann", "${env:PW}"))[1]
        client_file(path, "ann", "${env:PW}", "config.providers=env", ENV_PROVIDER)
        assert run(kafka, capfd, "topics -F", path)[0] == 0


def test_a_denied_producer_id_names_the_topics_permission(capfd: Capture, tmp_path: Path) -> None:
    (lines := tmp_path / "lines.txt").write_text("tea\n", "utf-8")
    admin, bob = client_file(tmp_path / "admin", "admin", "a"), client_file(tmp_path / "bob", "bob", "b")
    with KafkaBroker(users={"admin": "a", "bob": "b"}, settings=AUTHORIZER, topics=["orders"]) as kafka:

        def allow(operation: str) -> None:
            connection = ["--bootstrap-server", kafka.bootstrap_servers, "--command-config", str(admin)]
            acl = ["--allow-principal", "User:bob", "--operation", operation, "--topic", "orders"]
            assert main(["kafka-acls", *connection, "--add", *acl]) == 0

        def produce() -> tuple[int, str]:
            return run(kafka, capfd, "produce orders", lines, "-F", bob)

        allow("Describe")
        eventually(produce, lambda result: "Give this user Write on the topic orders" in result[1])
        allow("Write")
        eventually(produce, lambda result: result[0] == 0)


def test_too_few_replicas(kafka: KafkaBroker, capfd: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (lines := tmp_path / "lines.txt").write_text("tea\n", "utf-8")
    monkeypatch.setattr("pykbroker.cli.client.connection._MIN_STALL_TIMEOUT", 0)
    with kafka.fail("Produce", "NOT_ENOUGH_REPLICAS", times=None):
        assert "or lower min.insync.replicas" in run(kafka, capfd, "produce orders", lines, timeout=5)[1]
