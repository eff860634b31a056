"""Processes find each other although /tmp is read-only."""

import os
from types import SimpleNamespace

import pytest

from pykbroker.system import runtime
from pykbroker.workbench.discovery.running import RunningBroker, published, running

pytestmark = pytest.mark.linux
BROKER = RunningBroker("http://127.0.0.1:1", "token", ["localhost:1"])


@pytest.fixture
def make_tmp_read_only(tmp_path, monkeypatch):
    monkeypatch.delenv(runtime.VARIABLE, raising=False)
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    for name, folder in (("_TEMPORARY", tmp_path / "tmp"), ("_SHARED_MEMORY", tmp_path / "shm")):
        folder.mkdir()
        monkeypatch.setattr(runtime, name, str(folder))
    return lambda: monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=os.ST_RDONLY))


def test_a_broker_is_published_in_shared_memory(make_tmp_read_only, tmp_path):
    make_tmp_read_only()
    with published(BROKER):
        assert running() == [BROKER]
        assert list(tmp_path.glob("shm/*/*.card"))
        assert not list(tmp_path.glob("tmp/*"))


def test_a_command_in_a_sandbox_still_finds_a_broker_outside(make_tmp_read_only, tmp_path):
    with published(BROKER):
        assert not list(tmp_path.glob("shm/*"))
        make_tmp_read_only()
        assert running() == [BROKER]
        next(tmp_path.glob("tmp/*")).chmod(0o777)
        assert running() == []
