import socket
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from compat_tests.node.programs import install, upgrade
from compat_tests.sdk.project import Project
from pykbroker.testing import KafkaBroker
from tests.support.group_clients import stopped_group
from tests.testing.test_snapshot import save

NODE = Path(__file__).resolve().parent / "node"


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return Project(tmp_path)


@pytest.fixture(scope="session")
def tools(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Path:
    """A folder in which Node's test runners, linters and coverage tools are installed, and KafkaJS."""
    folder = tmp_path_factory.mktemp("node")
    install(folder, NODE / "eslint.config.js", NODE)
    if pytestconfig.getoption("--live-index"):
        upgrade(folder, "jest", "vitest", "vite", "@vitest/coverage-v8")
    return folder


@pytest.fixture(scope="session")
def snapshot(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A snapshot of two brokers, in which order 4 is stuck: billing is past its order, but shipping is not."""
    with KafkaBroker(brokers=2) as kafka:
        kafka.produce("orders", None, key="4", timestamp=1000)
        kafka.produce("payments", {"orderId": 4}, timestamp=1015)
        cluster = SimpleNamespace(bootstrap=kafka.bootstrap_servers)
        stopped_group(cluster, "billing", 1, topic="orders")
        stopped_group(cluster, "shipping", 0, topic="payments")
        return Path(save(kafka, tmp_path_factory.mktemp("snapshot") / "bug.zip"))


@pytest.fixture
def left_over() -> Iterator[dict[str, str]]:
    """The variables of `pykbroker env` after `down`. No other server can get the port, because it is bound."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        yield {"PYKBROKER_HTTP_URL": f"http://127.0.0.1:{closed.getsockname()[1]}", "PYKBROKER_RUN_ID": "1"}
