"""A broker whose compiled loop cannot be loaded uses plain Python, and says so."""

import os
from pathlib import Path

import pytest
from confluent_kafka import Producer

from tests.support.http_broker import served
from tools import build_hook
from tools.environment import ROOT

pytestmark = [pytest.mark.own_broker, pytest.mark.linux, pytest.mark.program("cc")]
UNKNOWN_PROCESSOR = b"\xff\xff"  # for the field e_machine of the ELF header
DAMAGE = {
    "another processor": lambda library: library[:18] + UNKNOWN_PROCESSOR + library[20:],
    "truncated headers": lambda library: library[:100],
    "truncated code": lambda library: library[:4096],
    "missing symbol": lambda library: library.replace(b"PyModule", b"NoModule"),
    "missing function": lambda library: library.replace(b"walk_step", b"walk_stop"),
}


@pytest.fixture(scope="module")
def compiled(tmp_path_factory):
    """Returns the folder of a compiled copy of the package, and the path and content of its library."""
    folder = tmp_path_factory.mktemp("compiled")
    [library] = build_hook.Workspace(folder, build_hook.REQUESTED_TIMEOUT_SECONDS).compile(ROOT)
    return folder, Path(library), Path(library).read_bytes()


def build_line(folder):
    """Writes a record to a broker that runs from `folder`, and returns the line about the build from its log."""
    variables = os.environ | {"PYTHONPATH": str(folder)}
    with (folder / "log").open("wb") as log, served(cwd=folder, env=variables, stderr=log) as broker:
        errors = []
        producer = Producer({"bootstrap.servers": broker.bootstrap})
        producer.produce("orders", b"tea", on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        assert errors == [None]
    [line] = [line for line in (folder / "log").read_text("utf-8", "replace").splitlines() if ', build "' in line]
    return line


def test_an_intact_library_is_used(compiled):
    folder, library, content = compiled
    library.write_bytes(content)
    line = build_line(folder)
    assert " INFO " in line
    assert line.endswith('build "records": the loops over records are compiled')


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_library_is_reported_and_not_used(compiled, damage):
    folder, library, content = compiled
    library.write_bytes(DAMAGE[damage](content))
    line = build_line(folder)
    assert " WARN" in line
    assert 'build "plain": the loops over records run as plain Python' in line
    assert library.name in line
