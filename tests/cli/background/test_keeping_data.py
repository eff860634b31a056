"""No command of a checkout deletes records unless the user has asked for that."""

import json
import re
import subprocess
import sys
import time
from contextlib import contextmanager

import pytest

from pykbroker.cli.background import finding
from pykbroker.workbench.discovery.projects import BrokerProcess, identity_of, published_process
from tests.cli.background.conftest import contents
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
TOPICS = "[topics.orders]\n[topics.bills]\n"


def test_apply_only_prints_the_command_that_ends_a_topics_own_retention(cli, make_project):
    declared = '[topics.orders]\nconfig."retention.ms" = -1\n[topics.bills]\nconfig."retention.ms" = "1h"\n'
    cli(shop := make_project(text=declared), "up --port 0")
    (shop / "pykbroker.toml").write_text(TOPICS)
    message = cli(shop, "apply")
    assert "retention.ms=-1" in cli(shop, "topics orders")
    assert "retention.ms=3600000" not in cli(shop, "topics bills")
    assert cli.json(shop, "restart")["differences"] == []
    cli.follow(shop, message, "topics alter")
    assert "retention.ms=-1" not in cli(shop, "topics orders")

    cli(shop, "topics alter bills -c retention.ms=-1")
    (shop / "pykbroker.toml").write_text(TOPICS + 'config = { "retention.ms" = "1d" }')
    message = cli(shop, "apply", 1)
    assert "retention.ms=-1" in cli(shop, "topics bills")
    cli.follow_list(shop, message)
    assert cli.json(shop, "status")["differences"] == []


def test_apply_leaves_the_configs_and_topics_of_an_application(cli, make_project):
    create = "topics create changelog -c cleanup.policy=compact,delete -c retention.ms=2d"
    cli(shop := make_project(text=TOPICS), "up --port 0")
    cli(shop, create)
    for config in ("", 'config."segment.ms" = "1h"', ""):
        (shop / "pykbroker.toml").write_text(f'{TOPICS}[topics.changelog]\nvalue_type = "long"\n{config}')
        assert "retention.ms" not in cli(shop, "apply")
        shown = cli(shop, "topics changelog")
        assert "cleanup.policy=compact,delete" in shown
        assert "retention.ms=172800000" in shown
        assert ("segment.ms" in shown) == bool(config)

    (shop / "pykbroker.toml").write_text(TOPICS)
    assert "matches its project" in cli(shop, "apply")

    (shop / "pykbroker.toml").write_text(TOPICS.replace("[topics.bills]", ""))
    assert "bills is no longer declared" in cli(shop, "apply", 1)
    cli(shop, "topics delete -y bills")
    cli(shop, "topics create bills")
    assert "matches its project" in cli(shop, "apply")


@pytest.mark.parametrize("options", ["", pytest.param("--brokers 2", marks=pytest.mark.full)])
def test_up_asks_before_a_shorter_retention_deletes_records(cli, make_project, options):
    def declare(retention):
        settings = f'"log.initial.task.delay.ms" = 0\n"log.retention.check.interval.ms" = 100\n{retention}'
        (shop / "pykbroker.toml").write_text(f"{TOPICS}[settings]\n{settings}")

    shop = make_project()
    declare("")
    cli(shop, f"up --port 0 {options}")
    cli(shop, "topics alter bills -c retention.ms=-1")
    for topic in ("orders", "bills"):
        cli(shop, f"produce {topic} orders.csv")
    records = cli(shop, "consume bills -e")
    cli(shop, "down")

    declare('"log.retention.ms" = 1')
    before = contents(shop)
    assert "Delete records of orders? Add --yes" in cli(shop, "up", 2)
    message = cli(shop, "restart --yes", 1)
    assert contents(shop) == before

    declare('"log.retention.hours" = 1')
    assert "Delete records of orders?" in cli(shop, "up --set log.retention.ms=1", 2)
    cli(shop, "up")
    assert cli(shop, "consume orders -e") == records
    cli(shop, "down")

    declare('"log.retention.ms" = 1')
    cli.follow(shop, message, "up")
    eventually(lambda: "shop" not in cli(shop, "consume orders -e"))
    assert cli(shop, "consume bills -e") == records
    assert "--yes" not in cli.json(shop, "status")["options"]


def test_restart_accepts_a_retention_that_is_only_left_out(cli, make_project):
    cli(shop := make_project(text=TOPICS + '[settings]\n"log.retention.ms" = -1'), "up --port 0")
    record = {"topic": "orders", "partition": 0, "offset": 0, "ts": 1000, "key": None, "payload": "old"}
    (shop / "old.jsonl").write_text(json.dumps(record))
    cli(shop, "load old.jsonl")
    (shop / "pykbroker.toml").write_text(TOPICS)
    cli(shop, "restart")
    assert "old" in cli(shop, "consume orders -e")
    (shop / "pykbroker.toml").write_text(TOPICS + '[settings]\n"log.retention.hours" = 1000')
    assert cli.json(shop, "status")["differences"][0]["commands"] == ["pykbroker down", "pykbroker up --yes"]


@pytest.mark.parametrize("options", ["", pytest.param("--brokers 2", marks=pytest.mark.full)])
def test_an_unchanged_line_that_was_overridden_ends_no_retention(cli, make_project, monkeypatch, options):
    shop = make_project(text=TOPICS + '[settings]\n"log.retention.hours" = 168')
    with monkeypatch.context() as patch:
        patch.setenv("KAFKA_LOG_RETENTION_MS", "-1")
        cli(shop, f"up --port 0 {options}")
    cli(shop, "down")
    for _ in range(2):
        advice = re.search(r"add `(.*)` to the project's", cli(shop, "up"))[1]
        cli(shop, "down")
    (shop / "pykbroker.toml").write_text(f"{TOPICS}[settings]\n{advice}")
    assert "Continuing" not in cli(shop, "up")


@pytest.mark.parametrize("options", ["", pytest.param("--brokers 2", marks=pytest.mark.full)])
def test_a_stock_file_ends_no_retention(cli, make_project, options):
    ((shop := make_project(text=TOPICS)) / "k.properties").write_text("log.retention.hours=168\n")
    cli(shop, f"up --port 0 {options} --set log.retention.ms=-1")
    cli(shop, "down")
    assert "Continuing with log.retention.ms=-1" in cli(shop, f"up --forget --port 0 {options} -c k.properties")
    cli(shop, "down")
    assert "Continuing" not in cli(shop, "up --set log.retention.hours=168")


def test_apply_reports_a_retention_that_no_restart_changes(cli, make_project):
    cli(shop := make_project(text=TOPICS), "up --port 0 --set log.retention.ms=604800000")
    (shop / "pykbroker.toml").write_text(TOPICS + '[settings]\n"log.retention.ms" = -1')
    assert "overrides the project" in cli(shop, "restart")
    cli.follow_list(shop, cli(shop, "apply", 1))
    assert cli.json(shop, "status")["differences"] == []
    cli(shop, "down")
    cli(shop, "up --forget --port 0")

    (shop / "pykbroker.toml").write_text(TOPICS)
    advice = re.search(r"keeps log.retention.ms=-1.* add `(.*)` to", cli(shop, "apply"))[1]
    (shop / "pykbroker.toml").write_text(f"{TOPICS}[settings]\n{advice}")
    cli.follow_list(shop, cli(shop, "apply", 1))
    assert "Continuing" not in cli(shop, "logs")


def test_up_asks_only_once_about_a_size_limit(cli, make_project):
    cli(shop := make_project(text=TOPICS), "up --port 0")
    cli(shop, "produce orders orders.csv")
    cli(shop, "down")
    assert "Delete records of orders?" in cli(shop, "up --set log.retention.bytes=0", 2)
    cli(shop, "up --set log.retention.bytes=0 --yes")
    cli(shop, "down")
    cli(shop, "up")


def test_up_asks_about_records_that_would_expire_soon(cli, make_project):
    cli(shop := make_project(text=TOPICS), "up --port 0")
    timestamp = int(time.time() - 9.5 * 3600) * 1000
    record = {"topic": "orders", "partition": 0, "offset": 0, "ts": timestamp, "key": None, "payload": "old"}
    (shop / "old.jsonl").write_text(json.dumps(record))
    cli(shop, "load old.jsonl")
    cli(shop, "down")
    assert "Delete records of orders?" in cli(shop, "up --set log.retention.hours=10", 2)


@pytest.mark.parametrize("has_stored_ids", [True, False])
def test_an_old_metadata_version_does_not_hide_a_missing_directory(cli, make_project, has_stored_ids):
    cli(shop := make_project(text=TOPICS), "up --port 0 --kafka-version 3.6 --data-dir a,b")
    for topic in ("orders", "bills"):
        cli(shop, f"produce {topic} orders.csv")
    cli(shop, "down")
    if not has_stored_ids:
        (shop / "a/.pykbroker_setup").unlink()
    (shop / "b").rename(shop / "away")
    before = contents(shop / "a")
    [setting] = set(re.findall(r"pykbroker\.lost\.directories=[\w-]+", cli(shop, "up", 1)))
    assert contents(shop / "a") == before
    cli(shop, f"up --set {setting}")


def test_a_directory_without_records_is_left_out_without_a_remark(cli, make_project):
    cli(shop := make_project(text=""), "up --port 0 --data-dir a,b")
    cli(shop, "down")
    assert "other data" not in cli(shop, "up --data-dir a")


def test_ephemeral_lasts_until_down(cli, make_project):
    cli(shop := make_project(text=""), "up --port 0 --data-dir data")
    cli(shop, "topics create kept")
    cli(shop, "down")
    assert "--forget" not in cli(shop, "up --ephemeral")
    cli(shop, "topics create temporary")
    assert "Not applied: --data-dir" in cli(shop, "up --data-dir data", 1)
    assert "Add --yes" in cli(shop, "restart", 2)
    assert "is already running" in cli(shop, "up") + cli(shop, "up --ephemeral")
    assert "temporary" in cli(shop, "topics")
    assert cli.json(shop, "restart --yes")["data_directories"] == []
    assert "temporary" not in cli(shop, "topics")
    cli(shop, "down")
    assert "--ephemeral" not in cli(shop, "up")
    assert "kept" in cli(shop, "topics")


def test_up_drops_the_ephemeral_that_an_earlier_release_has_remembered(cli, make_project):
    (folder := (shop := make_project(text="")) / ".pykbroker").mkdir()
    (folder / "broker.lock").touch()
    (folder / "options.json").write_text(json.dumps({"options": ["--port=0", "--ephemeral"], "environment": {}}))
    assert "Dropped the remembered --ephemeral" in cli(shop, "up")
    cli(shop, "topics create kept")
    assert "--ephemeral" not in cli(shop, "restart")
    assert "kept" in cli(shop, "topics")


@contextmanager
def foreground(folder, arguments):
    """Runs pykbroker until the block ends. It must print a line when it is ready, and stop with its input."""
    pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
    with subprocess.Popen([sys.executable, "-m", "pykbroker", *arguments], cwd=folder, **pipes) as process:
        assert process.stdout.readline()
        yield


@pytest.mark.parametrize(
    "arguments",
    [
        ["--port=0", "--stop-with-stdin"],
        ["run", "--", sys.executable, "-c", "import sys; print(flush=True); sys.stdin.read()"],
        pytest.param(["--port=0", "--stop-with-stdin", "--brokers=2"], marks=pytest.mark.full),
    ],
    ids=["serve", "run", "cluster"],
)
def test_no_command_chooses_another_projects_broker(cli, make_project, monkeypatch, arguments):
    here, there = make_project("here"), make_project("there")
    with foreground(there, arguments):
        for line, code in (("schemas", 1), ("why", 2), ("open", 2), ("topics delete orders --yes", 1)):
            assert f"the broker of another project, {there}:" in (message := cli(here, line, code))
        assert "orders" in cli(here, "topics " + re.search(r"--bootstrap \S+", message)[0])
        assert "orders" in cli(there, "topics")
        if "--brokers=2" in arguments:
            message = cli(here, "cluster stop 1", 2)
            cli(here, "cluster status " + re.search(r"runs another project.* give (.*)", message)[1])
        monkeypatch.setenv("PYKBROKER_PROJECT", "missing.toml")
        assert "Correct the variable" in cli(here, "topics delete orders --yes", 1)


@pytest.mark.usefixtures("cli")
def test_the_default_address_may_be_that_of_another_projects_starting_broker(make_project, monkeypatch):
    here, there = make_project("here"), make_project("there")
    with published_process(lambda: BrokerProcess(str(there), identity_of(str(there)), 1, [], [], False)):
        monkeypatch.chdir(there)
        finding.reject_other_project(["localhost:9092"])
        monkeypatch.chdir(here)
        with pytest.raises(finding.BrokerIsDown, match="may be the starting broker of another project"):
            finding.reject_other_project(["localhost:9092"])
