"""A snapshot's file is complete and private, and a bad one is rejected before anything is written."""

import errno
import json
import os
import stat
import warnings
from pathlib import Path
from random import Random
from zipfile import ZipFile, ZipInfo

import pytest

from pykbroker import system
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.coordinator.group.offset.records import offset_record
from pykbroker.broker.coordinator.log_records import EndTransaction, LogEntry
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.node.setup import last_start
from pykbroker.broker.node.snapshot.contents import _commits, secrets_in
from pykbroker.broker.node.snapshot.file import DATA_FORMAT, FORMAT, Snapshot, files_of, pack
from pykbroker.cli.serve.directories import is_broker_data
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from pykbroker.protocol.persisted.metadata.delegation_token_record import DelegationTokenRecord
from pykbroker.protocol.persisted.metadata.user_scram_credential_record import UserScramCredentialRecord
from pykbroker.record.builder import SimpleRecord, build_batch
from tests.support.golden_data import golden_path
from tests.support.seeds import seeds

GOLDEN = golden_path("released", "8", "snapshot.zip")


def entries_of(path) -> dict[str, bytes]:
    with ZipFile(path) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def edited(folder: Path, added=(), without="", **about) -> str:
    """Returns a copy of the golden file whose count of files is right, unless one is left out."""
    entries = entries_of(GOLDEN)
    fields = json.loads(entries["snapshot.json"])
    entries["snapshot.json"] = json.dumps(fields | {"files": fields["files"] + len(added)} | about).encode()
    entries.pop(without, None)
    with warnings.catch_warnings(action="ignore"), ZipFile(path := folder / "edited.zip", "w") as archive:
        for name, content in [*entries.items(), *((name, b"x") for name in added)]:
            archive.writestr(ZipInfo(name), content)
    return str(path)


@pytest.fixture
def data(tmp_path, monkeypatch):
    monkeypatch.setattr(system, "sync_file", lambda fd: None)
    Snapshot(str(GOLDEN)).unpack(str(tmp_path / "data"))
    return tmp_path / "data"


def test_the_data_format_is_that_of_the_newest_released_data():
    assert max(int(path.name) for path in GOLDEN.parent.parent.iterdir() if path.is_dir()) == DATA_FORMAT


@pytest.mark.parametrize(
    "name",
    [
        *(
            "../x-0/partition.metadata",
            "/x-0/partition.metadata",
            "orders-0/../../meta.properties",
            "..\\meta.properties",
        ),
        *("C:/meta.properties", "meta.properties\n", "orders-0/partition.metadata.", "a/b-0/partition.metadata"),
        *("client.properties", "ca-key.pem", ".pykbroker_rename", "orders-0/notes.txt", "backup-2024/lost-end"),
        *("broker-1/meta.properties", "meta.properties", "Orders-0/partition.metadata"),
    ],
)
def test_an_escaping_foreign_or_duplicate_entry_is_rejected(tmp_path, name):
    snapshot = Snapshot(edited(tmp_path, [name]))
    with pytest.raises(ConfigError, match="has the entry"):
        snapshot.check(0)
    with pytest.raises(ConfigError, match="has the entry"):
        snapshot.unpack(str(tmp_path / "data"))
    assert os.listdir(tmp_path) == ["edited.zip"]


@pytest.mark.parametrize(
    ("edits", "message"),
    [
        ({"format": FORMAT + 1}, "newer pykbroker"),
        ({"data_format": DATA_FORMAT + 1}, "newer pykbroker"),
        ({"time": float("nan")}, "damaged"),
        ({"without": "snapshot.json"}, "not a snapshot"),
        ({"without": f"payments-0/{0:020}.log"}, "files are missing"),
        ({"brokers": 3}, "a snapshot of --brokers 3"),
    ],
)
def test_a_newer_or_incomplete_file_is_rejected(tmp_path, edits, message):
    with pytest.raises(ConfigError, match=message):
        Snapshot(edited(tmp_path, **edits)).check(0)


def test_a_file_that_another_program_has_packed_again_is_accepted(tmp_path):
    with ZipFile(path := edited(tmp_path), "a") as archive:
        archive.mkdir("orders-0")
    Snapshot(path).check(0)


def test_a_snapshot_inside_a_zip_file_or_below_a_folder_is_named_as_such(tmp_path):
    with ZipFile(outer := tmp_path / "outer.zip", "w") as archive:
        archive.writestr("__MACOSX/._stuck.zip", b"")
        archive.write(GOLDEN, "stuck.zip")
    with pytest.raises(ConfigError, match=r"has the zip file 'stuck\.zip' inside: unpack it"):
        Snapshot(str(outer))
    with ZipFile(outer, "w") as archive:
        for name, content in entries_of(GOLDEN).items():
            archive.writestr(f"stuck/{name}", content)
    with pytest.raises(ConfigError, match="packed again, below the folder 'stuck/'"):
        Snapshot(str(outer))


def test_a_file_that_exceeds_the_free_space_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setattr(system, "disk_space", lambda _: (10**9, 10_000))
    with pytest.raises(ConfigError, match="has only 10"):
        Snapshot(str(GOLDEN)).check(0, str(tmp_path / "new" / "data"))
    with pytest.raises(ConfigError, match="has only 10"):
        Snapshot(str(GOLDEN)).unpack(str(tmp_path / "data"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(1))
def test_a_flipped_bit_or_a_cut_is_rejected_or_changes_nothing(tmp_path, seed):
    random, intact, path = Random(seed), entries_of(GOLDEN), tmp_path / "damaged.zip"
    for _ in range(100):
        content = bytearray(GOLDEN.read_bytes())
        position = random.randrange(len(content))
        content[position] ^= 1 << random.randrange(8)
        path.write_bytes(content if random.random() < 0.9 else content[:position])
        try:
            Snapshot(str(path)).check(0)
        except ConfigError:
            continue
        assert entries_of(path) == intact


def test_a_snapshot_has_only_the_brokers_data_and_its_retention(data, tmp_path):
    assert all(is_broker_data(str(data), name) for name in set(os.listdir(data)) - {log_dir.LOCK, log_dir.RESTORED})
    (deleted := data / f"gone-0.{'0' * 32}-delete").mkdir()
    for path in (data / "ca-key.pem", data / "orders-0" / "notes.txt", deleted / "partition.metadata"):
        path.write_bytes(b"x")
    last_start.save([str(data)], {"log.dirs": "/home/ann/shop", "log.retention.ms": "-1"})
    pack(str(data), 0, path := str(tmp_path / "new.zip"))
    assert entries_of(path).keys() == entries_of(GOLDEN).keys()
    Snapshot(path).unpack(str(tmp_path / "other"))
    assert last_start.load([str(tmp_path / "other")]) == {"log.retention.ms": "-1"}


@pytest.mark.unix
def test_all_files_are_private_and_synced(data, tmp_path, monkeypatch):
    synced = set()
    monkeypatch.setattr(system, "sync_file", lambda fd: synced.add(os.fstat(fd).st_ino))
    monkeypatch.setattr(system, "sync_directory", lambda path: synced.add(os.stat(path).st_ino))
    (out := tmp_path / "out").mkdir(0o700)
    pack(str(data), 0, str(out / "new.zip"))
    Snapshot(str(out / "new.zip")).unpack(str(out / "data"))
    for path in (out, *out.rglob("*")):
        assert stat.S_IMODE(path.stat().st_mode) & 0o077 == 0, path
        assert path.stat().st_ino in synced or path.name in (log_dir.LOCK, log_dir.RESTORED), path


def test_a_failed_sync_stops_the_unpacking_before_the_metadata(tmp_path, monkeypatch):
    def fail(fd):
        raise OSError(errno.EIO, "the disk has failed")

    monkeypatch.setattr(system, "sync_file", fail)
    with pytest.raises(OSError, match="the disk has failed"):
        Snapshot(str(GOLDEN)).unpack(str(tmp_path))
    assert not {log_dir.METADATA_DIRECTORY, log_dir.META_PROPERTIES} & set(os.listdir(tmp_path))


@pytest.mark.parametrize("file", [f"{99:020}.log", f"{99:020}-{1:010}.checkpoint", "saved-9-0123abcd.zip"])
def test_secrets_are_found_in_each_kind_of_metadata_file(data, file):
    assert secrets_in(str(data), 0) == []
    records = [ConfigRecord(4, "1", "ssl.key.password", value) for value in ("secret", None)]
    records += [UserScramCredentialRecord(), DelegationTokenRecord()]
    batch = bytes(build_batch([SimpleRecord(None, frame_record(record, 0)) for record in records]))
    path = data / log_dir.METADATA_DIRECTORY / file
    if path.suffix == ".zip":
        with ZipFile(path, "w") as archive:
            archive.writestr(f"{9:020}.log", batch)
    else:
        path.write_bytes(batch)
    assert path in files_of(str(data), 0).values()
    assert secrets_in(str(data), 0) == ["SCRAM credentials", "delegation tokens", "ssl.key.password"]


def test_commits_are_compared_by_their_effect():
    def commits(*steps):
        """A step is a producer id, and an offset or whether its transaction commits."""
        entries = []
        for at, (producer, step) in enumerate(steps):
            record = offset_record("g", "t", 0, offset=step, leader_epoch=0, metadata="", committed_at=at)
            entries.append(LogEntry(at, at + 1, producer, EndTransaction(step) if isinstance(step, bool) else record))
        return list(_commits(entries))

    five, seven = commits((-1, 5)), commits((-1, 7))
    assert five != seven
    assert commits((-1, 5), (-1, 5)) == commits((-1, 5), (1, 7), (1, False)) == five
    assert commits((1, 7), (-1, 5), (1, True)) == five
    assert commits((-1, 5), (1, 7), (1, True)) == seven
    assert commits((-1, 5), (1, 7)) not in (five, seven)
