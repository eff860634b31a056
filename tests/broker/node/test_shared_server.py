"""The directories, identity and metadata source of a node, for any combination of roles."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.log.directory.log_dir import read_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.controller_server import ControllerServer
from pykbroker.broker.node.metadata_source import metadata_source
from pykbroker.broker.node.observer_server import ObserverServer
from pykbroker.broker.node.shared_server import SharedServer
from pykbroker.clock import ManualClock

BROKER = {"process.roles": "broker", "controller.quorum.bootstrap.servers": "h:1"}


def shared(folder: Path, **texts: str) -> SharedServer:
    settings = {"log.dirs": f"{folder / 'a'},{folder / 'b'}", **{k.replace("_", "."): v for k, v in texts.items()}}
    config = BrokerConfig(settings)
    clock = ManualClock()
    return SharedServer(config, clock, LogManager(config.log_dirs or [], clock=clock))


def opened(node: SharedServer) -> SharedServer:
    """Opens the node's directories, releases them again, and returns the node."""
    with ExitStack() as stack:
        node.open_directories(stack)
    return node


def test_all_directories_get_the_same_cluster_id(tmp_path: Path) -> None:
    node = opened(shared(tmp_path))
    found = [read_meta_properties(Files(), str(tmp_path / name)) for name in ("a", "b")]
    assert {each.cluster_id for each in found if each} == {node.cluster_id}
    assert len({each.directory_id for each in found if each}) == 2
    assert node.image.cluster_id == node.cluster_id
    assert opened(shared(tmp_path)).cluster_id == node.cluster_id


@pytest.mark.parametrize("name", ["a", "b", "elsewhere"])
def test_metadata_log_is_in_metadata_log_dir_or_the_first_directory(tmp_path: Path, name: str) -> None:
    node = opened(shared(tmp_path, metadata_log_dir=str(tmp_path / name)))
    assert node.metadata_directory.path == str(tmp_path / name)
    assert opened(shared(tmp_path)).metadata_directory.path == str(tmp_path / "a")


async def test_metadata_source_depends_on_the_process_roles(tmp_path: Path) -> None:
    opened(shared(tmp_path))  # a formatted broker does not ask a controller for the cluster id
    for settings, expected in (({}, ControllerServer), (BROKER, ObserverServer)):
        node = shared(tmp_path, **settings)
        assert isinstance(await metadata_source(node, ControllerNode(node.config)), expected)
