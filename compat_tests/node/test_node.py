"""The Node client kafkajs, tested through a typical application (program.js)."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from compat_tests.node.programs import SOURCE, install


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return install(tmp_path_factory.mktemp("node"), SOURCE / "program.js")


@pytest.mark.node
def test_node_application_succeeds(
    program: Path, bootstrap: str, unique: Callable[[str], str], pytestconfig: pytest.Config
) -> None:
    command = ["node", program, bootstrap, unique("node")]
    if pytestconfig.getoption("--oracle") or pytestconfig.getoption("--bootstrap"):
        command.append("--no-initial-delay")  # the tests start Apache Kafka without one
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
