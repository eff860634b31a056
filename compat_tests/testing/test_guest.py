"""A user's other tests behave the same beside a shared broker. They run with all installed pytest plugins."""

import re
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


@pytest.mark.full
@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("process", [False, True], ids=["thread", "process"])
def test_all_tests_pass_in_any_order(project, process, order):
    names = [*(["kit_on_fake_files"] if process else []), *ORDERS[order]]
    output = run(project, f"-opykbroker_process={process}", *(f"test_shop.py::test_{name}" for name in names))
    assert f" {len(names)} passed in " in output


def hinted(project, tests, hint, *arguments, failures):
    """Runs the tests, and returns the names of the failed ones whose report has the hint."""
    (project / "test_failing.py").write_text(textwrap.dedent(tests), encoding="utf-8")
    output = run(project, "--tb=short", "--show-capture=no", "test_failing.py", *arguments, code=1)
    _, *parts = re.split(r"(?m)^_+ (?:ERROR at setup of )?(test_\S+) _+$", output)
    reports = dict(zip(parts[::2], parts[1::2], strict=True))
    assert len(reports) == failures, output
    return {name for name, report in reports.items() if hint in report}


def test_only_a_start_among_fakes_gets_their_remedy(project):
    tests = """
        import socket
        from unittest.mock import patch
        from pykbroker.testing import KafkaBroker

        def test_files(fs, kafka): pass

        def test_sockets():
            with patch("socket.socket"):
                KafkaBroker().start()

        def test_port_in_use():
            with socket.create_server(("127.0.0.1", 0)) as server:
                KafkaBroker(port=server.getsockname()[1]).start()
    """
    hint = "If the test fakes files or sockets, give it process=True"
    assert hinted(project, tests, hint, failures=3) == {"test_files", "test_sockets"}


def test_the_failed_trio_variant_shows_the_fixture_that_removes_it(project):
    (project / "conftest.py").unlink()
    tests = """
        import asyncio
        import anyio, pytest
        from aiokafka import AIOKafkaProducer

        pytestmark = pytest.mark.anyio

        async def test_loop(): await asyncio.to_thread(int)
        async def test_yield(): await asyncio.sleep(0)
        async def test_aiokafka(): AIOKafkaProducer()
        async def test_group():
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(asyncio.to_thread, int)

        async def test_unrelated(): assert 1 + 1 == 3
        async def test_unprintable():
            raise type("Unprintable", (Exception,), {"__str__": None})
    """
    names = hinted(project, tests, BACKEND, "-k", "trio", "-Wignore", failures=6)
    assert names == {f"test_{name}[trio]" for name in ("loop", "yield", "aiokafka", "group")}


def test_only_a_failure_that_shows_the_thread_of_a_broker_names_it(project):
    tests = """
        import logging, os, socket
        from unittest.mock import Mock, patch
        import pytest
        from pykbroker.testing import kafka_fixture

        broker = kafka_fixture(scope="function", autouse=True)

        @pytest.fixture
        def work(broker):
            def log_and_cause_diagnosis():
                logging.getLogger("shop").warning("open")
                with socket.create_connection(tuple(broker.bootstrap_servers.split(":"))) as client:
                    client.sendall(b"GET / HTTP/1.1\\r\\n\\r\\n")
                    client.makefile("rb").read()
                broker.events()

            return log_and_cause_diagnosis

        def test_mock(broker):
            with patch("os.stat", wraps=os.stat) as stat:
                broker.create_topic()
            stat.assert_not_called()

        def test_messages(work, caplog): work(); assert caplog.messages == ["open"]
        def test_count(work, caplog): work(); assert len(caplog.records) == 1
        def test_text(work, caplog): work(); assert caplog.text.splitlines()[1:] == []

        def test_unrelated(work, caplog): work(); assert 1 + 1 == 3
        def test_missing_message(work, caplog): work(); assert "closed" in caplog.text
        def test_own_message(work, caplog): work(); assert caplog.messages[0] == "closed"
        def test_own_log(caplog): logging.getLogger("shop").error("open"); assert not caplog.records
        def test_own_mock(work): work(); (mock := Mock())(1); mock.assert_not_called()
    """
    names = hinted(project, tests, "pykbroker_process", failures=9)
    assert names == {"test_messages", "test_count", "test_text", "test_mock"}


def test_an_unrelated_failure_beside_a_shared_broker_gets_no_hint(project):
    tests = """
        def test_with(kafka_session): pass
        def test_beside(caplog): assert 1 + 1 == 3
    """
    assert hinted(project, tests, "process=True", failures=1) == set()


def test_only_a_fixture_that_cannot_reach_the_address_is_told_that_no_broker_ran(project):
    tests = """
        import asyncio, os, socket
        import confluent_kafka, kafka, pytest
        from aiokafka import AIOKafkaProducer

        SERVERS = os.environ["SERVERS"]

        async def start_producer():
            async with AIOKafkaProducer(bootstrap_servers=SERVERS): pass

        def connect_elsewhere():
            with socket.socket() as database:
                database.bind(("127.0.0.1", 0))
                socket.create_connection(database.getsockname())

        def wrap():
            try:
                socket.create_connection(tuple(SERVERS.split(":")))
            except OSError as error:
                raise RuntimeError("the application has not started") from error

        STARTS = {
            "wrapped": wrap,
            "aiokafka": lambda: asyncio.run(start_producer()),
            "kafka-python": lambda: kafka.KafkaAdminClient(bootstrap_servers=SERVERS, bootstrap_timeout_ms=100),
            "confluent": lambda: confluent_kafka.Producer({"bootstrap.servers": SERVERS}).list_topics(timeout=0.1),
            "file": lambda: open("missing"),
            "database": connect_elsewhere,
            "setting": lambda: confluent_kafka.Producer({"bootstrap.server": SERVERS}),
            "number": lambda: int(SERVERS),
        }

        @pytest.fixture(params=STARTS)
        def app(request): STARTS[request.param]()

        def test_it(app): pass
    """
    names = hinted(project, tests, "No broker ran", "-opykbroker_env=SERVERS", "-Wignore", failures=8)
    assert names == {f"test_it[{name}]" for name in ("wrapped", "aiokafka", "kafka-python", "confluent")}


def test_a_mistyped_value_of_the_option_is_rejected(project):
    assert "pykbroker_process must be true or false" in run(project, "-opykbroker_process=ture", code=4)
