"""The cached check of a large project gives the result of a new check, whatever has changed since."""

import os
import sys
from decimal import Decimal
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.clock import SystemClock
from pykbroker.workbench.admin.project import cache, prepare, preparing
from pykbroker.workbench.admin.project.kept import KeptRecords
from pykbroker.workbench.admin.project.packing import Unpackable, pack, unpack
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord, name_bytes

DAY_MS = 86_400_000
PROJECT = """schemas = "schemas"
[topics.orders]
records = "orders.jsonl"
schema = "orders-value"
[topics.saved]
records = "saved.jsonl"
[topics.typed]
value_type = "types/typed.proto"
"""
FILES = {
    "pykbroker.toml": PROJECT,
    "orders.jsonl": '{"id": 1}\n',
    "schemas/orders-value.avsc": '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
    "types/typed.proto": 'syntax = "proto3"; import "part.proto"; message Typed { Part part = 1; }',
    "part.proto": 'syntax = "proto3"; message Part { int32 a = 1; }',
}
# Each replaces a text in a file, and keeps the file's size and time if it can.
EDITS = {
    "record": ("orders.jsonl", "1", "2"),
    "bad record": ("orders.jsonl", '"id"', '"di"'),
    "schema": ("schemas/orders-value.avsc", '"long"', '"int" '),
    "import": ("part.proto", " a =", " b ="),
    "nearer import": ("types/part.proto", "", 'syntax = "proto3"; message Part { int32 c = 1; }'),
    "declaration": ("pykbroker.toml", 'schema = "orders-value"', 'schema = "orders-value"\npartitions = 2'),
    "new schema": ("schemas/other-value.avsc", "", '"string"'),
    "touch": ("orders.jsonl", "", ""),
}


@pytest.fixture(autouse=True, scope="module")
def every_project_is_large():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(cache, "MIN_FILES", 0)
        yield


class Checkout:
    def __init__(self, folder, patch):
        self.folder, self.patch, self.now, self.checks, self.config = folder, patch, 2_000 * DAY_MS, 0, {}
        for name, text in FILES.items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(text)
        record = NewRecord(b"v", None, [], 0, self.now - 6 * DAY_MS)
        lines = saved_topic.head_line("saved", 1, {}), saved_topic.record_line(record), saved_topic.END_LINE
        (folder / "saved.jsonl").write_text("".join(lines))
        for name in ("XDG_DATA_HOME", "LOCALAPPDATA"):
            patch.setenv(name, str(folder / "home"))
        patch.setattr(SystemClock, "wall_ms", lambda _: self.now)
        check = preparing._check

        def counted(*arguments):
            self.checks += 1
            return check(*arguments)

        patch.setattr(preparing, "_check", counted)

    def stored(self):
        return list(self.folder.glob("home/*/checked-projects/*"))

    def change(self, change):
        if change == "two days":
            self.now += 2 * DAY_MS
        elif change == "setting":
            self.config = {"log.cleanup.policy": "compact"}
        elif change == "damage":
            for path in self.stored():
                path.write_bytes(path.read_bytes()[:-9])
        elif change == "delete":
            (self.folder / "orders.jsonl").unlink(missing_ok=True)
        else:
            name, old, new = EDITS[change]
            if (path := self.folder / name).exists() and new not in (text := path.read_text()):
                before = path.stat()
                path.write_text(text.replace(old, new))
                os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
            elif not old:
                path.write_text(path.read_text() if path.exists() else new)

    def result(self):
        warnings = []
        try:
            project = read_project(str(self.folder / "pykbroker.toml"))
            state = prepare(project, {}, warnings.append, config=BrokerConfig(self.config))
        except ConfigError as error:
            return str(error)
        topics = {name: topic._replace(records=None) for name, topic in state.topics.items()}
        files = {name: (each.digest, list(each.kept), each.summary, each.extent) for name, each in state.files.items()}
        return topics, files, list(state.schemas.entries), state.registry_records, state.types, warnings

    def uncached_result(self):
        with self.patch.context() as patch:
            patch.setattr(cache, "MIN_FILES", 1000)
            return self.result()


@pytest.mark.slow
@settings(max_examples=30)
@given(st.lists(st.sampled_from([*EDITS, "two days", "setting", "damage", "delete"]), min_size=1, max_size=3))
def test_a_cached_result_equals_a_new_one(tmp_path_factory, changes):
    with pytest.MonkeyPatch.context() as patch:
        checkout = Checkout(tmp_path_factory.mktemp("project"), patch)
        checkout.result()
        for change in changes:
            checkout.change(change)
            assert checkout.result() == checkout.uncached_result()


@pytest.mark.parametrize("change", [*EDITS, "two days", "setting", "damage"])
def test_only_a_change_of_content_causes_a_new_check(tmp_path, monkeypatch, change):
    checkout = Checkout(tmp_path, monkeypatch)
    assert checkout.result() == checkout.result()
    assert checkout.checks == 1
    checkout.change(change)
    checkout.result()
    assert checkout.checks == (1 if change in ("touch", "two days") else 2)


def test_a_limit_on_the_age_of_records_causes_a_new_check(tmp_path, monkeypatch):
    checkout = Checkout(tmp_path, monkeypatch)
    checkout.config["log.message.timestamp.before.max.ms"] = "86400000"
    checkout.result()
    checkout.change("two days")
    checkout.result()
    assert checkout.checks == 2


def test_other_code_checks_again(tmp_path, monkeypatch):
    checkout = Checkout(tmp_path, monkeypatch)
    checkout.result()
    monkeypatch.setattr(cache, "_code", lambda: "another")
    checkout.result()
    assert (checkout.checks, len(checkout.stored())) == (2, 1)


def test_a_file_that_changes_during_the_check_is_not_cached(tmp_path, monkeypatch):
    checkout, check = Checkout(tmp_path, monkeypatch), preparing._check

    def then_edit(*arguments):
        result = check(*arguments)
        (tmp_path / "orders.jsonl").write_text('{"id": 22}\n')
        return result

    monkeypatch.setattr(preparing, "_check", then_edit)
    checkout.result()
    assert not checkout.stored()


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no such modes")
def test_a_folder_that_others_can_write_to_is_not_read(tmp_path, monkeypatch):
    checkout = Checkout(tmp_path, monkeypatch)
    checkout.result()
    [file] = checkout.stored()
    assert file.stat().st_mode & 0o077 == 0
    file.parent.chmod(0o777)
    checkout.result()
    assert checkout.checks == 2


def test_a_home_that_cannot_be_written_to_changes_nothing(tmp_path, monkeypatch):
    checkout = Checkout(tmp_path, monkeypatch)
    Path(tmp_path, "home").write_text("a file")
    assert checkout.result() == checkout.uncached_result()
    assert not isinstance(checkout.result(), str)


data = st.none() | st.binary(max_size=5)
numbers = st.none() | st.integers(-1, 2**63 - 1)
headers = st.none() | st.lists(st.tuples(st.text(max_size=3) | st.binary(max_size=3), data), max_size=2)


@pytest.mark.slow
@given(st.lists(st.lists(st.builds(NewRecord, data, data, headers, numbers, numbers, numbers), max_size=3), max_size=2))
def test_kept_records_come_back_whole(parts):
    kept = KeptRecords()
    for part in parts:
        kept.extend(part)

    def exact(record):
        return record._replace(headers=[(name_bytes(name), value) for name, value in record.headers or ()])

    assert [exact(each) for each in unpack(pack(kept))] == [exact(each) for part in parts for each in part]


def test_a_type_that_would_change_is_not_packed():
    with pytest.raises(Unpackable):
        pack({"number": Decimal(1)})
