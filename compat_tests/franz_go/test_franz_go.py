"""The Go client franz-go, tested through a typical application (main.go)."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from compat_tests.franz_go.programs import build

pytestmark = pytest.mark.go


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("franz-go"))


@pytest.mark.timeout(400)  # the first build compiles the client as well
def test_go_application_succeeds(program: Path, bootstrap_without_delay: str, unique: Callable[[str], str]) -> None:
    command = [program, bootstrap_without_delay, unique("go")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.full
@pytest.mark.timeout(400)
@pytest.mark.parametrize("protocol", ["eager", "cooperative", "consumer"])
def test_three_chained_groups_rebalance_concurrently(
    program: Path, bootstrap_without_delay: str, unique: Callable[[str], str], protocol: str
) -> None:
    """No live member, dynamic or static, gets UNKNOWN_MEMBER_ID, and no record is duplicated (chain.go, link.go).

    The Nisshi broker failed franz-go's TestGroupETL in both of these ways.
    """
    command = [program, bootstrap_without_delay, unique("chain"), protocol]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
