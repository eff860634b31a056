"""`pykbroker format`, `info` and `random-uuid`: the files that they write, and their one-line errors."""

import logging
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.log.directory.log_dir import LogDirError, read_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.raft.control import Quorum
from pykbroker.broker.raft.formatting import read_bootstrap
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.cli.main import main
from pykbroker.cli.offline.storage import format_fresh
from pykbroker.ids import Uuid
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from pykbroker.protocol.persisted.metadata.user_scram_credential_record import UserScramCredentialRecord
from tests.support.metadata_logs import FRESH_LEVELS

CLUSTER = "MkU3OEVBNTcwNTJENDM2Qg"
DIRECTORY = "JEXY6aqzQY-32P5TStzaFg"
BOOTSTRAP = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"
COMBINED = "listeners=PLAINTEXT://:19092,CONTROLLER://:19093"
STATIC, DYNAMIC = "controller.quorum.voters=3@localhost:19093", "controller.quorum.bootstrap.servers=localhost:19093"


@pytest.fixture(autouse=True)
def _quiet_again() -> Iterator[None]:
    yield
    logging.getLogger("pykbroker.config").setLevel(logging.NOTSET)


def properties(folder: Path, *lines: str, roles: str = "broker,controller") -> str:
    file = folder / "server.properties"
    text = "\n".join([f"process.roles={roles}", "node.id=3", f"log.dirs={folder}/a,{folder}/b", *lines])
    file.write_text(text, encoding="utf-8")
    return str(file)


def formatted(file: str, *options: str) -> int:
    return main(["format", "--config", file, "--cluster-id", CLUSTER, *options])


def levels(folder: Path) -> dict[str, int]:
    records = read_bootstrap(str(folder)) or []
    return {record.name: record.feature_level for record in records if isinstance(record, FeatureLevelRecord)}


def test_all_directories_are_formatted(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = properties(tmp_path, COMBINED, STATIC, f"metadata.log.dir={tmp_path}/meta")
    assert formatted(file) == 0
    assert capsys.readouterr().out.splitlines() == [
        f"Formatting metadata directory {tmp_path}/meta with metadata.version 4.4-IV2.",
        f"Formatting data directory {tmp_path}/a with metadata.version 4.4-IV2.",
        f"Formatting data directory {tmp_path}/b with metadata.version 4.4-IV2.",
    ]
    for name in ("a", "b", "meta"):
        found = read_meta_properties(Files(), str(tmp_path / name))
        assert found is not None
        assert (found.cluster_id, found.node_id) == (CLUSTER, 3)
    assert levels(tmp_path / "meta") == FRESH_LEVELS
    assert [path.name for path in (tmp_path / "a").iterdir()] == ["meta.properties"]
    assert formatted(file) == 2
    assert formatted(file, "-g") == 0
    assert capsys.readouterr().out == "All log directories are formatted already.\n"


def test_a_tilde_is_the_home_directory_as_for_serve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    assert formatted(properties(tmp_path, COMBINED, STATIC, "log.dirs=~/kafka")) == 0
    assert (tmp_path / "kafka" / "meta.properties").exists()


def test_release_features_and_credentials_go_into_the_bootstrap_records(tmp_path: Path) -> None:
    file = properties(tmp_path, COMBINED, STATIC)
    assert formatted(file, "-r", "4.0", "-f", "group.version=0", "-S", "SCRAM-SHA-256=[name=a,password=b]") == 0
    assert levels(tmp_path / "a") == {"metadata.version": 25, "transaction.version": 2}
    credential = (read_bootstrap(str(tmp_path / "a")) or [])[-1]
    assert isinstance(credential, UserScramCredentialRecord)
    assert credential.name == "a"


@pytest.mark.parametrize(
    ("listeners", "host"),
    [
        ([COMBINED], "localhost"),
        (["listeners=PLAINTEXT://:19092,CONTROLLER://h1:19093"], "h1"),
        (["listeners=PLAINTEXT://:19092,CONTROLLER://0.0.0.0:19093"], "localhost"),
        ([COMBINED, "advertised.listeners=PLAINTEXT://h:1,CONTROLLER://told:19093"], "told"),
    ],
)
def test_a_standalone_controller_is_the_first_voter(tmp_path: Path, listeners: list[str], host: str) -> None:
    assert formatted(properties(tmp_path, *listeners, DYNAMIC), "--standalone") == 0
    voters = snapshot.read(str(tmp_path / "a" / BOOTSTRAP)).quorum.voters
    found = read_meta_properties(Files(), str(tmp_path / "a"))
    assert voters is not None
    assert found is not None
    (voter,) = voters.voters
    assert (voter.voter_id, voter.voter_directory_id) == (3, found.directory_id)
    assert [(each.name, each.host, each.port) for each in voter.endpoints] == [("CONTROLLER", host, 19093)]


@pytest.mark.parametrize("options", [[], ["--standalone"]])
def test_a_broker_that_is_its_own_controller_needs_no_voters(tmp_path: Path, options: list[str]) -> None:
    """This is how `pykbroker --config` runs such a file: no other node can reach the controller."""
    assert formatted(properties(tmp_path), "-S", "SCRAM-SHA-256=[name=a,password=b]", *options) == 0
    assert snapshot.read(str(tmp_path / "a" / BOOTSTRAP)).quorum == Quorum(0, None)


def test_initial_controllers_set_the_directory_id(tmp_path: Path) -> None:
    assert formatted(properties(tmp_path, COMBINED, DYNAMIC), "-I", f"3@h:19093:{DIRECTORY}") == 0
    found = read_meta_properties(Files(), str(tmp_path / "a"))
    assert found is not None
    assert found.directory_id == Uuid.parse(DIRECTORY)


def test_no_initial_controllers_writes_no_voters(tmp_path: Path) -> None:
    assert formatted(properties(tmp_path, COMBINED, DYNAMIC), "--no-initial-controllers") == 0
    assert snapshot.read(str(tmp_path / "a" / BOOTSTRAP)).quorum == Quorum(1, None)


@pytest.mark.parametrize(
    ("lines", "options", "message"),
    [
        ([COMBINED, STATIC], ["-r", "9.9"], "9.9 is not a known release"),
        ([COMBINED, STATIC], ["-f", "foo=1"], "foo is not a feature of Kafka 4.4"),
        ([COMBINED, STATIC], ["-f", "share.version"], "share.version must be NAME=LEVEL"),
        ([COMBINED, STATIC], ["-S", "SCRAM-SHA-256=[name=a]"], "the credential of a needs a password"),
        ([COMBINED, STATIC], ["-r", "3.4", "-S", "SCRAM-SHA-256=[name=a,password=b]"], "3.4-IV0 has no SCRAM"),
        ([COMBINED, STATIC], ["-s"], "--standalone is for a dynamic quorum, but controller.quorum.voters is set"),
        ([COMBINED, STATIC], ["-I", "x"], "--initial-controllers is for a dynamic quorum"),
        ([COMBINED, STATIC], ["-f", "kraft.version=1"], "kraft.version=1 is for dynamic quorums"),
        ([COMBINED, DYNAMIC], [], "this controller's quorum is dynamic: choose one of --standalone"),
        ([COMBINED, DYNAMIC], ["-I", "3@h:1"], "3@h:1 is not a valid voter: expected ID@HOST:PORT:DIRECTORY_ID"),
        ([COMBINED, DYNAMIC], ["-N", "-f", "kraft.version=0"], "kraft.version=0 needs voters"),
        (["listeners=PLAINTEXT://:19092", DYNAMIC], ["-s"], "none of listeners=PLAINTEXT://:19092 is named"),
        (["log.segment.bytes=x"], [], "server.properties:4: log.segment.bytes=x: "),
    ],
)
def test_invalid_options_give_a_one_line_error_and_write_nothing(
    tmp_path: Path, lines: list[str], options: list[str], message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert formatted(properties(tmp_path, *lines), *options) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("pykbroker format: ")
    assert message in line
    assert not (tmp_path / "a").exists()


def test_standalone_is_rejected_for_a_broker_only_node(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = properties(tmp_path, "listeners=PLAINTEXT://:19092", DYNAMIC, roles="broker")
    assert formatted(file, "-s") == 2
    assert "but process.roles=broker" in capsys.readouterr().err
    assert formatted(file) == 0


@pytest.mark.parametrize("text", ["", "\udcff"], ids=["empty", "not UTF-8"])
def test_an_invalid_cluster_id_is_rejected(tmp_path: Path, text: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["format", "-c", properties(tmp_path, COMBINED, STATIC), "-t", text]) == 2
    assert "--cluster-id: a cluster id must be" in capsys.readouterr().err


def test_the_cluster_id_is_required(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as caught:
        main(["format", "-c", properties(tmp_path)])
    assert caught.value.code == 2
    assert "--cluster-id" in capsys.readouterr().err


def test_a_node_formats_itself_before_its_first_start(tmp_path: Path) -> None:
    texts = {"log.dirs": f"{tmp_path}/a,{tmp_path}/b", "node.id": "3"}
    format_fresh(BrokerConfig(texts), CLUSTER)
    assert levels(tmp_path / "a") == FRESH_LEVELS
    assert snapshot.read(str(tmp_path / "a" / BOOTSTRAP)).quorum == Quorum()
    assert levels(tmp_path / "b") == {}
    format_fresh(BrokerConfig(texts), CLUSTER)
    with pytest.raises(LogDirError, match="belongs to cluster"):
        format_fresh(BrokerConfig(texts), "other")


def test_a_controller_of_a_dynamic_quorum_formats_itself_as_its_voter(tmp_path: Path) -> None:
    texts = {"log.dirs": str(tmp_path), "controller.quorum.bootstrap.servers": "localhost:19093"}
    with pytest.raises(ConfigError, match="a voter of a dynamic quorum needs a listener"):
        format_fresh(BrokerConfig(texts), CLUSTER)
    format_fresh(BrokerConfig({**texts, "listeners": "PLAINTEXT://:1,CONTROLLER://:19093"}), CLUSTER)
    voters = snapshot.read(str(tmp_path / BOOTSTRAP)).quorum.voters
    assert voters is not None
    assert [voter.voter_id for voter in voters.voters] == [1]


def test_info_reports_missing_and_inconsistent_directories(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = properties(tmp_path, COMBINED, STATIC)
    assert main(["info", "-c", file]) == 1
    assert capsys.readouterr().out.splitlines() == [
        f"problem: {tmp_path}/a: no such directory",
        f"problem: {tmp_path}/b: no such directory",
    ]
    formatted(file)
    (tmp_path / "b" / "meta.properties").write_text("version=1\nnode.id=4\ncluster.id=other\ndirectory.id=" + DIRECTORY)
    capsys.readouterr()
    assert main(["info", "-c", file]) == 1
    first, second, *problems = capsys.readouterr().out.splitlines()
    assert first.startswith(f"{tmp_path}/a: cluster.id={CLUSTER} node.id=3 directory.id=")
    assert second == f"{tmp_path}/b: cluster.id=other node.id=4 directory.id={DIRECTORY}"
    assert problems == [
        f"problem: the directories belong to different clusters: {CLUSTER}, other",
        "problem: the directories belong to different nodes: 3, 4",
    ]


def test_random_uuid_prints_a_valid_uuid(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["random-uuid"]) == 0
    assert len(Uuid.parse(capsys.readouterr().out.strip())) == 16
