"""Formatting writes the bootstrap snapshot and meta.properties. data/formatted.json comes from kafka-storage 4.4.0."""

import json
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.directory.log_dir import LogDirError, read_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.initial_features import initial_levels
from pykbroker.broker.raft.formatting import Formatter, read_bootstrap, write_bootstrap
from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter, parse, voters_record
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.security.scram_arguments import parse as parse_credential
from pykbroker.ids import Uuid
from pykbroker.protocol.message import Message
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from pykbroker.record.batch import iterate_batches
from tests.support.metadata_logs import FRESH_LEVELS, NOW
from tests.support.topic_logs import golden_directory

FORMATTED: dict[str, str] = json.loads((Path(__file__).parent / "data" / "formatted.json").read_text())
ONE, TWO = "JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A"
BOOTSTRAP = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"
CLUSTER = "MkU3OEVBNTcwNTJENDM2Qg"


def levels(records: list[Message] | None) -> list[tuple[str, int]]:
    return [(record.name, record.feature_level) for record in records or () if isinstance(record, FeatureLevelRecord)]


def timeless(data: bytes) -> bytes:
    """Returns `data` with the timestamps and checksums of its batches set to zero."""
    made = bytearray(data)
    for _, position in iterate_batches(data):
        made[position + 17 : position + 21] = bytes(4)
        made[position + 27 : position + 43] = bytes(16)
    return bytes(made)


def check(case: str, plan: Formatter, folder: Path) -> None:
    """Asserts that `plan` writes the same bootstrap snapshot as kafka-storage, given the time in Kafka's header."""
    kafkas = bytes.fromhex(FORMATTED[case])
    written = folder / "kafkas"
    written.write_bytes(kafkas)
    run(plan, now=snapshot.read_timestamp(str(written)))
    path = folder / BOOTSTRAP
    assert timeless(path.read_bytes()) == timeless(kafkas)
    assert path.stat().st_mode & 0o777 == 0o400


def formatter(*directories: Path, **values: Any) -> Formatter:
    """Returns a formatter for node 3. Passing `voters` makes the quorum dynamic."""
    paths = [str(path) for path in directories]
    levels = initial_levels(None, {}, has_dynamic_quorum="voters" in values, unstable=False)
    return Formatter(3, CLUSTER, paths, paths[0], True, levels)._replace(**values)


def run(plan: Formatter, *, now: int = NOW, ignore: bool = False) -> list[tuple[str, str]]:
    return list(plan.run(Files(), now, ignore_formatted=ignore))


def test_bootstrap_records_are_read_back(tmp_path: Path) -> None:
    write_bootstrap(str(tmp_path), FRESH_LEVELS, NOW)
    assert levels(read_bootstrap(str(tmp_path))) == list(FRESH_LEVELS.items())
    assert [str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*.*")] == [BOOTSTRAP]


@pytest.mark.slow
@pytest.mark.parametrize(("kafka", "metadata_version", "share_version"), [("4.4.0", 33, 2), ("4.3.1", 30, 1)])
def test_bootstrap_records_written_by_kafka_are_read(
    tmp_path: Path, kafka: str, metadata_version: int, share_version: int
) -> None:
    """Kafka 4.3.1 stored them in bootstrap.checkpoint."""
    data, _ = golden_directory("clean", tmp_path, kafka)
    assert levels(read_bootstrap(str(data))) == [
        ("metadata.version", metadata_version),
        ("eligible.leader.replicas.version", 1),
        ("group.version", 1),
        ("share.version", share_version),
        ("streams.version", 1),
        ("transaction.version", 2),
    ]


def test_bootstrap_checkpoint_is_read_if_the_snapshot_has_only_voters(tmp_path: Path) -> None:
    """Kafka 4.3 wrote both files for a dynamic quorum."""
    write_bootstrap(str(tmp_path), {"metadata.version": 30}, NOW)
    os.rename(tmp_path / BOOTSTRAP, tmp_path / "bootstrap.checkpoint")
    voters = voters_record(parse(f"5@h5:8083:{TWO}"), "CONTROLLER")
    write_bootstrap(str(tmp_path), {"kraft.version": 1}, NOW, voters=voters)
    assert levels(read_bootstrap(str(tmp_path))) == [("metadata.version", 30)]


def test_an_unformatted_directory_has_none(tmp_path: Path) -> None:
    assert read_bootstrap(str(tmp_path)) is None


# Formatting the directories of a node


@pytest.mark.parametrize(
    ("case", "release", "chosen", "credentials"),
    [
        ("default", None, {}, ()),
        ("release-4.3", 30, {}, ()),
        ("release-3.7.1", 19, {}, ()),
        ("features", None, {"share.version": 0, "group.version": 0}, ()),
        (
            "scram",
            None,
            {},
            (
                "SCRAM-SHA-256=[name=alice,iterations=8192,"
                'salt="MWx2NHBkbnc0ZndxN25vdGN4bTB5Y3drZno=",password=alice-secret]',
                'SCRAM-SHA-512=[name=bob,iterations=8192,salt="N3E=",saltedpassword="YCE="]',
            ),
        ),
    ],
)
def test_bootstrap_snapshot_matches_kafka(
    tmp_path: Path, case: str, release: int | None, chosen: dict[str, int], credentials: Sequence[str]
) -> None:
    made = initial_levels(release, chosen, has_dynamic_quorum=False, unstable=False)
    check(
        case, formatter(tmp_path, levels=made, credentials=[parse_credential(text) for text in credentials]), tmp_path
    )


def test_bootstrap_snapshot_holds_the_initial_voter(tmp_path: Path) -> None:
    check("voter-5", formatter(tmp_path, voters=parse(f"5@h5:8083:{TWO}")), tmp_path)


def test_bootstrap_snapshot_holds_several_voters(tmp_path: Path) -> None:
    """The list is reversed to match the order of Java's hash map. The order has no meaning."""
    voters = parse(f"3@h1:19093:{ONE},5@[::1]:8083:{TWO}")[::-1]
    check("voters-3-and-5", formatter(tmp_path, voters=voters), tmp_path)


def test_controller_that_joins_later_is_formatted_without_voters(tmp_path: Path) -> None:
    check("joins-later", formatter(tmp_path, voters=None), tmp_path)


def test_broker_only_node_gets_no_bootstrap_snapshot(tmp_path: Path) -> None:
    assert run(formatter(tmp_path, is_controller=False)) == [("metadata directory", str(tmp_path))]
    assert [path.name for path in tmp_path.iterdir()] == ["meta.properties"]


def test_voter_directory_gets_the_id_from_the_voter_list(tmp_path: Path) -> None:
    plan = formatter(tmp_path / "b", tmp_path / "a", voters=[DynamicVoter(3, "h", 1, Uuid.parse(ONE))])
    assert run(plan) == [
        ("dynamic metadata voter directory", str(tmp_path / "b")),
        ("data directory", str(tmp_path / "a")),
    ]
    properties = read_meta_properties(Files(), str(tmp_path / "b"))
    assert properties == (CLUSTER, 3, Uuid.parse(ONE))
    other = read_meta_properties(Files(), str(tmp_path / "a"))
    assert other is not None
    assert other.directory_id != properties.directory_id
    assert not (tmp_path / "a" / BOOTSTRAP).exists()


def test_controller_outside_the_voter_list_still_gets_a_snapshot(tmp_path: Path) -> None:
    plan = formatter(tmp_path, voters=[DynamicVoter(5, "h", 1, Uuid.parse(ONE))])
    assert run(plan) == [("dynamic metadata directory", str(tmp_path))]
    assert (tmp_path / BOOTSTRAP).exists()


def test_formatted_directory_is_never_overwritten(tmp_path: Path) -> None:
    run(formatter(tmp_path / "a"))
    before = (tmp_path / "a" / "meta.properties").read_bytes()
    both = formatter(tmp_path / "a", tmp_path / "b")
    with pytest.raises(LogDirError, match=r"/a is formatted already; --ignore-formatted leaves it"):
        run(both)
    assert not (tmp_path / "b").exists()
    assert run(both, ignore=True) == [("data directory", str(tmp_path / "b"))]
    assert run(both, ignore=True) == []
    assert (tmp_path / "a" / "meta.properties").read_bytes() == before


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"cluster_id": "other"}, f"belongs to cluster {CLUSTER}, not other"),
        ({"node_id": 4}, "belongs to node 3, not 4: set node.id=3"),
    ],
)
def test_directory_of_another_cluster_or_node_is_rejected(tmp_path: Path, values: dict[str, Any], message: str) -> None:
    run(formatter(tmp_path / "a"))
    with pytest.raises(LogDirError, match=message):
        run(formatter(tmp_path / "a", tmp_path / "b", **values), ignore=True)
    assert not (tmp_path / "b").exists()


def test_file_in_place_of_a_directory_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("")
    with pytest.raises(LogDirError, match=r"/a cannot be used: .*/a is a file"):
        run(formatter(tmp_path / "a"))
