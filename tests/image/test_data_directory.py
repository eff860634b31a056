"""The choice of the data directory and the report about it, with a made-up table of mounts."""

import os
import re
import socket
import subprocess
import sys
from contextlib import nullcontext

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.image import data_directory, mounts
from pykbroker.image.data_report import report

ANONYMOUS = f"/volumes/{'a' * 64}/_data"
OF_ZOOKEEPER_MODE = "version=0\nbroker.id=1\n"


@pytest.fixture
def mount(tmp_path, monkeypatch):
    table = tmp_path / "mountinfo"
    monkeypatch.setattr(mounts, "_TABLE", table)
    monkeypatch.setattr(mounts, "_OF_THE_SYSTEM", ())  # tmp_path may be in /dev/shm

    def mount(name, source="/volumes/named/_data", kind="ext4", mode="rw"):
        (tmp_path / name).mkdir()
        point = re.sub(r"[ \t\n\\]", lambda match: f"\\{ord(match[0]):03o}", str(tmp_path / name))
        with table.open("ab") as file:
            file.write(os.fsencode(f"2 1 8:1 {source} {point} {mode} - {kind} none rw\n"))
        return tmp_path / name

    monkeypatch.setattr(data_directory, "VOLUME", mount("anonymous", ANONYMOUS))
    monkeypatch.setattr(data_directory, "_DOCKERS_MARK", table)
    return mount


def leave_data(directory, meta="node.id=1\n"):
    directory.mkdir(exist_ok=True)
    (directory / "meta.properties").write_text(meta)
    os.utime(directory / "meta.properties", (1, 1))


@pytest.mark.parametrize(
    ("name", "text", "warns"),
    [
        ("plain", "a restart, but neither", True),
        ("anonymous", "after an edit, but not", True),
        ("named/logs", "down` without -v", False),
        ("memory", "lost when the container stops", False),
    ],
)
def test_the_report_says_what_the_data_survives(mount, tmp_path, capsys, name, text, warns):
    volume = mount("named")
    mount("memory", "/", "tmpfs")
    warnings = report({"log.dirs": str(tmp_path / name)})
    assert text in capsys.readouterr().err
    assert [f"not on the volume at {volume}" in warning for warning in warnings] == [True] * warns


@pytest.mark.linux
@pytest.mark.parametrize("name", [b"my data", b"a\tb\nc\rd", rb"a\040b", "Zoë".encode(), "Zoë".encode("latin-1")])
def test_a_mount_point_may_have_any_name(mount, name):
    volume = mount(os.fsdecode(name))
    assert mounts.volumes() == [data_directory.VOLUME, volume]


def test_a_volume_of_certificates_causes_no_warning(mount):
    (mount("secrets") / "ca.pem").touch()
    assert not report({"log.dirs": str(data_directory.VOLUME)})


@pytest.fixture
def kafka(mount, monkeypatch):
    """Mounts wurstmeister's volume in a container with a generated host name."""
    monkeypatch.setattr(socket, "gethostname", lambda: "f" * 12)
    monkeypatch.setattr(data_directory, "WURSTMEISTERS", mount("kafka"))
    return data_directory.WURSTMEISTERS


def leave_earlier(kafka, *metas):
    """Leaves a directory for each content of meta.properties, the oldest first."""
    directories = [kafka / f"kafka-logs-{number:012}" for number in range(len(metas))]
    for number, (directory, meta) in enumerate(zip(directories, metas, strict=True)):
        directory.mkdir()
        (directory / "meta.properties").write_text(meta)
        os.utime(directory, (number, number))
    return directories


@pytest.mark.linux
@pytest.mark.parametrize(("node", "expected"), [("", 2), ("1", 1)])
def test_a_new_container_continues_the_newest_data_of_its_node(kafka, tmp_path, monkeypatch, node, expected):
    monkeypatch.setenv("KAFKA_BROKER_ID", node)
    earlier = leave_earlier(kafka, "node.id=1", "node.id=1", "node.id=2")
    assert data_directory.choose(str(tmp_path / "usual")) == str(earlier[expected])


@pytest.mark.linux
def test_a_scaled_container_takes_no_data_of_a_running_node_or_of_kafka(kafka, tmp_path):
    *_, running, _ = leave_earlier(kafka, "node.id=1", "node.id=1", "broker.id=2")
    hold = f"from pykbroker.image.data_directory import _claim; print(_claim({str(running)!r}), flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", hold], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout.readline() == b"True\n"
        assert data_directory.choose(str(tmp_path / "usual")) == str(kafka / f"kafka-logs-{'f' * 12}")
        other.communicate(b"\n")


@pytest.mark.linux
def test_an_unwritable_volume_stops_the_start_and_later_gets_the_data(kafka, tmp_path, monkeypatch):
    leave_data(data_directory.VOLUME)
    access = os.access
    with monkeypatch.context() as patch:  # root may write everywhere
        patch.setattr(os, "access", lambda path, mode: path != kafka and access(path, mode))
        with pytest.raises(ConfigError, match=rf"cannot write to {kafka}\. Run .* the owner of {kafka}\. "):
            data_directory.choose(str(tmp_path / "usual"))
    assert not list(kafka.iterdir())
    assert os.path.exists(f"{data_directory.choose(str(tmp_path / 'usual'))}/meta.properties")


@pytest.mark.linux
@pytest.mark.parametrize("node", ["", "1"])
def test_wurstmeisters_own_directories_are_skipped(kafka, tmp_path, monkeypatch, capsys, node):
    monkeypatch.setenv("KAFKA_BROKER_ID", node)
    ours, _ = leave_earlier(kafka, "node.id=1", OF_ZOOKEEPER_MODE)
    assert data_directory.choose(str(tmp_path / "usual")) == str(ours)
    (ours / "meta.properties").unlink()
    chosen = data_directory.choose(str(tmp_path / "usual"))
    assert chosen == str(kafka / f"kafka-logs-{'f' * 12}")
    report({"log.dirs": chosen})
    assert "KAFKA_LOG_DIRS" not in capsys.readouterr().err


@pytest.fixture
def deny_writing(monkeypatch):
    """Root may write everywhere, so a file's mode is not enough."""
    access, denied = os.access, []
    monkeypatch.setattr(os, "access", lambda path, mode: not (mode & os.W_OK and path in denied) and access(path, mode))
    return denied.append


@pytest.mark.linux
@pytest.mark.parametrize(("name", "data"), [("kafka", "kafka/kafka-logs-000000000000"), ("usual", "usual")])
def test_a_read_only_mount_stops_the_start_only_if_it_has_data(mount, tmp_path, monkeypatch, deny_writing, name, data):
    monkeypatch.setattr(data_directory, "WURSTMEISTERS", tmp_path / "kafka")
    deny_writing(scripts := mount(name, mode="ro"))
    (scripts / "init.sh").touch()
    assert data_directory.choose(str(tmp_path / "usual")) == str(data_directory.VOLUME)
    leave_data(tmp_path / data)
    deny_writing(tmp_path / data)
    with pytest.raises(ConfigError, match="Mount it read-write"):
        data_directory.choose(str(tmp_path / "usual"))


@pytest.mark.linux
@pytest.mark.parametrize("denied", ["", ".lock"])
def test_named_directories_stop_the_start_if_none_is_writable(mount, tmp_path, capsys, deny_writing, denied):
    volume = mount("named")
    (volume / ".lock").touch()
    data_directory.check_named(str(volume), has_options=False)
    deny_writing(volume / denied)
    data_directory.check_named(str(volume), has_options=True)
    data_directory.check_named(f"{volume}, {tmp_path}", has_options=False)
    assert capsys.readouterr().err.count("warning: this user cannot write") == 2
    with pytest.raises(ConfigError, match=f'user: "{volume.stat().st_uid}", or .* {re.escape(str(volume))} and its'):
        data_directory.check_named(str(volume), has_options=False)


@pytest.mark.linux
def test_a_folder_of_the_image_gets_no_new_owner(mount, tmp_path, deny_writing):
    deny_writing(tmp_path)
    with pytest.raises(ConfigError, match=re.escape(f"cannot create {tmp_path}/data. Set KAFKA_LOG_DIRS=")):
        data_directory.check_named(str(tmp_path / "data"), has_options=False)


@pytest.mark.linux
@pytest.mark.parametrize(("name", "data"), [("anonymous", "."), ("usual", "."), ("kafka", f"kafka-logs-{'f' * 12}")])
def test_data_of_zookeeper_mode_needs_a_new_volume(kafka, tmp_path, name, data):
    leave_data(directory := tmp_path / name / data, OF_ZOOKEEPER_MODE)
    advice = re.escape(f"mount a new volume at {tmp_path / name} in place")
    with pytest.raises(ConfigError, match=advice):
        data_directory.choose(str(tmp_path / "usual"))
    with pytest.raises(ConfigError, match=advice):
        data_directory.check_named(str(directory), has_options=False)
    assert (directory / "meta.properties").exists()


@pytest.mark.linux
@pytest.mark.parametrize(
    ("others", "commands"),
    [
        ({}, [f"docker rm --force $(docker ps --all --quiet --filter volume={'a' * 64})"]),
        ({"KAFKA_ZOOKEEPER_CONNECT": "zookeeper"}, []),
        ({"KAFKA_PROCESS_ROLES": "broker"}, []),
        ({"KAFKA_CONTROLLER_QUORUM_VOTERS": "2@a:9093,3@b:9093"}, []),
    ],
)
def test_only_a_single_node_gets_a_command_that_discards_its_data(
    mount, tmp_path, monkeypatch, capsys, others, commands
):
    for name, value in others.items():
        monkeypatch.setenv(name, value)
    leave_data(data_directory.VOLUME)
    data_directory.choose(str(tmp_path / "usual"))
    assert capsys.readouterr().err == "pykbroker: this container continues with the data of an earlier one\n"
    monkeypatch.setenv("KAFKA_BROKER_ID", "2")
    with pytest.raises(ConfigError, match=r"its node\.id is 1") as raised:
        data_directory.choose(str(tmp_path / "usual"))
    assert re.findall("`(.*?)`", str(raised.value)) == commands


def test_an_empty_start_names_other_data(mount, capsys):
    volume = mount("named")
    leave_data(volume / "data-1")
    report({"log.dirs": str(volume / "data-2")})
    assert f"{volume}/data-1 has the data of node 1" in capsys.readouterr().err
    with pytest.raises(ConfigError, match=re.escape(f"KAFKA_LOG_DIRS={volume}/data-1")):
        report({"log.dirs": str(volume)})


@pytest.mark.parametrize(
    ("variable", "value", "is_kept"),
    [
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@other:9093", True),
        ("KAFKA_PROCESS_ROLES", "controller, broker", True),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@a:9093,2@b:9093", False),
        ("KAFKA_NODE_ID", "2", False),
        ("KAFKA_CFG_PROCESS_ROLES", "broker", False),
        ("KAFKA_ZOOKEEPER_CONNECT", "zookeeper", False),
    ],
)
def test_inherited_data_stops_a_start_that_does_not_fit(mount, tmp_path, monkeypatch, variable, value, is_kept):
    usual, volume = tmp_path / "kafka-logs", data_directory.VOLUME
    usual.mkdir()
    assert data_directory.choose(str(usual)) == str(volume)
    leave_data(volume)
    monkeypatch.setenv(variable, value)
    with nullcontext() if is_kept else pytest.raises(ConfigError, match="undo that change"):
        assert data_directory.choose(str(usual)) == str(volume)
    assert (usual / "meta.properties").exists()
    monkeypatch.delenv(variable)
    assert data_directory.choose(str(usual)) == str(volume)
