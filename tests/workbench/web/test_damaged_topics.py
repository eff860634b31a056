"""The registry and the HTTP API's readers with a damaged batch."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from pykbroker.cli.offline import check_dir
from pykbroker.record.batch import iterate_frames
from tests.broker.log.inspection.checking import flip
from tests.support import http_broker
from tests.support.http_broker import served
from tests.workbench.registry.memory import record
from tests.workbench.web.test_registry import register, send

pytestmark = pytest.mark.slow
SCHEMAS = [record({"name": name, "type": "int"}) for name in ("first", "second", "third")]


def test_a_damaged_schema_is_not_served_and_its_id_is_not_reissued(tmp_path, monkeypatch):
    monkeypatch.setattr(http_broker, "COMMAND", [part for part in http_broker.COMMAND if part != "--ephemeral"])
    options = ("--data-dir", str(tmp_path))
    with served(*options) as api:
        assert [register(f"{api.url}/registry", f"s{number}", SCHEMAS[number]) for number in (0, 1)] == [1, 2]
    path = tmp_path / "_schemas-0" / f"{0:020}.log"
    flip(path, path.read_bytes().index(b"second"))
    position = list(iterate_frames(path.read_bytes()))[-1][0]
    with served(*options) as api:
        assert send(f"{api.url}/registry", "GET /schemas/ids/1")[0] == 200
        for request in ("GET /schemas/ids/2", "GET /subjects"):
            status, body = send(f"{api.url}/registry", request)
            assert status == 500
            assert f"{path}, byte {position}" in body["message"]
        assert register(f"{api.url}/registry", "s2", SCHEMAS[2]) == 50001
        assert "is damaged" in str(api.ask("/api/records", {"topic": "_schemas"}))
    assert check_dir.main(["--repair", str(tmp_path)]) == 0
    with served(*options) as api:
        assert "second" in send(f"{api.url}/registry", "GET /schemas/ids/2")[1]["schema"]


def test_no_id_is_assigned_until_the_schemas_that_recovery_has_set_aside_are_loaded(tmp_path, monkeypatch):
    monkeypatch.setattr(http_broker, "COMMAND", [part for part in http_broker.COMMAND if part != "--ephemeral"])
    options = ("--data-dir", str(tmp_path / "data"))
    with served(*options) as api:
        assert [register(f"{api.url}/registry", f"s{number}", SCHEMAS[number]) for number in (0, 1)] == [1, 2]
    path = tmp_path / "data" / "_schemas-0" / f"{0:020}.log"
    flip(path, path.read_bytes().index(b"first"))
    path.with_suffix(".index").unlink()  # the next start recovers the segment, as after a crash
    (tmp_path / "schemas").mkdir()
    (tmp_path / "schemas" / "s2.avsc").write_text(SCHEMAS[2])
    command = [*http_broker.COMMAND, "--stop-with-stdin", *options, "--schemas", str(tmp_path / "schemas")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"", "the broker must not get ready"
        assert b"lacks the schemas in that file" in process.stderr.read()
    with served(*options) as api:
        url = f"{api.url}/registry"
        assert register(url, "s2", SCHEMAS[2]) == 42205
        message = send(url, "PUT /config", {"compatibility": "NONE"})[1]["message"]
        copy = re.search(r"in the file (\S+\.zip)", message)[1]
        subprocess.run([sys.executable, "-m", "pykbroker", "load", copy, "-b", api.bootstrap], check=True)
        assert [register(url, f"s{number}", SCHEMAS[number]) for number in (0, 1, 2)] == [1, 2, 42205]
        os.unlink(copy)
        assert register(url, "s2", SCHEMAS[2]) > 1_000_000_000  # the damaged record may have had any id


def test_a_schema_that_ends_in_zeros_skips_ids_only_if_it_was_acknowledged(tmp_path, monkeypatch):
    monkeypatch.setattr(http_broker, "COMMAND", [part for part in http_broker.COMMAND if part != "--ephemeral"])
    data, segment = tmp_path / "data", f"_schemas-0/{0:020}.log"
    with served("--data-dir", str(data)) as api:
        for number, name in enumerate(("torn", "acknowledged")):
            assert register(f"{api.url}/registry", f"s{number}", SCHEMAS[number]) == number + 1
            shutil.copytree(data, tmp_path / name, ignore=shutil.ignore_patterns("*.tmp", ".lock"))
    for name, expected in (("acknowledged", True), ("torn", False)):
        (tmp_path / name / segment).write_bytes((data / segment).read_bytes()[:-40] + bytes(40))
        with served("--data-dir", str(tmp_path / name)) as api:
            assert (register(f"{api.url}/registry", "s2", SCHEMAS[2]) > 1_000_000_000) == expected
