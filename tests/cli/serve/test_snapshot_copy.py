"""`pykbroker --snapshot` serves a temporary copy."""

import json
import os
import shlex
import signal
import subprocess
import sys
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from pykbroker.cli.main import main
from pykbroker.cli.serve.main import parser
from pykbroker.cli.serve.snapshot import start_of_copy
from pykbroker.testing import ConfigError, KafkaBroker
from pykbroker.workbench.discovery.projects import default_candidates, project_brokers
from pykbroker.workbench.discovery.running import running
from tests.support.golden_data import golden_path
from tests.support.group_clients import stopped_group
from tests.support.http_broker import Served
from tests.testing.test_snapshot import save

pytestmark = pytest.mark.slow
RELEASED = str(golden_path("released", "8", "snapshot.zip"))
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
PROJECT = f"""
settings = {{ "node.id" = 5, "authorizer.class.name" = "{AUTHORIZER}" }}
topics.orders = {{ partitions = 3, records = "orders.csv", key_type = "integer" }}
topics.added = {{}}
"""


@contextmanager
def opened(file, folder, stop, **variables):
    """Yields the copy, with the printed `commands`. Checks that the signal `stop` deletes it."""
    (temporary := folder / "temporary").mkdir()
    command = [sys.executable, "-m", "pykbroker", "--snapshot", file, "--log-level=error"]
    environ, pipe = os.environ | variables | {"TMPDIR": str(temporary)}, subprocess.PIPE
    with subprocess.Popen(command, cwd=folder, env=environ, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            assert "a temporary copy of" in process.stderr.readline()
            copy = Served(process)
            copy.commands = [shlex.split(process.stderr.readline())[1:] for _ in range(3)]
            assert list(temporary.iterdir())
            yield copy
            process.send_signal(stop)
            assert process.wait(40) == 0
        finally:
            process.kill()
    assert not list(temporary.iterdir())


@pytest.mark.skipif(sys.platform == "win32", reason="sends a signal")
def test_the_project_gives_only_its_types_and_nothing_expires(tmp_path, capfd):
    with KafkaBroker(settings={"log.initial.task.delay.ms": 10**9}) as kafka:
        kafka.create_topic("orders", settings={"retention.ms": 1})
        kafka.produce("orders", {"id": "ID"}, key=b"\0\0\0\7")
        stopped_group(SimpleNamespace(bootstrap=kafka.bootstrap_servers), "billing", 1, topic="orders")
        file = save(kafka, tmp_path / "bug.zip")
    (tmp_path / "pykbroker.toml").write_text(PROJECT)
    (tmp_path / "orders.csv").write_text("id\n1\n")
    eager = {"KAFKA_LOG_INITIAL_TASK_DELAY_MS": "0", "KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS": "1"}
    with opened(file, tmp_path, signal.SIGINT, **eager) as copy:
        for command, expected in zip(copy.commands, ("billing past", "orders", "billing"), strict=True):
            assert main(command) == 0
            assert expected in capfd.readouterr().out
        assert main([*copy.commands[1], "--json", "select _key from orders"]) == 0
        assert json.loads(capfd.readouterr().out) == {"_key": 7}
        assert (copy.call("topics"), copy.call("describe_topic", topic="orders")["partitions"]) == (["orders"], 1)
        chosen = *default_candidates(running()), *project_brokers()
        assert [copy.bootstrap] not in [broker.addresses for broker in chosen]
    assert not (tmp_path / ".pykbroker").exists()


@pytest.mark.skipif(sys.platform == "win32", reason="sends a signal")
def test_a_secured_cluster_with_a_killed_broker_opens_without_credentials(tmp_path, capfd):
    with KafkaBroker(brokers=2, users={"ann": "tea"}, settings={"authorizer.class.name": AUTHORIZER}) as kafka:
        kafka.advance_clock(30 * 86400)
        kafka.produce("orders", {"id": "ID"})
        kafka.kill(kafka.leader("orders"))
        file = save(kafka, tmp_path / "bug.zip")
    with opened(file, tmp_path, signal.SIGTERM) as copy:
        assert copy.bootstrap.count(",") == 1
        assert main(copy.commands[0]) == 0
        assert "orders:0:0" in capfd.readouterr().out


@pytest.mark.skipif(sys.platform == "win32", reason="sends a signal")
def test_the_project_supplies_a_missing_subject_and_needs_no_records(tmp_path, capfd):
    with KafkaBroker() as kafka:
        kafka.register_schema("saved", {"type": "long"})
        kafka.produce("orders", b"\x54", key=b"\x02")
        file = save(kafka, tmp_path / "bug.zip")
    (tmp_path / "a.avsc").write_text('{"type": "record", "name": "A", "fields": [{"name": "n", "type": "int"}]}')
    (tmp_path / "pykbroker.toml").write_text(
        'subjects = { lost = "a.avsc", saved = "a.avsc" }\n'
        'topics.orders = { records = "missing.csv", key_type = "subject:saved", value_type = "subject:lost" }'
    )
    with opened(file, tmp_path, signal.SIGTERM) as copy:
        assert main([*copy.commands[1], "--json", query := "select _key, n from orders"]) == 0
        assert json.loads(capfd.readouterr().out) == {"_key": 1, "n": 42}
        assert "42" in str(copy.call("sql", query=query))


def test_the_copy_of_an_old_release_gets_no_advice_to_upgrade(tmp_path):
    with KafkaBroker(version="2.8") as kafka:
        file = save(kafka, tmp_path / "bug.zip")
    command = [sys.executable, "-m", "pykbroker", "--snapshot", file, "--stop-with-stdin"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=tmp_path, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
        assert "pykbroker ready:" in process.stdout.readline()
        assert "--upgrade-features" not in process.communicate()[1]


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["missing.zip"], "there is no file"),
        ([__file__], "is not a snapshot"),
        ([RELEASED, "--brokers=2"], "leave out --brokers"),
        ([RELEASED, "--set=log.dirs=data"], "leave out --set log.dirs"),
    ],
)
def test_a_wrong_file_or_option_is_rejected(arguments, problem):
    options = parser().parse_args(["--no-project", "--snapshot", *arguments])
    with pytest.raises(ConfigError, match=problem), start_of_copy(options):
        pass
