"""`reset` deletes only the data that pykbroker has created."""

import os

import pytest

from pykbroker.cli.background import remembered, wiping
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.background.holding import _mark_new
from pykbroker.cli.background.remembered import Remembered

DATA = ["meta.properties", "recovery-point-offset-checkpoint", "orders-0/partition.metadata", "broker-1/quorum-state"]
DATA += ["orders-0/acknowledged-end"]
OTHERS = ["notes.txt", "model.checkpoint", "backup-2024/photo.jpg", "ca.pem", "controller/main.py"]
# A start has taken one of the user's folders for a partition, and has renamed it.
STRAY = f"backup-2023.{'a' * 32}-stray"


def create(folder, names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()


def files(folder):
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def shop(cli, make_project):
    (project := make_project(text="")).joinpath(".pykbroker").mkdir()
    (project / ".pykbroker" / "broker.lock").touch()
    return project


def remember(shop, *options):
    remembered.save(Folder(str(shop / "pykbroker.toml")), Remembered(options))


@pytest.mark.parametrize("node", ["", "broker-2/"])
def test_only_the_brokers_files_are_deleted(cli, shop, tmp_path, node):
    create(data := tmp_path / "data", [node + name for name in OTHERS])
    _mark_new([str(data)])
    create(data, [node + name for name in (*DATA, ".lock", f"{STRAY}/{0:020}.log", f"{STRAY}/photo.jpg")])
    remember(shop, f"--data-dir={data}", *["--brokers=2"] * bool(node))
    cli(shop, "reset --yes")
    assert {name for name in files(data) if "/." not in f"/{name}"} == {
        node + name for name in (*OTHERS, f"{STRAY}/photo.jpg")
    }


def test_data_that_was_there_before_up_is_not_deleted(cli, shop, tmp_path):
    create(data := tmp_path / "kafka", DATA)
    _mark_new([str(data)])
    remember(shop, f"--set=log.dirs={data}")
    assert "has not created the data" in cli(shop, "reset --yes", 1)
    assert files(data) == set(DATA)


@pytest.mark.parametrize("link", [".pykbroker", ".pykbroker/data", ".pykbroker/data/orders-0"])
def test_nothing_is_deleted_through_a_link(cli, shop, tmp_path, link):
    create(data := shop / ".pykbroker" / "data", DATA)
    os.symlink((shop / link).rename(tmp_path / "elsewhere"), shop / link)
    message = cli(shop, "reset --yes", 1)
    assert "is a link" in message
    assert "remove the link, or replace it with what it points to" in message
    assert all((data / name).exists() for name in DATA)


def test_the_projects_folder_is_always_reset_and_the_default_directory_never(cli, shop, tmp_path):
    create(shared := tmp_path / "home" / "pykbroker", DATA)
    create(own := shop / ".pykbroker" / "data", DATA)
    remember(shop, "--ephemeral")
    cli(shop, "reset --yes")
    assert (files(shared), files(own)) == (set(DATA), {".lock"})


def test_the_files_of_a_desktop_leave_no_empty_partition(cli, shop):
    litter = [".DS_Store", "orders-0/.DS_Store", "orders-0/._partition.metadata", "broker-1/Thumbs.db"]
    create(data := shop / ".pykbroker" / "cluster", [*(f"broker-1/{name}" for name in (*DATA, ".lock")), *litter])
    create(data, ["orders-0/partition.metadata"])
    cli(shop, "reset --yes")
    assert sorted(os.listdir(data)) == [".DS_Store", ".lock"]


def test_the_check_ignores_entries_that_the_running_broker_has_just_removed(shop, monkeypatch):
    create(data := shop / ".pykbroker" / "data", DATA)
    listdir, isdir = os.listdir, os.path.isdir
    gone = ["replication-offset-checkpoint.tmp", "gone-0"]
    monkeypatch.setattr(os, "listdir", lambda path: listdir(path) + (gone if path == str(data) else []))
    monkeypatch.setattr(os.path, "isdir", lambda path: isdir(path) or str(path).endswith("gone-0"))
    wiping.check(Folder(str(shop / "pykbroker.toml")), [str(data)])
    assert files(data) == set(DATA)
