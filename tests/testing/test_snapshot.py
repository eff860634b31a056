"""Kits start from a snapshot: as KafkaBroker, as pytest fixtures, and over HTTP."""

import os
import shutil
from pathlib import Path

import pytest

from pykbroker.broker.node.snapshot.file import pack
from pykbroker.testing import ConfigError, KafkaBroker
from pykbroker.workbench.admin.records.read import records
from pykbroker.workbench.kit_server.kit_projects import KitProjects, ServedKitProjects
from pykbroker.workbench.web.messages import HttpError
from tests.testing.test_project import fresh

pytestmark = pytest.mark.slow
PROJECT = """
settings = { "num.partitions" = 4 }
topics.orders = { partitions = 2, records = "orders.csv", key = "id", key_type = "long" }
topics.deleted = { records = "orders.csv" }
"""


def save(kafka, path):
    """Stops the kit, and returns the path of its snapshot."""
    kafka.stop()
    nodes = kafka._running._nodes
    brokers = len(nodes.all) if nodes.controller else 0
    pack(nodes.folder if brokers else f"{nodes.folder}/{min(nodes.all)}", brokers, str(path))
    return path


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    folder = tmp_path_factory.mktemp("snapshot")
    (folder / "pykbroker.toml").write_text(PROJECT, encoding="utf-8")
    (folder / "orders.csv").write_text("id\n1\n", encoding="utf-8")
    with KafkaBroker(project=folder) as kafka:
        kafka.produce("orders", "later", key=2)
        kafka.delete_topic("deleted")
        return save(kafka, folder / "bug.zip")


@pytest.mark.parametrize("process", [False, True])
def test_each_kit_has_the_saved_state(file, process, monkeypatch):
    content = file.read_bytes()
    for _ in range(2):
        monkeypatch.chdir(file.parent)
        kafka = KafkaBroker(snapshot="bug.zip", process=process)
        monkeypatch.chdir("..")
        with kafka:
            assert len(kafka.records("orders")) == 2
            kafka.produce("orders", "of the test")
    assert file.read_bytes() == content


@pytest.mark.parametrize("project_records", [True, False])
def test_the_project_adds_the_topics_that_the_snapshot_lacks(file, project_records):
    options = {"project": file.parent, "project_records": project_records, "topics": ["orders", "more"]}
    with KafkaBroker(snapshot=file, **options) as kafka:
        assert (kafka.topics(), kafka.describe_topic("more").partitions) == (["deleted", "more", "orders"], 4)
        assert sorted(record.decoded_key for record in kafka.records("orders")) == [1, 2]
        assert len(kafka.records("deleted")) == project_records


def test_the_project_adds_its_schemas_after_those_of_the_snapshot(tmp_path):
    with KafkaBroker() as kafka:
        saved = kafka.register_schema("counts-value", '"int"')
        file = save(kafka, tmp_path / "bug.zip")
    project = 'schemas = "."\ntopics.audit = { records = "audit.jsonl", schema = "audit-value" }'
    (tmp_path / "pykbroker.toml").write_text(project, encoding="utf-8")
    (tmp_path / "audit.jsonl").write_text('{"id": 7}\n', encoding="utf-8")
    audit = '{"type": "record", "name": "Audit", "fields": [{"name": "id", "type": "int"}]}'
    (tmp_path / "audit-value.avsc").write_text(audit, encoding="utf-8")
    (counts := tmp_path / "counts-value.avsc").write_text('"long"', encoding="utf-8")
    with KafkaBroker(snapshot=file, project=tmp_path) as kafka:
        assert kafka.register_schema("later", '"boolean"') == saved + 3
        assert kafka.register_schema("counts-value", '"int"') == saved
        assert [record.decoded for record in kafka.records("audit")] == [{"id": 7}]
    counts.write_text('"string"', encoding="utf-8")
    with pytest.raises(ConfigError, match=r"does not fit the snapshot: .*counts-value\.avsc"):
        KafkaBroker(snapshot=file, project=tmp_path).start()


@pytest.fixture
def checkout(file, tmp_path):
    """A repository with the saved snapshot `stuck`, and with bug.zip beside its project file."""
    for folder in (".git", "tests", ".pykbroker/snapshots"):
        (tmp_path / folder).mkdir(parents=True)
    for name in ("pykbroker.toml", ".pykbroker/broker.lock"):
        (tmp_path / name).touch()
    for name in ("bug.zip", ".pykbroker/snapshots/stuck.zip"):
        shutil.copyfile(file, tmp_path / name)
    return tmp_path


async def test_a_name_is_a_saved_snapshot_of_the_checkout_over_http(checkout):
    for project in (True, False):
        options = {"snapshot": "stuck", "directory": str(checkout / "tests"), "project": project}
        assert len(await fresh(KitProjects(True), records, {"topic": "orders"}, **options)) == 2


def test_a_name_is_a_saved_snapshot_of_the_checkout(checkout, monkeypatch):
    monkeypatch.chdir(checkout / "tests")
    with KafkaBroker(snapshot="stuck") as kafka:
        assert len(kafka.records("orders")) == 2
    with pytest.raises(ConfigError, match=r"snapshots.typo\.zip\. `pykbroker snapshot list`"):
        KafkaBroker(snapshot="typo")


@pytest.mark.parametrize("snapshot", ["bug.zip", "stuck"])
@pytest.mark.parametrize("has_project", [True, False])
def test_the_marker_finds_its_snapshot_from_any_folder(checkout, request, monkeypatch, snapshot, has_project):
    monkeypatch.chdir(checkout.parent)
    if not has_project:
        monkeypatch.setattr(request.config, "_rootpath", checkout)
    request.applymarker(pytest.mark.kafka(snapshot=snapshot, project=has_project and checkout))
    assert len(request.getfixturevalue("kafka").records("orders")) == 2


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"brokers": 3}, "a snapshot of 1 broker, but the kit is to have 3: leave out `brokers`"),
        ({"snapshot": "missing.zip"}, "there is no file .*missing.zip"),
        ({"snapshot": __file__}, "is not a snapshot"),
        ({"settings": {"log.dirs": "data"}}, "leave out log.dirs"),
    ],
)
def test_options_that_do_not_fit(file, options, message):
    with pytest.raises(ConfigError, match=message):
        KafkaBroker(**{"snapshot": file, **options}).start()


def test_the_marker(file, request):
    request.applymarker(pytest.mark.kafka(snapshot=file, project=file.parent))
    assert len(request.getfixturevalue("kafka").records("orders")) == 2


async def test_a_kit_over_http(file):
    options = {"snapshot": "bug.zip", "directory": str(file.parent)}
    assert len(await fresh(KitProjects(True), records, {"topic": "orders"}, **options)) == 2
    for projects in (None, ServedKitProjects(None, has_remote_clients=True)):
        with pytest.raises(HttpError, match="snapshot: "):
            await fresh(projects, **options)
    with pytest.raises(ValueError, match=r"snapshot: .* is not a \.zip file"):
        await fresh(KitProjects(False), snapshot=__file__)


@pytest.mark.unix
def test_a_caller_can_name_only_a_snapshot_of_this_user(file, monkeypatch):
    stat = os.stat

    def of_stranger(path, **options):
        fields = list(status := stat(path, **options))
        return os.stat_result([*fields[:4], 54321, *fields[5:]]) if Path(path) == file else status

    monkeypatch.setattr(os, "stat", of_stranger)
    with pytest.raises(ValueError, match="belongs to another user"):
        KitProjects(True).find_snapshot(str(file), None, None)
