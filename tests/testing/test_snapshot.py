"""Kits start from a snapshot: as KafkaBroker, as pytest fixtures, and over HTTP."""

import os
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
    pack(nodes.folder if brokers else f"{nodes.folder}/1", brokers, str(path))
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


def test_the_project_adds_only_its_settings_and_types(file):
    with KafkaBroker(snapshot=file, project=file.parent, topics=["orders", "more"]) as kafka:
        assert (kafka.topics(), kafka.describe_topic("more").partitions) == (["more", "orders"], 4)
        assert sorted(record.decoded_key for record in kafka.records("orders")) == [1, 2]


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
        KitProjects(True).find_snapshot(str(file), None)
