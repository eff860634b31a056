"""`pytest --kafka-versions`: runs each test that uses the kit on several releases, and prints a summary."""

from collections import Counter
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing.link import Face, method
from pykbroker.testing.private_parts import end_fixture, fixture_definitions
from pykbroker.testing.running import RUNNING, WATCHERS
from pykbroker.text import words
from pykbroker.workbench.admin.json_values import shape_of, to_json
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.upgrade.observation import Observation, observe_removed
from pykbroker.workbench.admin.upgrade.summary import fails_run, read_versions, summary

if TYPE_CHECKING:
    from pytest import TerminalReporter  # noqa: PT013  # only pytest 8.4 and later export it

# The name of the parameter and its fixture. It is also the key of our data in reports and in a worker's output.
NAME = "pykbroker_kafka_version"


class _Seen(NamedTuple):
    """`unversioned` names the tests and modules whose brokers have not followed the parameter."""

    observations: list[Observation]
    gaps: list[str]
    unversioned: list[str]


class VersionMatrix:
    """The pytest plugin, and the watcher of the running brokers. Raises pytest.UsageError for invalid versions."""

    def __init__(self, config: pytest.Config, text: str, kit_of: Callable[[Any], Any]) -> None:
        try:
            self._versions = read_versions(text)
        except ConfigError as error:
            raise pytest.UsageError(f"--kafka-versions: {error}") from None
        self._config, self._kit_of = config, kit_of
        self._has_summary = not any(config.getoption(name, False) for name in ("collectonly", "setuponly"))
        self._seen = _Seen([], [], [])
        self._outcomes: dict[str, dict[str, str]] = {version: {} for version in self._versions}
        self._test: str | None = None
        self._version: str | None = None  # of the current test
        self._setting_up: list[tuple[Any, pytest.FixtureRequest]] = []
        self._shared: dict[Any, tuple[str | None, pytest.FixtureRequest]] = {}  # the fixtures that have a broker
        self._brokers: dict[Face, tuple[str | None, str | None]] = {}  # the version and the test at each start
        self._has_own_version = False  # whether the broker that is starting has chosen its version
        WATCHERS.append(self)
        for broker in RUNNING:  # a conftest.py has started these
            self.on_start(broker)

    def pytest_unconfigure(self) -> None:
        WATCHERS[:] = [watcher for watcher in WATCHERS if watcher is not self]

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        markers = list(metafunc.definition.iter_markers("kafka"))
        if any(marker.kwargs.get("version") is not None for marker in markers):
            return
        if markers or any(map(self._kit_of, fixture_definitions(metafunc, "--kafka-versions").values())):
            if NAME not in metafunc.fixturenames:
                metafunc.fixturenames.append(NAME)
            ids = [f"kafka-{version}" for version in self._versions]
            # The scope makes pytest sort the tests by version, so that a shared broker starts once for each.
            metafunc.parametrize(NAME, self._versions, indirect=True, ids=ids, scope="session")

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        """Ends the shared fixtures whose brokers have another version. That also ends the fixtures that use them."""
        self._test, self._version = item.nodeid, _version_of(item)
        if self._version is None:
            return
        for definition, (version, request) in reversed(list(self._shared.items())):
            if version != self._version:
                del self._shared[definition]
                end_fixture(definition, request, "--kafka-versions")
        for broker, (version, place) in list(self._brokers.items()):
            if version not in (None, self._version):  # no fixture owns it, so it cannot be replaced
                self._seen.unversioned.append(str(place))
                self._brokers.pop(broker, None)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: pytest.FixtureRequest) -> Generator[None, Any]:
        self._setting_up.append((fixturedef, request))
        yield
        self._setting_up.pop()

    def before_start(self, options: Options) -> Options:
        self._has_own_version = options.version is not None
        if self._has_own_version:
            return options
        for definition, request in self._setting_up:
            if definition.scope != "function":
                self._shared[definition] = self._version, request
        return options._replace(version=self._version)

    def on_start(self, broker: Face) -> None:
        if not self._has_own_version:
            self._brokers[broker] = self._version, self._test
            if self._version is None:
                self._seen.unversioned.append(str(self._test or RUNNING[broker]))

    def on_close(self, broker: Face) -> None:
        self._brokers.pop(broker, None)
        try:
            self._seen.observations.append(method(observe_removed)(broker))
        except RuntimeError as error:
            self._seen.gaps.append(f"a broker could not be read: {error}")

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any]:
        outcome = yield
        if not outcome.excinfo:
            setattr(outcome.get_result(), NAME, _version_of(item))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if (version := getattr(report, NAME, None)) and (report.when == "call" or not report.passed):
            outcomes = self._outcomes[version]
            test = "kafka-*".join(report.nodeid.rsplit(f"kafka-{version}", 1))  # the same name on every release
            if outcomes.get(test) != "failed":
                outcomes[test] = report.outcome

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        if (output := getattr(node, "workeroutput", {}).get(NAME)) is None:
            self._seen.gaps.append("a worker of pytest-xdist has crashed")
            return
        seen = shape_of(_Seen).read(output, NAME)
        self._seen.observations.extend(seen.observations)
        self._seen.gaps.extend(seen.gaps)
        self._seen.unversioned.extend(seen.unversioned)

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        for broker in list(RUNNING):
            self.on_close(broker)
        if (output := getattr(self._config, "workeroutput", None)) is not None:
            output[NAME] = to_json(self._seen)
        elif self._has_summary and fails_run(self._ran() or self._versions, self._seen.observations):
            session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED

    def _ran(self) -> list[str]:
        """Returns the versions with a test that was neither skipped nor deselected."""
        return [version for version, outcomes in self._outcomes.items() if set(outcomes.values()) - {"skipped"}]

    def pytest_terminal_summary(self, terminalreporter: "TerminalReporter") -> None:
        if not self._has_summary:
            return
        counts = {version: Counter(outcomes.values()) for version, outcomes in self._outcomes.items()}
        results = {
            version: ", ".join(f"{number} {outcome}" for outcome, number in sorted(each.items())) or "no test has run"
            for version, each in counts.items()
        }
        gaps = list(dict.fromkeys(self._seen.gaps))
        if all(each["failed"] or not each["passed"] for each in counts.values()):
            gaps.append("the tests have not passed on any release")
        if places := sorted(set(self._seen.unversioned)):
            more = f" and {words.count(len(places) - 1, 'other')}" if places[1:] else ""
            gaps.append(
                f"the broker of {places[0]}{more} has run on one release only. Start it in a test or fixture, "
                "and mark the test with @pytest.mark.kafka"
            )
        terminalreporter.section("Kafka versions")
        for line in summary(results, self._outcomes, self._seen.observations, gaps):
            terminalreporter.write_line(line)


def _version_of(item: pytest.Item) -> str | None:
    version: str | None = item.callspec.params.get(NAME) if hasattr(item, "callspec") else None
    return version
