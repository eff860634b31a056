"""After `_schemas` has lost records, no new schema gets an old id."""

import re
import shutil
from pathlib import Path

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.admin import create_topic

pytestmark = pytest.mark.slow
FAR = 1_000_000_000


def kit_in(folder: Path) -> KafkaBroker:
    return KafkaBroker(settings={"log.dirs": folder / "data"})


@pytest.fixture
def earlier(tmp_path: Path) -> Path:
    with kit_in(tmp_path) as kafka:
        assert kafka.register_schema("order", '"string"') == 1
    return (tmp_path / "data/_schemas-0").rename(tmp_path / "earlier")


@pytest.mark.usefixtures("earlier")
def test_each_loss_gives_ids_of_its_own(tmp_path: Path) -> None:
    with kit_in(tmp_path):
        pass
    with kit_in(tmp_path) as kafka:  # this start finds a log
        first = kafka.register_schema("user", '"long"')
        assert kafka.register_schema(":.other:user", '"long"') == first > FAR
    shutil.rmtree(tmp_path / "data/_schemas-0")
    with kit_in(tmp_path) as kafka:
        assert kafka.register_schema("item", '"int"') > first + 1000


def test_the_advice_restores_the_schemas(tmp_path: Path, earlier: Path) -> None:
    with kit_in(tmp_path) as kafka:
        [name] = re.findall(r"lost all its schemas.* put the earlier folder (\S+) in place", str(kafka.events()))
    shutil.rmtree(tmp_path / "data" / name)
    earlier.rename(tmp_path / "data" / name)
    with kit_in(tmp_path) as kafka:
        assert kafka.register_schema("user", '"long"') == 2
        assert kafka.register_schema("order", '"string"') == 1


@pytest.mark.parametrize("rest", [0, 30], ids=["between batches", "within a batch"])
def test_a_log_that_has_lost_its_end(tmp_path: Path, rest: int) -> None:
    with kit_in(tmp_path) as kafka:
        assert [kafka.register_schema(name, f'"{name}"') for name in ("string", "int")] == [1, 2]
    [segment] = (tmp_path / "data/_schemas-0").glob("*.log")
    data = segment.read_bytes()
    segment.write_bytes(data[: rest + 12 + int.from_bytes(data[8:12])])
    # A persistent broker writes these files, but a kit does not.
    (tmp_path / "data/.kafka_cleanshutdown").write_text('{"version":0,"brokerEpoch":-1}', "utf-8")
    (tmp_path / "data/recovery-point-offset-checkpoint").write_text("0\n1\n_schemas 0 2\n", "utf-8")
    with kit_in(tmp_path) as kafka:
        for copy in segment.parent.glob("*.zip"):
            copy.unlink()
        assert kafka.register_schema("string", '"string"') == 1
        assert kafka.register_schema("user", '"long"') > FAR


def test_the_removal_of_the_only_replica() -> None:
    with KafkaBroker(brokers=2) as kafka:
        address = kafka.bootstrap_servers.split(",")[0]
        with Client([address], {}) as client:
            create_topic(client, "_schemas", -1, -1, {"cleanup.policy": "compact"}, assignment=[[2]])
        assert kafka.register_schema("order", '"string"') == 1
        kafka.stop(2)
        assert main(["cluster", "remove", "2", "--accept-loss", "-b", address]) == 0
        assert kafka.register_schema("user", '"long"') > FAR


def test_a_crash_of_all_replicas_is_no_loss() -> None:
    with KafkaBroker(brokers=3) as kafka:
        kafka.register_schema("order", '"string"')
        for action in kafka.kill, kafka.start:
            for number in 1, 2, 3:
                action(number)
        assert kafka.register_schema("user", '"long"') == 2


def test_an_unused_topic_a_crash_and_a_clear_are_no_loss(tmp_path: Path) -> None:
    with kit_in(tmp_path) as kafka:
        kafka.create_topic("_schemas", settings={"cleanup.policy": "compact"})
    with kit_in(tmp_path) as kafka:
        assert kafka.register_schema("order", '"string"') == 1
        kafka.kill(1)
        kafka.start(1)
        kafka.clear()
        assert kafka.register_schema("user", '"long"') < FAR
    with kit_in(tmp_path) as kafka:
        assert kafka.register_schema("item", '"int"') < FAR
