"""The pytest plugin: a fresh Kafka for each test that asks for one.

pytest loads this module in every run, so it imports nothing of pykbroker before a fixture or a setting needs it.
"""

import sys
from collections.abc import Callable, Generator, Mapping, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import TYPE_CHECKING, Any, Literal

import pytest

if TYPE_CHECKING:
    from pykbroker.testing.kafka_broker import KafkaBroker
    from pykbroker.testing.own_address import OwnAddress

Scope = Literal["session", "package", "module", "class", "function"]
_ENV = "pykbroker_env"
_ADDRESS: "pytest.StashKey[OwnAddress]" = pytest.StashKey()
_RUNNING: "pytest.StashKey[dict[KafkaBroker, str]]" = pytest.StashKey()  # with the names of their fixtures
_MARKER = (
    "kafka(settings=None, users=None, tls=False, topics=None, ...): the broker of the fixture `kafka` is made with "
    "these arguments of pykbroker.testing.KafkaBroker; without any the marker does nothing"
)


class _AsItIs:
    """Finds our modules before pytest does, which would compile each of them anew for better messages of asserts that
    they don't have: that takes longer than all else."""

    @staticmethod
    def find_spec(fullname: str, path: Sequence[str] | None, target: ModuleType | None = None, /) -> ModuleSpec | None:
        return PathFinder.find_spec(fullname, path, target) if fullname.startswith("pykbroker.") else None


sys.meta_path.insert(0, _AsItIs)


def pytest_addoption(parser: pytest.Parser) -> None:
    about = "environment variables that hold the address of the fixture `kafka` before the application is imported"
    parser.addini(_ENV, about, type="args")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Before the first conftest.py, which may import the application."""
    if names := early_config.getini(_ENV):
        from pykbroker.testing.own_address import OwnAddress

        early_config.stash[_ADDRESS] = address = OwnAddress(names)
        early_config.add_cleanup(address.release)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", _MARKER)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """The report of a failed test shows what its brokers saw."""
    report = (yield).get_result()
    if not report.failed or report.when == "teardown":
        return
    for broker, fixture in item.config.stash.get(_RUNNING, {}).items():
        if fixture in getattr(item, "fixturenames", ()):
            try:
                seen = broker.report()
            except Exception as error:  # raised from a hook, this would end the whole run
                seen = f"no report: {error!r}"
            report.sections.append((f"What the broker saw ({fixture})", seen))


def kafka_fixture(scope: Scope = "module", **options: Any) -> Callable[..., Any]:
    """A fixture under the name that it is assigned to. `options`: arguments of KafkaBroker."""

    @pytest.fixture(scope=scope)
    def fixture(request: pytest.FixtureRequest) -> "Generator[KafkaBroker]":
        yield from _broker(request, options)

    return fixture


@pytest.fixture
def kafka(request: pytest.FixtureRequest) -> "Generator[KafkaBroker]":
    """A fresh Kafka broker for this test, gone at its end: pykbroker.testing.KafkaBroker."""
    yield from _broker(request, {})


@pytest.fixture(scope="session")
def kafka_session(request: pytest.FixtureRequest) -> "Generator[KafkaBroker]":
    """One Kafka broker for all tests of this run: pykbroker.testing.KafkaBroker."""
    yield from _broker(request, {})


@pytest.fixture
def kafka_cluster(request: pytest.FixtureRequest) -> "Generator[KafkaBroker]":
    """Three fresh Kafka brokers for this test, gone at its end: pykbroker.testing.KafkaBroker."""
    yield from _broker(request, {"brokers": 3})


def _broker(request: pytest.FixtureRequest, options: Mapping[str, Any]) -> "Generator[KafkaBroker]":
    from pykbroker.testing import KafkaBroker

    chosen = _marked(request, options)
    address = request.config.stash.get(_ADDRESS, None)
    if address is not None and request.fixturename == "kafka":
        chosen.setdefault("port", address.port)
    with KafkaBroker(**chosen) as broker:
        running = request.config.stash.setdefault(_RUNNING, {})
        running[broker] = str(request.fixturename)
        yield broker
        del running[broker]


def _marked(request: pytest.FixtureRequest, options: Mapping[str, Any]) -> dict[str, Any]:
    """With the arguments of the markers; those next to the test count most, and settings and topics add up."""
    from pykbroker.admin.local.options import as_topics

    chosen = dict(options)
    for marker in reversed(list(request.node.iter_markers("kafka"))):
        settings = {**(chosen.get("settings") or {}), **(marker.kwargs.get("settings") or {})}
        topics = as_topics(chosen.get("topics")) | as_topics(marker.kwargs.get("topics"))
        chosen |= marker.kwargs
        if settings:
            chosen["settings"] = settings
        if topics:
            chosen["topics"] = topics
    return chosen
