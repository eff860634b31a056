"""A log directory: meta.properties, the clean shutdown file, the lock, and partition directory names."""

import os
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest

from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.log.directory.log_dir import DirectoryLock, LogDirError, MetaProperties
from pykbroker.broker.log.files import Files
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.system import disk_space
from tests.crash.faulty_files import FaultyFiles
from tests.support.letter_case import add_spelling
from tests.support.topic_logs import golden_directory

OURS = MetaProperties("MkU3OEVBNTcwNTJENDM2Qg", 1, Uuid.parse("PEXy-nNgToGi2RBdUPHsjQ"))


class TestMetaProperties:
    def test_meta_properties_round_trip(self, tmp_path: Path) -> None:
        log_dir.write_meta_properties(Files(), str(tmp_path), OURS)
        assert log_dir.read_meta_properties(Files(), str(tmp_path)) == OURS
        assert sorted((tmp_path / "meta.properties").read_text().splitlines()) == [
            "cluster.id=MkU3OEVBNTcwNTJENDM2Qg",
            "directory.id=PEXy-nNgToGi2RBdUPHsjQ",
            "node.id=1",
            "version=1",
        ]

    def test_file_written_by_kafka_round_trips(self, tmp_path: Path) -> None:
        data, manifest = golden_directory("clean", tmp_path)
        found = log_dir.read_meta_properties(Files(), str(data))
        assert found is not None
        assert (found.cluster_id, found.node_id) == (manifest["served"]["cluster_id"], 1)
        kafkas = {line for line in (data / "meta.properties").read_text().splitlines() if not line.startswith("#")}
        log_dir.write_meta_properties(Files(), str(data), found)
        assert set((data / "meta.properties").read_text().splitlines()) == kafkas

    def test_new_directory_has_no_meta_properties(self, tmp_path: Path) -> None:
        assert log_dir.read_meta_properties(Files(), str(tmp_path)) is None

    def test_directory_without_an_id_gets_a_permanent_one(self, tmp_path: Path) -> None:
        (tmp_path / "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=c\n")
        first = log_dir.read_meta_properties(Files(), str(tmp_path))
        assert first is not None
        assert log_dir.read_meta_properties(Files(), str(tmp_path)) == first

    @pytest.mark.parametrize(
        ("text", "message"),
        [
            ("version=0\nbroker.id=1\n", "in ZooKeeper mode.+--data-dir.+pykbroker save"),
            ("version=0\nnode.id=1\n", "unsupported version 0"),
            ("", "version None"),
            ("version=1\nnode.id=1\n", "cluster.id"),
            ("version=1\ncluster.id=c\n", "node.id"),
            ("version=1\ncluster.id=c\nnode.id=one\n", "incomplete"),
            ("version=1\ncluster.id=c\nnode.id=1\ndirectory.id=short\n", "incomplete"),
        ],
    )
    def test_invalid_meta_properties_are_rejected(self, text: str, message: str, tmp_path: Path) -> None:
        (tmp_path / "meta.properties").write_text(text)
        with pytest.raises(LogDirError, match=message):
            log_dir.read_meta_properties(Files(), str(tmp_path))


class TestCleanShutdown:
    def test_file_format_matches_kafka(self, tmp_path: Path) -> None:
        assert log_dir.read_clean_shutdown(Files(), str(tmp_path)) is None
        log_dir.write_clean_shutdown(Files(), str(tmp_path), 12)
        assert (tmp_path / ".kafka_cleanshutdown").read_bytes() == b'{"version":0,"brokerEpoch":12}'
        assert log_dir.read_clean_shutdown(Files(), str(tmp_path)) == 12
        log_dir.remove_clean_shutdown(Files(), str(tmp_path))
        assert log_dir.read_clean_shutdown(Files(), str(tmp_path)) is None

    @pytest.mark.parametrize("content", [b"", b"{", b"[]", b"{}", b'{"brokerEpoch":null}'])
    def test_file_without_a_broker_epoch_still_means_clean_shutdown(self, content: bytes, tmp_path: Path) -> None:
        (tmp_path / ".kafka_cleanshutdown").write_bytes(content)
        assert log_dir.read_clean_shutdown(Files(), str(tmp_path)) == -1


class TestLock:
    @pytest.mark.slow
    def test_second_process_cannot_take_the_lock(self, tmp_path: Path) -> None:
        lock = DirectoryLock(str(tmp_path))
        script = (
            "import sys; from pykbroker.broker.log.directory.log_dir import DirectoryLock; DirectoryLock(sys.argv[1])"
        )
        command = [sys.executable, "-c", script, str(tmp_path)]
        root = Path(__file__).resolve().parents[3]
        refused = subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)
        assert refused.returncode == 1
        assert "is in use by another broker" in refused.stderr
        lock.release()
        subprocess.run(command, cwd=root, check=True)


class TestNames:
    @pytest.mark.parametrize(
        ("name", "expected"),
        [
            ("t-0", TopicPartition("t", 0)),
            ("a-b.c_d-12", TopicPartition("a-b.c_d", 12)),
            ("topic-1-0", TopicPartition("topic-1", 0)),
            ("t", None), ("t-", None), ("-0", None), ("t-x", None), ("t-0.log", None), ("meta.properties", None),
            ("t-0.0123456789abcdef0123456789abcdef-delete", None),
            ("t-0.0123456789abcdef0123456789abcdef-stray", None),
            ("t-0.0123456789abcdef0123456789abcdef-future", None),
        ],
    )  # fmt: skip
    def test_partition_directory_name_is_parsed(self, name: str, expected: TopicPartition | None) -> None:
        assert log_dir.parse_partition_directory(name) == expected

    @pytest.mark.parametrize("topic", ["t", "x" * 249])
    def test_deleted_directory_name_is_unique_and_fits_255_characters(self, topic: str) -> None:
        name = log_dir.deleted_name(TopicPartition(topic, 123))
        assert len(name) <= 255
        assert log_dir.is_deleted_directory(name)
        assert log_dir.parse_partition_directory(name) is None
        front, _, unique = name.removesuffix("-delete").rpartition(".")
        assert front.endswith("-123")
        assert topic.startswith(front.removesuffix("-123"))
        assert len(bytes.fromhex(unique)) == 16
        assert name != log_dir.deleted_name(TopicPartition(topic, 123))


def test_prepare_creates_the_directory_or_explains_the_failure(tmp_path: Path) -> None:
    log_dir.prepare(f"{tmp_path}/a/b")
    log_dir.prepare(f"{tmp_path}/a/b")
    assert (tmp_path / "a" / "b").is_dir()
    (tmp_path / "file").touch()
    with pytest.raises(LogDirError, match=r"file/x cannot be created: .*/file is a file; choose another with --data"):
        log_dir.prepare(f"{tmp_path}/file/x")


def test_disk_space_returns_total_and_usable_bytes(tmp_path: Path) -> None:
    total, usable = disk_space(str(tmp_path))
    assert 0 < usable <= total
    assert total == os.statvfs(tmp_path).f_blocks * os.statvfs(tmp_path).f_frsize


class TestCaseInsensitiveFileSystems:
    """A file system is case-insensitive if the upper-case name of a file leads to the same file."""

    @pytest.mark.linux  # the disk must be case-sensitive
    def test_case_sensitive_file_system_is_detected(self, tmp_path: Path) -> None:
        (tmp_path / "meta.properties").touch()
        assert not log_dir.is_case_insensitive(str(tmp_path))
        (tmp_path / "META.PROPERTIES").touch()
        assert not log_dir.is_case_insensitive(str(tmp_path)), "there may be such a file"

    def test_same_file_under_both_names_means_case_insensitive(self, tmp_path: Path) -> None:
        (tmp_path / "meta.properties").touch()
        add_spelling(tmp_path / "meta.properties", "META.PROPERTIES")
        assert log_dir.is_case_insensitive(str(tmp_path))

    def test_case_insensitivity_is_detected_despite_different_inode_numbers(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        """Some user-space file systems that containers use assign an inode number to each name."""
        (tmp_path / "meta.properties").touch()
        (tmp_path / "META.PROPERTIES").touch()
        monkeypatch.setattr("os.listdir", lambda _: ["meta.properties"])
        assert log_dir.is_case_insensitive(str(tmp_path))


def test_new_directory_survives_a_power_failure(tmp_path: Path) -> None:
    files = FaultyFiles(tmp_path, Random(1))
    log_dir.prepare(f"{tmp_path}/a/b", files)
    files.cut()
    assert (tmp_path / "a" / "b").is_dir()
