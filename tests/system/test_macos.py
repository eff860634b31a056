"""Behaviour that is specific to macOS, tested with fake system calls."""

import ctypes
import errno
import os
import select
import socket
import subprocess
import sys
from types import SimpleNamespace

import pytest

from pykbroker import system
from pykbroker.broker.log.files import Files

# Windows has neither this module nor fcntl.
resource = pytest.importorskip("resource")
macos = pytest.importorskip("tests.support.like_macos.macos_imitation")


@pytest.fixture
def mac(monkeypatch):
    mac = SimpleNamespace(calls=[], error=None)

    def control(fd, command):
        mac.calls.append(command)
        if mac.error:
            raise OSError(mac.error, os.strerror(mac.error))

    macos.imitate_flushes(monkeypatch, lambda fd: mac.calls.append("fsync"), control)
    return mac


def test_files_and_directories_are_flushed_through_the_drives_cache(mac, tmp_path):
    Files().fsync(1)
    Files().fsync_directory(str(tmp_path))
    assert mac.calls == [macos.FULL_SYNC, macos.FULL_SYNC]


def test_a_network_file_system_falls_back_to_fsync(mac):
    mac.error = errno.ENOTSUP
    Files().fsync(1)
    assert mac.calls == [macos.FULL_SYNC, "fsync"]


def test_a_disk_error_is_not_hidden_by_the_fallback(mac):
    mac.error = errno.EIO
    with pytest.raises(OSError, match=os.strerror(errno.EIO)):
        Files().fsync(1)
    assert mac.calls == [macos.FULL_SYNC]


@pytest.mark.parametrize("reported", [resource.RLIM_INFINITY, 1_048_576])
def test_the_open_files_limit_includes_the_kernels_cap(reported, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(resource, "getrlimit", lambda _: (reported, resource.RLIM_INFINITY))
        patch.setattr(ctypes, "CDLL", lambda _: SimpleNamespace(getdtablesize=lambda: 24_576))
        macos.imitate_platform(patch)
        limit = system.open_files_limit()
    assert limit == 24_576


@pytest.mark.slow
def test_a_kit_is_not_limited_to_256_open_files():
    script = """
import resource
from pykbroker.testing import KafkaBroker
resource.setrlimit(resource.RLIMIT_NOFILE, (256, 4096))
for process in (True, False):
    with KafkaBroker(process=process, topics={"wide": 300}) as broker:
        for partition in range(300):
            broker.produce("wide", b"x", partition=partition)
    print(resource.getrlimit(resource.RLIMIT_NOFILE)[0])
"""
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    assert (result.stdout.split(), result.stderr) == (["256", "1024"], "")


def test_a_file_is_sent_without_sendfile(monkeypatch, tmp_path):
    data, received = os.urandom(1 << 20), b""
    (tmp_path / "segment").write_bytes(data)
    ours, theirs = socket.socketpair()
    with ours, theirs, open(tmp_path / "segment", "rb") as file, monkeypatch.context() as patch:
        ours.setblocking(False)
        ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 8192)
        patch.delattr(os, "sendfile")
        macos.imitate_platform(patch)
        while left := 500_000 - len(received):
            sent = system.send_file(ours.fileno(), file.fileno(), 3 + len(received), left)
            received += theirs.recv(sent, socket.MSG_WAITALL)
        assert system.send_file(ours.fileno(), file.fileno(), len(data), 1) == 0
    assert received == data[3:500_003]


def test_more_sockets_are_checked_than_one_poll_accepts(monkeypatch):
    class Poll(dict):
        register = dict.__setitem__

        def poll(self, timeout):
            if len(self) > 10_240:
                raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
            return [(fd, select.POLLHUP) for fd in self if fd % 3]

    monkeypatch.setattr(select, "poll", Poll)
    assert system.hung_up(range(11_000)) == [fd for fd in range(11_000) if fd % 3]
