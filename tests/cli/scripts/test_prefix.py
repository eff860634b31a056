"""Kafka's scripts outside the image. compat_tests/scripts compares their output with Kafka's."""

import re
import socket
from types import SimpleNamespace

import pytest

from pykbroker.cli.main import main
from pykbroker.cli.scripts import REPLACED, environment, missing
from pykbroker.image import scripts
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import cluster
from pykbroker.workbench.discovery import running

CONTAINERS = re.compile(r"container|image|docker", re.IGNORECASE)


@pytest.fixture
def fails(capsys, tmp_path, monkeypatch):
    def call(line, expected=1):
        try:
            code = main(line.split())
        except SystemExit as stop:
            code = stop.code
        message = capsys.readouterr().err
        assert code == expected, message
        assert not CONTAINERS.search(message)
        return message

    monkeypatch.chdir(tmp_path)
    return call


@pytest.mark.slow
def test_the_folder_and_the_extension_do_not_matter(capsys):
    with KafkaBroker() as kafka:
        kafka.create_topic("orders")
        for name in (
            "kafka-topics",
            "./kafka-topics.sh",
            "/a b/bin/kafka-topics.sh",
            r".\bin\windows\kafka-topics.BAT",
        ):
            assert main([name, "--list", "--bootstrap-server", kafka.bootstrap_servers]) == 0
            assert capsys.readouterr().out == "orders\n"


@pytest.mark.parametrize("name", REPLACED)
def test_a_script_without_arguments_prints_its_usage(name, fails, monkeypatch):
    monkeypatch.setenv("PYTHON_COLORS", "1")  # as if stdout were a terminal
    assert fails(name).startswith(f"usage: pykbroker {name} ")


@pytest.mark.parametrize(
    "line", ["kafka-topics --list", "kafka-console-producer --topic t", "kafka-console-consumer --topic t"]
)
def test_a_missing_broker_is_named_with_the_remedy(line, fails, monkeypatch):
    monkeypatch.setattr(environment, "CONNECT_TIMEOUT_SECONDS", 0)
    monkeypatch.setattr(running, "running", list)
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{reserved.getsockname()[1]}"
        assert re.search(f"at {address} .* `pykbroker up`", fails(f"{line} --bootstrap-server {address}"))
        monkeypatch.setattr(running, "running", lambda: [SimpleNamespace(addresses=["localhost:19092"])])
        message = fails(f"{line} --bootstrap-server {address}")
    assert "is running at localhost:19092" in message
    assert "pykbroker up" not in message


@pytest.mark.parametrize("has_prefix", [True, False])
def test_in_the_image_a_script_waits_a_minute_for_its_broker(has_prefix, monkeypatch):
    now = [0.0]
    clock = SimpleNamespace(monotonic=lambda: now[-1], sleep=lambda seconds: now.append(now[-1] + seconds))
    monkeypatch.setattr(cluster, "time", clock)
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        arguments = ["--list", "--bootstrap-server", f"127.0.0.1:{reserved.getsockname()[1]}"]
        if has_prefix:
            monkeypatch.setattr(environment, "_FILE_OF_IMAGE", __file__)
        assert (main(["kafka-topics", *arguments]) if has_prefix else scripts.main("kafka-topics", arguments)) == 1
    assert now[-1] == pytest.approx(60, abs=1)


@pytest.mark.parametrize("command", ["topics", "groups", "produce t", "consume t"])
def test_a_login_on_a_client_command_points_to_the_file(command, fails):
    assert "`-F FILE`" in fails(f"{command} --user alice:secret", 2)


@pytest.mark.parametrize(
    ("line", "code", "advice"),
    [
        ("bin/kafka-server-start.sh -daemon config/server.properties", 2, "`pykbroker up`"),
        ("bin/kafka-server-stop.sh", 2, "`pykbroker down`"),
        (r"bin\windows\zookeeper-server-start.bat config\zookeeper.properties", 2, "skip this step"),
        ("zookeeper-server-stop", 2, "skip this step"),
        ("kafka-run-class.sh kafka.admin.ConsumerGroupCommand", 1, "use pykbroker kafka-consumer-groups"),
        ("kafka-console-consumer --topic t --formatter a.B", 1, "download Apache Kafka"),
        ("kafka-console-consumer --topic t --from-begining", 1, "Did you mean --from-beginning?"),
        ("kafka-console-consumer --topic t --consumer-property group.protocol=consumer", 1, "is ignored"),
        (".binwindowskafka-topics.bat", 2, "did you mean `pykbroker kafka-topics`?"),
        ("kafka-leader-election.sh --all-topic-partitions", 2, "download Apache Kafka"),
        ("kafka-run-class.sh org.example.WordCount", 1, "download Apache Kafka"),
        ("kafka-storage.sh format -t x -c config/server.properties", 1, "skip this step"),
        ("kafka-topics.sh --list --zookeeper localhost:2181", 1, "--bootstrap-server localhost:9092"),
    ],
)
def test_a_line_that_cannot_run_says_what_to_do(line, code, advice, fails):
    assert advice in fails(line, code)


def test_each_missing_script_prints_its_advice(fails):
    for name, advice in missing.ADVICE.items():
        assert advice in fails(f"bin/{name}.sh", 2)


@pytest.mark.parametrize(
    ("line", "script"),
    [
        ("topics --alter --topic t --add-config retention.ms=1", "kafka-configs"),
        ("topics --create --topic t", "kafka-topics"),
        ("consume t --max-messages=1", "kafka-console-consumer"),
        ("consume --topic t --property print.key=true", "kafka-console-consumer"),
        ("produce t --property parse.key=true", "kafka-console-producer"),
        ("groups reset g --to-earliest --execute", "kafka-consumer-groups"),
    ],
)
def test_a_command_points_to_the_script_that_has_the_option(line, script, fails):
    message = fails(line, 2)
    assert f"`pykbroker {script}`" in message
    assert "did you mean" not in message


def test_a_typo_still_gets_the_similar_option(fails):
    assert "did you mean --count?" in fails("consume t --cuont 1", 2)


@pytest.mark.slow
def test_too_many_replicas_names_the_option_for_more_brokers(fails):
    with KafkaBroker() as kafka:
        line = f"kafka-topics --create --topic t --replication-factor 3 --bootstrap-server {kafka.bootstrap_servers}"
        assert "--brokers 3" in fails(line)


@pytest.mark.slow
def test_the_advised_settings_turn_acls_on(fails):
    line = "kafka-acls --add --allow-principal User:a --producer --topic t --bootstrap-server "
    with KafkaBroker() as kafka:
        settings = dict(re.findall(r"--set (\S+)=([^ `]+)", fails(line + kafka.bootstrap_servers)))
    with KafkaBroker(settings=settings) as kafka:
        assert main((line + kafka.bootstrap_servers).split()) == 0


@pytest.mark.slow
def test_a_topic_of_an_older_kafka_is_described(capsys):
    with KafkaBroker(version="3.7") as kafka:
        kafka.create_topic("orders")
        assert main(["kafka-topics", "--describe", "--bootstrap-server", kafka.bootstrap_servers]) == 0
    assert capsys.readouterr().out.endswith("Isr: 1\tElr: N/A\tLastKnownElr: N/A\n")
