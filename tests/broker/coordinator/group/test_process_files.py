import os
import shutil
import time
import tracemalloc

import pytest

from pykbroker.broker.coordinator.group.ended_members import process_files
from pykbroker.broker.coordinator.group.ended_members.containers_loop import Container
from pykbroker.broker.coordinator.group.ended_members.process_files import MAX_AGE_SECONDS, ProcessFiles
from pykbroker.system import socket_holders
from pykbroker.system.socket_holders import Holder, PidScope, pid_scope

KEY, OTHER = ("billing/..", "member-1"), ("billing/..", "member-2")
FILES = ProcessFiles("cluster")


@pytest.fixture
def holders():
    return frozenset({Holder(os.getpid(), "app", socket_holders.Search.started(os.getpid()))})


@pytest.fixture
def file(tmp_path, monkeypatch, holders):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    FILES.write({KEY: holders})
    assert FILES.read([KEY, OTHER]) == {KEY: holders}
    (path,) = tmp_path.glob("runtime/members/*")
    return path


def test_member_without_processes_has_no_file(file):
    FILES.write({KEY: frozenset(), OTHER: frozenset()})
    assert not list(file.parent.iterdir())


@pytest.mark.usefixtures("file")
def test_another_cluster_does_not_see_the_file():
    assert not ProcessFiles("another").read([KEY])


@pytest.mark.slow
def test_damaged_file_is_ignored(file, monkeypatch):
    monkeypatch.setattr(process_files, "MAX_WRITE_SECONDS", float("inf"))
    content = file.read_bytes()
    for at in range(len(content)):
        for damaged in (content[:at], content[:at] + bytes([content[at] ^ 1]) + content[at + 1 :]):
            file.write_bytes(damaged)
            assert not FILES.read([KEY])
    file.write_bytes(content)
    assert FILES.read([KEY])


@pytest.mark.parametrize("content", [b"{}", b"1", b"\xff", b"[1, 2, 3, 4, 5]"])
def test_file_in_another_format_is_ignored(file, content):
    file.write_bytes(process_files._digest(content).encode() + b" " + content)
    assert not FILES.read([KEY])


def test_folder_in_place_of_a_file_is_ignored(file, holders):
    file.unlink()
    file.mkdir()
    FILES.write({KEY: holders, OTHER: holders})
    assert FILES.read([KEY, OTHER]) == {OTHER: holders}


def test_copy_is_ignored(file, tmp_path):
    shutil.copy2(file, tmp_path / "copy")
    (tmp_path / "copy").replace(file)
    assert not FILES.read([KEY])


def test_container_is_read_in_another_scope_but_not_from_a_copy(file, tmp_path, monkeypatch):
    FILES.write({KEY: (container := Container("app.shop.", "02:00:00:00:00:01", 1.5))})
    monkeypatch.setattr(process_files, "pid_scope", lambda: PidScope("another"))
    assert FILES.read([KEY]) == {KEY: container}
    shutil.copy2(file, tmp_path / "copy")
    (tmp_path / "copy").replace(file)
    assert not FILES.read([KEY])


def test_backup_that_gets_the_old_inode_is_ignored(file, holders, monkeypatch):
    earlier = time.time() - 60
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: earlier)
        FILES.write({KEY: holders})
    assert file.exists()
    assert not FILES.read([KEY])


def test_file_of_another_member_is_ignored(file, holders):
    FILES.write({OTHER: holders})
    (other,) = set(file.parent.iterdir()) - {file}
    other.replace(file)
    assert not FILES.read([KEY])


@pytest.mark.usefixtures("file")
@pytest.mark.parametrize("field", PidScope._fields)
def test_file_of_another_scope_is_ignored(monkeypatch, field):
    scope = pid_scope()._replace(**{field: {"name": "another", "booted": 60}[field]})
    monkeypatch.setattr(process_files, "pid_scope", lambda: scope)
    assert not FILES.read([KEY])


@pytest.mark.linux
def test_scope_has_the_boot_the_pid_namespace_and_the_user():
    with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as boot:
        assert pid_scope().name.split() == [boot.read().strip(), os.readlink("/proc/self/ns/pid"), str(os.getuid())]


@pytest.mark.usefixtures("file")
def test_pid_with_another_start_time_is_ignored(holders):
    FILES.write({KEY: frozenset(holder._replace(started=1) for holder in holders)})
    assert not FILES.read([KEY])


@pytest.mark.unix
def test_folder_that_others_may_write_to_is_not_used(file, holders):
    file.parents[1].chmod(0o777)
    FILES.write({OTHER: holders})
    FILES.prune()
    assert not FILES.read([KEY])
    assert list(file.parent.iterdir()) == [file]


def test_only_old_files_are_pruned(file, holders):
    FILES.write({OTHER: holders})
    os.utime(file, (0, time.time() - MAX_AGE_SECONDS - 60))
    FILES.prune()
    assert not file.exists()
    assert FILES.read([OTHER])


def test_pruning_takes_no_memory_for_each_file_of_other_clusters(file):
    for number in range(2000):
        (other := file.with_name(str(number))).touch()
        if number % 2:
            os.utime(other, (0, time.time() - MAX_AGE_SECONDS - 60))
    tracemalloc.start()
    try:
        FILES.prune()
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < 200_000  # a list of the entries takes more than a megabyte
    assert set(os.listdir(file.parent)) == {file.name, *map(str, range(0, 2000, 2))}
