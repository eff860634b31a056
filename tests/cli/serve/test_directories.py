"""How data directories are printed, and the suggested `rm` command that deletes them."""

import errno
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.coordinator.group.ended_members.process_files import ProcessFiles
from pykbroker.cli.serve.directories import shown, temporary_directory, wipe_command
from pykbroker.system.socket_holders import Holder, Search


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("HOME", str(tmp_path))
    return tmp_path


@pytest.fixture
def data(home: Path) -> Path:
    """A data directory with the files that a broker creates."""
    folder = home / "my data"
    partition = folder / "orders-0"
    partition.mkdir(parents=True)
    (partition / "partition.metadata").touch()
    (folder / "__cluster_metadata-0").mkdir()
    (folder / "__cluster_metadata-0" / "quorum-state").touch()
    (folder / f"clicks-1.{32 * 'a'}-delete").mkdir()
    for name in (".lock", "meta.properties", "recovery-point-offset-checkpoint", "bootstrap.checkpoint"):
        (folder / name).touch()
    return folder


def test_a_path_can_be_pasted_into_a_shell(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert shown(f"{home}/kafka") == "~/kafka"
    assert shown(f"{home}/my data") == "~/'my data'"
    assert shown("/var/lib/it's") == "'/var/lib/it'\"'\"'s'"
    monkeypatch.chdir("/var")
    assert shown("lib") == "/var/lib"


def test_an_unprintable_path_is_escaped_and_gets_no_wipe_command(home: Path) -> None:
    (home / "a\nb").mkdir()
    assert shown(f"{home}/a\nb") == r"~/'a\nb'"
    assert wipe_command([f"{home}/a\nb"]) is None


@pytest.mark.program("rm")
def test_the_command_wipes_the_data(home: Path, data: Path) -> None:
    command = wipe_command([str(data), f"{data}/"])
    assert command == "rm -r ~/'my data'"
    subprocess.run(command, shell=True, check=True)
    assert not data.exists()


@pytest.mark.slow
def test_a_real_brokers_directory_gets_a_wipe_command(tmp_path: Path) -> None:
    folder = tmp_path / "data"
    command = [sys.executable, "-m", "pykbroker", "--host", "127.0.0.1", "--port", "0", "--data-dir", str(folder)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline().startswith("pykbroker ready")
        while_it_runs = wipe_command([str(folder)])
        process.terminate()
    assert while_it_runs == wipe_command([str(folder)]) == "rm -r ~/data"


def test_the_wipe_command_for_a_symlink_names_its_target(home: Path, data: Path) -> None:
    os.symlink(data, home / "link")
    assert wipe_command([str(home / "link")]) == "rm -r ~/'my data'"


@pytest.mark.parametrize("name", ["thesis.txt", "src/", "backup-2024/", ".git/"])
def test_a_directory_with_foreign_files_gets_no_wipe_command(name: str, data: Path) -> None:
    (data / name).mkdir() if name.endswith("/") else (data / name).touch()
    assert wipe_command([str(data)]) is None


def test_a_cluster_has_one_directory_to_wipe(home: Path) -> None:
    for name in ("controller", "broker-1", "broker-2"):
        (home / "cluster" / name).mkdir(parents=True)
        (home / "cluster" / name / "meta.properties").touch()
    (home / "cluster" / ".lock").touch()
    assert wipe_command([f"{home}/cluster"]) == "rm -r ~/cluster"


@pytest.mark.parametrize("node", ["", "broker-1"])
def test_the_members_files_are_deleted_with_temporary_data(monkeypatch, tmp_path, node):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    entries = {("g", "m"): frozenset({Holder(os.getpid(), "app", Search.started(os.getpid()))})}
    with temporary_directory() as folder:
        Path(folder, node).mkdir(exist_ok=True)
        Path(folder, node, "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=ours\n")
        for cluster_id in ("ours", "another"):
            ProcessFiles(cluster_id).write(entries)
    assert (ProcessFiles("ours").read(entries), ProcessFiles("another").read(entries)) == ({}, entries)


def test_a_missing_temporary_directory_is_reported_in_one_line(monkeypatch: pytest.MonkeyPatch) -> None:
    """This happens in a container with a read-only file system."""

    def refuse() -> None:
        raise FileNotFoundError(errno.ENOENT, "No usable temporary directory found in ['/tmp', '/']")

    monkeypatch.setattr(tempfile, "gettempdir", refuse)
    with pytest.raises(ConfigError) as caught, temporary_directory():
        pass
    assert str(caught.value) == (
        "--ephemeral: No usable temporary directory found in ['/tmp', '/']; set TMPDIR to a writable directory"
    )
