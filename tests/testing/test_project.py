"""Kits start from pykbroker.toml: as KafkaBroker, as pytest fixtures, under `run`, and over HTTP."""

import json
import os
import re
import sys
from contextlib import chdir
from pathlib import Path

import pytest

from pykbroker.testing import ConfigError, KafkaBroker, KafkaError
from pykbroker.workbench.admin.local.project import kit_project
from pykbroker.workbench.admin.records.read import records
from pykbroker.workbench.admin.topics import describe_topic, topics
from pykbroker.workbench.kit_server.fresh_kits import FreshKits, KitHook, KitOptions
from pykbroker.workbench.kit_server.kit_projects import KitProjects
from pykbroker.workbench.web.messages import HttpError
from tests.cli.test_run import CALL, started
from tests.support.brokers import ROOT

pytest_plugins = ["pytester"]
PROJECT = """
kafka_version = "3.9"
schemas = "schemas"
settings = { "num.partitions" = 4 }

[topics.orders]
partitions = 6
config = { "cleanup.policy" = "compact" }
records = "orders.csv"
key = "id"
schema = "orders-value"
"""
MISTAKE = "[topics.orders]\npartitons = 2"
SMALL = {"segment.bytes": 1024}  # Kafka 4 rejects this size


def write_schema(folder, kind):
    folder.mkdir(exist_ok=True)
    schema = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": kind}]}
    (folder / "orders-value.avsc").write_text(json.dumps(schema))


@pytest.fixture
def file(tmp_path, monkeypatch):
    """The project file, in the working directory. pytester would unload the modules that a kit imports lazily."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.delenv("PYKBROKER_PROJECT", raising=False)
    write_schema(Path("schemas"), "long")
    Path("orders.csv").write_text("id\n1\n")
    Path("other").mkdir()
    Path("other/pykbroker.toml").write_text("[topics.other]")
    (path := tmp_path / "pykbroker.toml").write_text(PROJECT)
    return path


@pytest.mark.parametrize("process", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_kit_has_the_state_of_the_file(file, process):
    with KafkaBroker(project=True, topics=["orders", "audit"], process=process) as kafka:
        assert kafka.describe_topic("orders")[:3] == (6, 1, {"cleanup.policy": "compact"})
        assert kafka.describe_topic("audit").partitions == 4
        assert [record.decoded for record in kafka.records("orders")] == [{"id": 1}]
        kafka.create_topic("small", settings=SMALL)


@pytest.mark.parametrize("process", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_kit_can_leave_out_only_the_records(file, process):
    with KafkaBroker(project=True, project_records=False, topics={"orders": 2}, process=process) as kafka:
        assert kafka.describe_topic("orders")[:3] == (2, 1, {"cleanup.policy": "compact"})
        assert kafka.records("orders") == []
        assert kafka.produce("orders", {"id": 2}, key="2", schema="orders-value").offset == 0
    with KafkaBroker(project=True, topics={"orders": 2}, process=process) as kafka:
        assert len(kafka.records("orders")) == 1


@pytest.mark.parametrize("is_rehearsed", [True, False])
def test_a_saved_topic_without_its_records_keeps_its_shape_and_schemas(file, monkeypatch, is_rehearsed):
    if not is_rehearsed:  # the schemas are then registered one by one
        monkeypatch.setattr("pykbroker.workbench.admin.project.schemas.Rehearsal.records", lambda _: None)
    with KafkaBroker(project=True) as kafka:
        kafka.produce("orders", {"id": 2}, key="2", schema="orders-value", timestamp=1)
        kafka.save("orders", "saved.jsonl")
    file.write_text('[topics.orders]\nrecords = "saved.jsonl"')
    with KafkaBroker(project=True, project_records=False) as kafka:
        assert kafka.describe_topic("orders")[:3] == (6, 1, {"cleanup.policy": "compact"})
        assert kafka.records("orders") == []
        assert kafka.produce("orders", {"id": 2}, key="2", schema="orders-value").offset == 0


def test_a_plain_kafka_broker_ignores_the_file(file):
    with KafkaBroker() as kafka:
        assert kafka.topics() == []


def test_explicit_options_win(file):
    options = {"topics": {"orders": 2, "audit": None}, "settings": {"num.partitions": 3}, "version": "4.4"}
    with KafkaBroker(project=file, **options) as kafka:
        assert kafka.describe_topic("orders")[:3] == (2, 1, {"cleanup.policy": "compact"})
        assert (kafka.describe_topic("audit").partitions, len(kafka.records("orders"))) == (3, 1)
        with pytest.raises(KafkaError, match=r"segment\.bytes"):
            kafka.create_topic("small", settings=SMALL)


def test_create_topic_accepts_a_declared_topic_unless_an_argument_differs(file):
    with KafkaBroker(project=file) as kafka:
        for arguments in ({}, {"partitions": 6}, {"settings": {"cleanup.policy": "compact"}}):
            assert kafka.create_topic("orders", **arguments) == "orders"
        for arguments in ({"partitions": 1}, {"replicas": 2}, {"settings": {"retention.ms": 5}}):
            with pytest.raises(KafkaError, match=r"pykbroker\.toml declares it"):
                kafka.create_topic("orders", **arguments)
        assert len(kafka.records("orders")) == 1
        kafka.delete_topic("orders")
        assert kafka.describe_topic(kafka.create_topic("orders"))[:3] == (1, 1, {})


def test_a_kit_keeps_its_own_address_and_data(file):
    file.write_text('[settings]\nlisteners = "PLAINTEXT://127.0.0.1:1"\n"log.dirs" = "data"\n"node.id" = 7')
    with KafkaBroker(project=file) as kafka:
        assert not kafka.bootstrap_servers.endswith(":1")
        assert not Path("data").exists()


def test_a_setting_that_contradicts_the_file_is_blamed_on_both(file):
    file.write_text('[settings]\n"replica.fetch.wait.max.ms" = 9')
    both = rf"^KafkaBroker settings: together with {re.escape(str(file))}: .*replica\.socket"
    with pytest.raises(ConfigError, match=both):
        KafkaBroker(project=True, settings={"replica.socket.timeout.ms": 1}).start()


def test_settings_that_contradict_each_other_are_blamed_on_the_file(file):
    file.write_text('[settings]\n"replica.fetch.wait.max.ms" = 9\n"replica.socket.timeout.ms" = 1')
    with pytest.raises(ConfigError, match=rf"^{re.escape(str(file))}: .*replica\.socket"):
        KafkaBroker(project=file).start()


def test_the_files_are_read_again_only_after_a_change(file):
    def values():
        with KafkaBroker(project=file) as kafka:
            return [record.decoded["id"] for record in kafka.records("orders")]

    first = kit_project(str(file))
    assert values() == values() == [1]
    assert kit_project(str(file)) is first
    Path("orders.csv").write_text("id\n22\n")
    assert values() == [22]
    write_schema(Path("schemas"), "string")
    assert values() == ["22"]
    file.write_text(MISTAKE)
    with pytest.raises(ConfigError, match="partitons"):
        values()


async def fresh(projects, operation=topics, arguments=None, **options):
    hook = KitHook(None)
    hook.projects = projects
    kits = FreshKits(hook)
    try:
        return await kits.call((await kits.make(KitOptions(**options))).id, operation, arguments or {})
    finally:
        await kits.close()


@pytest.mark.parametrize(
    ("choice", "options", "expected"),
    [
        (True, {}, ["orders"]),
        (True, {"project": False}, []),
        (True, {"directory": "other"}, ["other"]),
        (True, {"directory": "schemas"}, ["orders"]),
        ("pykbroker.toml", {"directory": "other"}, ["orders"]),
        (False, {"directory": "other"}, []),
        (False, {"directory": "other", "project": "pykbroker.toml"}, ["other"]),
    ],
)
async def test_the_project_of_a_kit_over_http(file, choice, options, expected):
    assert await fresh(KitProjects(choice), **options) == expected


@pytest.mark.parametrize(("are_default", "expected"), [(True, 6), (False, 2)])
async def test_the_file_wins_over_the_default_partitions_of_a_framework(file, are_default, expected):
    options = {"topics": {"orders": 2}, "partitions_are_default": are_default}
    assert (await fresh(KitProjects(True), describe_topic, {"topic": "orders"}, **options)).partitions == expected


@pytest.mark.parametrize(("options", "count"), [({}, 1), ({"project_records": False}, 0)])
async def test_the_records_of_a_kit_over_http(file, options, count):
    assert len(await fresh(KitProjects(True), records, {"topic": "orders"}, **options)) == count


async def test_another_server_reads_no_file_for_a_caller(file):
    assert await fresh(None, directory=str(file.parent)) == []
    with pytest.raises(HttpError, match="only `pykbroker run`"):
        await fresh(None, project=str(file))


def test_a_caller_can_name_only_a_project_file_of_this_user(file, monkeypatch):
    with pytest.raises(ValueError, match=r"not a \.toml file"):
        KitProjects(True).find("orders.csv")
    real = os.stat

    def stat(path, **options):
        status = real(path, **options)
        return os.stat_result((*status[:4], 54321, *status[5:])) if path == str(file) else status

    monkeypatch.setattr(os, "stat", stat)
    with pytest.raises(ValueError, match="another user"):
        KitProjects(True).find(str(file))


@pytest.mark.slow
def test_run_applies_its_options_and_the_file_to_all_its_kits(file, tmp_path):
    write_schema(Path("texts"), "string")
    script = """
for kit in ("", f"kits/{call('kits', test='a', directory='other')['id']}/"):
    assert call(f"{kit}describe_topic", topic="orders")["partitions"] == 2
    assert [record["decoded"] for record in call(f"{kit}records", topic="orders")] == [{"id": "1"}]
print(os.environ["PYKBROKER_PROJECT"])
"""
    options = "--project=.", "--topic=orders:2", "--schemas=texts"
    with started(tmp_path, *options, sys.executable, "-c", CALL + script) as process:
        assert process.communicate() == (f"{file}\n", f"pykbroker project: {file}\n")


@pytest.mark.slow
def test_run_reports_a_mistake_once(file, tmp_path):
    file.write_text(MISTAKE)
    with started(tmp_path, "--kafka-versions=3.9,4.4", sys.executable, "-V") as process:
        output, errors = process.communicate()
    assert (process.returncode, output, errors.count("\n"), errors.count("partitons")) == (2, "", 1, 1)


@pytest.fixture
def run_pytest(file, pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")

    def run(text, *arguments):
        file.with_name("test_it.py").write_text(f"import pytest\n{text}")
        with chdir(file.parent):
            return pytester.runpytest_subprocess("-p", "pykbroker.testing.plugin", "-rN", *arguments)

    return run


@pytest.mark.slow
def test_all_fixtures_start_from_the_file_also_with_xdist_and_versions(file, run_pytest):
    tests = """
from pykbroker.testing import kafka_fixture
mine = kafka_fixture(project="other")

def test_all(kafka, kafka_session, kafka_cluster, mine):
    assert [len(each.records("orders")) for each in (kafka, kafka_session, kafka_cluster)] == [1, 1, 1]
    assert mine.topics() == ["other"]
    with pytest.raises(Exception, match="segment.bytes"):
        kafka.create_topic("small", settings={"segment.bytes": 1024})

@pytest.mark.kafka(project=False)
def test_none(kafka):
    assert kafka.topics() == []

@pytest.mark.kafka(project_records=False)
def test_empty(kafka):
    assert (kafka.topics(), kafka.records("orders")) == (["orders"], [])
"""
    result = run_pytest(tests, "-p", "xdist.plugin", "-n1", "--kafka-versions=4.4")
    result.assert_outcomes(passed=3)
    assert result.outlines.count(f"pykbroker project: {file}") == 1


@pytest.mark.slow
def test_pytest_reports_a_mistake_once_and_can_avoid_the_file(file, run_pytest):
    file.write_text(MISTAKE)
    tests = "@pytest.mark.parametrize('n', [1, 2])\ndef test(kafka, n): assert kafka.topics() == {}".format
    result = run_pytest(tests([]))
    assert (result.ret, result.stdout.str().count("partitons")) == (1, 1)
    run_pytest(tests([]), "--kafka-no-project").assert_outcomes(passed=2)
    run_pytest(tests(["other"]), "--kafka-project", "other").assert_outcomes(passed=2)
