"""`serve --brokers`: options that are rejected before anything starts. tests/workbench/supervisor tests the rest."""

import logging
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.node.plan import Plan
from pykbroker.cli.main import main
from pykbroker.cli.serve.run_supervisor import _announce


@pytest.fixture(autouse=True)
def _root_logger_as_before() -> Iterator[None]:
    logger = logging.getLogger()
    handlers, level = logger.handlers[:], logger.level
    yield
    logger.handlers[:] = handlers
    logger.setLevel(level)
    logging.addLevelName(logging.WARNING, "WARNING")


def serve(folder: Path, *arguments: str) -> int:
    data = [] if "--data-dir" in arguments else ["--data-dir", str(folder)]
    return main(["serve", *data, "--log-level", "error", *arguments])


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--brokers", "0"], "--brokers 0: must be from 1 to 99"),
        (["--brokers", "100"], "--brokers 100: must be from 1 to 99"),
        (["--brokers", "3", "--port", "65534"], "--port 65534: the ports of 3 brokers would exceed 65535"),
        (["--brokers", "3", "--set", "node.id=7"], "--set node.id=7: --brokers sets this for each node; leave it out"),
        (
            ["--brokers", "3", "--set", "inter.broker.listener.name=A"],
            "--set inter.broker.listener.name=A: --brokers sets this for each node; use --tls and --user instead",
        ),
        (["--brokers", "3", "--set", "nothing=7"], "--set: unknown setting nothing"),
        (["--brokers", "3", "--config", "/nowhere"], "cannot read /nowhere"),
        (["--brokers", "3", "--data-dir", "a,b"], "--data-dir a,b: a cluster has one directory"),
    ],
)
def test_invalid_options_are_reported_in_one_line(
    arguments: list[str], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert serve(tmp_path, *arguments) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith(f"pykbroker: {message}")
    assert list(tmp_path.iterdir()) == []


def test_fewer_brokers_than_the_directory_holds_are_rejected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "broker-3").mkdir()
    assert serve(tmp_path, "--brokers", "2") == 2
    assert f"{tmp_path}/broker-3 holds the data of a broker that --brokers 2" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("contents", "message"),
    [
        ([("c", 2), ("c", 1)], "Rename broker-1 to broker-2, and broker-2 to broker-1, by way of a temporary name\n"),
        ([("c", 1), ("c", 3)], "Rename broker-2 to broker-3. Then start with --brokers 3\n"),
        ([("c", 1), ("c", 1)], "broker-2 holds a copy of the data of node 1. Move it away"),
        ([("c", 1), ("other", 2)], "broker-2 holds the data of cluster other, not c. Move it away"),
    ],
)
def test_a_folder_of_another_node_is_rejected_before_any_change(
    contents: list[tuple[str, int]], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name, (cluster, node) in zip(("controller", "broker-1", "broker-2"), [("c", 100), *contents], strict=True):
        (tmp_path / name).mkdir()
        (tmp_path / name / "meta.properties").write_text(f"version=1\ncluster.id={cluster}\nnode.id={node}\n", "utf-8")
    before = set(tmp_path.rglob("*"))
    assert serve(tmp_path, "--brokers", "2") == 2
    assert message in capsys.readouterr().err.replace(f"{tmp_path}/", "")
    assert set(tmp_path.rglob("*")) == before


def test_an_invalid_cluster_id_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("CLUSTER_ID", "ü" * 2**14)
    assert serve(tmp_path, "--brokers", "2") == 2
    assert "CLUSTER_ID: a cluster id must be" in capsys.readouterr().err


def test_the_ready_line_lists_all_addresses(capsys: pytest.CaptureFixture[str]) -> None:
    plan = Plan("/d", 2, "localhost", 0)
    _announce(["h:1", "h:2"], plan, "pykbroker cluster", is_ephemeral=False)
    assert capsys.readouterr() == ("pykbroker ready: h:1,h:2\n", "")
