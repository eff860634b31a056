import pytest

from compat_tests.ended_members.scene import Scene
from pykbroker.broker.coordinator.group.ended_members import processes_loop
from pykbroker.system import socket_holders


@pytest.fixture
def scene(monkeypatch, tmp_path):
    find = processes_loop._timed_search

    def find_and_record(connections, *others):
        try:
            return find(connections, *others)
        finally:
            scene.searched.extend(connection[3] for connection in connections)

    monkeypatch.setattr(processes_loop, "_timed_search", find_and_record)
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    with Scene(tmp_path / "runtime") as scene:
        yield scene


@pytest.fixture(params=[pytest.param("ProcSearch", marks=pytest.mark.linux), "PsutilSearch"])
def each_search(request, monkeypatch):
    monkeypatch.setattr(socket_holders, "Search", getattr(socket_holders, request.param))
