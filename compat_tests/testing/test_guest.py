"""A user's other tests behave the same beside a shared broker. They run with all installed pytest plugins."""

import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

pytestmark = pytest.mark.own_broker

CONFIG = "[pytest]\nfilterwarnings = error\nasyncio_default_fixture_loop_scope = function\n"
BACKEND = '@pytest.fixture(scope="session")\ndef anyio_backend():\n    return "asyncio"\n'
UNRELATED = ["asyncio", "frozen_time", "mocked_time_and_files", "fake_files", "own_logging"]
ORDERS = {
    "forwards": ["kafka[first]", *UNRELATED, "kit_that_starts_under_mocks", "kafka[last]"],
    "backwards": ["kit_that_starts_under_mocks", "kafka[first]", *reversed(UNRELATED), "kafka[last]"],
}


@pytest.fixture
def project(tmp_path):
    shutil.copy(Path(__file__).with_name("shop_tests.py"), tmp_path / "test_shop.py")
    (tmp_path / "pytest.ini").write_text(CONFIG, encoding="utf-8")
    (tmp_path / "conftest.py").write_text(f"import pytest\n{BACKEND}", encoding="utf-8")
    return tmp_path


def run(project, *arguments, code=0):
    command = [sys.executable, "-m", "pytest", *arguments]
    result = subprocess.run(command, cwd=project, capture_output=True, encoding="utf-8")
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout + result.stderr


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("process", [False, True], ids=["thread", "process"])
def test_all_tests_pass_in_any_order(project, process, order):
    names = [*(["kit_on_fake_files"] if process else []), *ORDERS[order]]
    output = run(project, f"-opykbroker_process={process}", *(f"test_shop.py::test_{name}" for name in names))
    assert f" {len(names)} passed in " in output


def test_a_kit_in_a_thread_names_the_remedy_for_fake_files(project):
    output = run(project, "--tb=short", "test_shop.py::test_kit_on_fake_files", code=1)
    assert "If the test fakes files or sockets, give it process=True" in output


def test_the_failed_trio_variant_shows_the_fixture_that_removes_it(project):
    (project / "conftest.py").unlink()
    output = run(project, "--show-capture=no", "test_shop.py::test_asyncio", code=1)
    assert " 1 failed, 1 passed in " in output
    assert BACKEND in output


def test_only_a_failure_beside_an_unused_thread_names_that_thread(project):
    tests = """
        def test_before(): assert False
        def test_with(kafka_session): assert False
        def test_beside(): assert False
    """
    (project / "test_failing.py").write_text(textwrap.dedent(tests), encoding="utf-8")
    others, _, beside = run(project, "test_failing.py", code=1).partition("_ test_beside _")
    assert "pykbroker_process" in beside
    assert "pykbroker_process" not in others


def test_a_mistyped_value_of_the_option_is_rejected(project):
    assert "pykbroker_process must be true or false" in run(project, "-opykbroker_process=ture", code=4)
