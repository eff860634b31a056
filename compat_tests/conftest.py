"""Tests with real brokers. Those not marked `own_broker` need only an address, so they run on Apache Kafka too."""

import uuid
import warnings
from collections.abc import Callable, Generator, Iterator
from functools import cache

import pytest

from compat_tests.cluster import namespaces
from compat_tests.diagnoses import diagnoses_below
from compat_tests.disk import small_disk
from tests.support.brokers import oracle, pykbroker
from tools.oracle.jars import VERSION

# Many tests write records with a fixed, old timestamp. Retention would delete them during whichever test is running.
NO_RETENTION = "log.initial.task.delay.ms=86400000"


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    pluginmanager.import_plugin("tools.testrun.plugin")
    pluginmanager.import_plugin("tests.support.kit_timeout")
    parser.addoption("--bootstrap", help="HOST:PORT of a running broker; else pykbroker is started")
    parser.addoption("--oracle", action="store_true", help="start the real Apache Kafka and test against it")
    parser.addoption("--live-index", action="store_true", help="also run the tests that read the package index")


def pytest_configure(config: pytest.Config) -> None:
    # deprecation warnings of the client libraries must not fail tests
    config.addinivalue_line("filterwarnings", "default")
    # pytest's final garbage collection ignores that line, and would exit with 1 for anything that a client has leaked.
    warnings.simplefilter("default", ResourceWarning)
    warnings.simplefilter("default", pytest.PytestWarning)
    # kafka-python leaks an unconnected socket whenever a connection is refused.
    config.addinivalue_line("filterwarnings", r"ignore:unclosed <socket.*laddr=\('0\.0\.0\.0'.*\)>:ResourceWarning")
    config.addinivalue_line("markers", "own_broker: runs pykbroker itself; left out where a broker is given")
    config.addinivalue_line("markers", "live_index: reads the package index; runs in `tools/dev.py newest`")
    config.addinivalue_line("markers", "quick: runs in `tools/dev.py test`; all other tests here count as slow")


@pytest.hookimpl(wrapper=True, optionalhook=True)
def pytest_xdist_auto_num_workers() -> Generator[None, int, int]:
    """Starts more workers than there are cores, because these tests wait much of the time."""
    return (yield) * 3 // 2


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("--bootstrap") or config.getoption("--oracle"):
        leave_out("own_broker", config, items)
    if not config.getoption("--live-index"):
        leave_out("live_index", config, items)
    if VERSION == "4.3.1":
        leave_out("since_4_4", config, items)


def pytest_itemcollected(item: pytest.Item) -> None:
    if not item.get_closest_marker("quick"):
        item.add_marker(pytest.mark.slow)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("root") and (reason := why_not_root()):
        pytest.skip(f"root: {reason}")


@cache
def why_not_root() -> str | None:
    return namespaces.lack() or small_disk.lack()


def leave_out(marker: str, config: pytest.Config, items: list[pytest.Item]) -> None:
    marked = [item for item in items if item.get_closest_marker(marker)]
    config.hook.pytest_deselected(items=marked)
    items[:] = [item for item in items if item not in marked]


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if diagnoses := list(diagnoses_below(terminalreporter.config._tmp_path_factory.getbasetemp())):
        terminalreporter.section("what the brokers found wrong")
        terminalreporter.write_line("\n".join(diagnoses))


@pytest.fixture(scope="session")
def bootstrap(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    yield from serve(request, tmp_path_factory)


@pytest.fixture(scope="module")
def bootstrap_without_delay(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Returns a broker on which franz-go and kafkajs do not wait 3 s for each group's first rebalance."""
    yield from serve(request, tmp_path_factory, "group.initial.rebalance.delay.ms=0")


def serve(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, *settings: str) -> Iterator[str]:
    """Yields the address of the broker under test. `settings` apply only to a pykbroker that is started here."""
    given = request.config.getoption("--bootstrap")
    if given:
        yield given
    elif request.config.getoption("--oracle"):
        with oracle(NO_RETENTION) as address:
            yield address
    else:
        with pykbroker(tmp_path_factory.mktemp("broker") / "data", NO_RETENTION, *settings) as broker:
            yield broker.bootstrap


@pytest.fixture
def unique() -> Callable[[str], str]:
    """Returns a function that makes names unique, so that tests can share a broker."""
    return lambda name: f"{name}-{uuid.uuid4().hex[:8]}"


@pytest.fixture
def topic(unique: Callable[[str], str]) -> str:
    return unique("topic")


@pytest.fixture
def group(unique: Callable[[str], str]) -> str:
    return unique("group")
