"""With `pykbroker_env`, fails a test whose `kafka` marker or project is chosen after the broker has started.

fixture_order.py starts the broker before the other fixtures, so it would otherwise ignore their choices.
The test itself, and a fixture that requests `kafka`, may change the project, because they ask for a running broker.
"""

from collections.abc import Callable, Generator, Iterable
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest

from pykbroker.testing.fixture_order import NAME, FixtureOrder, is_of_project, width

if TYPE_CHECKING:
    from pykbroker.testing.pytest_project import FixtureProject

_MARKER, _PROJECT = f"added a `{NAME}` marker", "changed the project"
_STARTS_FIRST = f"With pykbroker_env, `{NAME}` starts before the other fixtures."


class _Choice(NamedTuple):
    change: str
    item: Any  # the test for which the fixture was set up
    requests_kit: bool


class LateChoices:
    """A pytest plugin. The functions are those of the same names in plugin.py."""

    def __init__(
        self,
        order: FixtureOrder,
        definitions_of: Callable[[Any], Any],
        kit_of: Callable[[Any], Any],
        markers_of: Callable[[Any], object],
    ) -> None:
        self._definitions_of, self._kit_of, self._markers_of = definitions_of, kit_of, markers_of
        self._order = order
        self._project: FixtureProject | None = None  # of the running broker
        self._started_from: object = None
        self._choices: dict[Any, _Choice] = {}  # by fixture, until that fixture or the broker ends
        self._known_markers: object = None
        self._providers = {NAME}  # the fixtures that have started the running broker, also with getfixturevalue()
        self._last_kit: Any = None  # the fixture that has last started a broker named `kafka`
        self._request: pytest.FixtureRequest | None = None  # of the fixture that was last set up

    @contextmanager
    def serving(self, project: "FixtureProject") -> Generator[None]:
        self._project, self._started_from = project, project.fingerprint()
        self._known_markers = self._markers_of(self._order.item)  # the test itself may start the broker
        yield
        self._project, self._providers = None, {NAME}
        self._choices.clear()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: pytest.FixtureRequest) -> Generator[None, Any]:
        self._request = request
        if fixturedef.argname == NAME and self._kit_of([fixturedef]):
            self._last_kit = fixturedef
        if (project := self._project) is None:
            yield
            if self._project is not None:
                self._providers.add(fixturedef.argname)
            return
        item = self._order.item
        markers, fingerprint = self._markers_of(item), project.fingerprint()
        yield
        requests_kit = not self._providers.isdisjoint(_with_arguments(fixturedef.argnames, self._definitions_of(item)))
        if self._markers_of(item) != markers:
            self._choices[fixturedef] = _Choice(_MARKER, item, requests_kit)
        elif not requests_kit and project.fingerprint() not in (fingerprint, self._started_from):
            self._choices[fixturedef] = _Choice(_PROJECT, item, requests_kit)

    def pytest_fixture_post_finalizer(self, fixturedef: Any) -> None:
        self._choices.pop(fixturedef, None)

    def pytest_runtest_teardown(self) -> None:
        self._request = None

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_setup(self, item: Any) -> None:
        self._known_markers = self._markers_of(item)
        if message := self._late_choice(item, "setup"):
            pytest.fail(message, pytrace=False)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self, item: Any) -> None:
        if message := self._late_choice(item, "call"):
            pytest.fail(message, pytrace=False)

    def explain(self, item: Any, phase: str, error: BaseException) -> str | None:
        """Returns a hint for a test that has failed before its late choice could be reported, or could be made."""
        kit, definitions = self._kit(item), self._definitions_of(item)
        if NAME not in definitions or kit not in self._order.failed:
            message = self._late_choice(item, phase)
            return None if message == str(error) else message
        waiting = [
            name
            for name, each in definitions.items()
            if name not in item.funcargs
            and name not in _with_arguments(definitions[NAME][-1].argnames, definitions)
            and is_of_project(each[-1])
            and width(each[-1]) == width(kit)
            and NAME not in _with_arguments([name], definitions)
        ]
        if not waiting:
            return None
        name, subject = ("that_fixture", "a fixture") if waiting[1:] else (waiting[0], f"the fixture `{waiting[0]}`")
        return f"{_STARTS_FIRST} If {subject} prepares the broker's files, {self._override(item, [name])}"

    def _kit(self, item: Any) -> Any:
        """Returns the fixture of the test's broker, also if a fixture has requested it with getfixturevalue()."""
        if definitions := self._definitions_of(item).get(NAME):
            return self._kit_of(definitions)
        return self._last_kit if self._request and NAME in self._request.fixturenames else None

    def _late_choice(self, item: Any, phase: str) -> str | None:
        """Returns what the test's broker has missed, and the remedy."""
        if self._project is None or not (kit := self._kit(item)):
            return None
        choices = {
            fixture: choice
            for fixture, choice in self._choices.items()
            if choice.item is item or fixture.argname in item.fixturenames
        }
        in_advance = (
            "Write it above the test instead, as `@pytest.mark.kafka(...)`."
            if kit.scope == "function"
            else "Give its arguments to kafka_fixture() instead."
        )
        if not choices:
            has_added_marker = phase == "call" and self._markers_of(item) != self._known_markers
            return f"The test {_MARKER} after the broker had started. {in_advance}" if has_added_marker else None
        lines, scopes = [], []
        for fixture, choice in choices.items():
            line = f"The fixture `{fixture.argname}` {choice.change} after the broker had started."
            if choice.requests_kit:
                return f"{line} {in_advance}"
            if choice.change == _PROJECT:
                line += f" If the change is not meant for this broker, just give that fixture the argument `{NAME}`."
            lines.append(line)
            if width(fixture) < width(kit):
                scopes.append(f'give `{fixture.argname}` the broker\'s scope="{kit.scope}", and ')
        remedy = "".join([*scopes, self._override(item, [fixture.argname for fixture in choices])])
        return "\n".join([*lines, f"{_STARTS_FIRST} If the broker should get the change, {remedy}"])

    def _override(self, item: Any, names: list[str]) -> str:
        """Returns the end of a sentence, and the code that sets up the fixtures `names` before the broker."""
        kit = self._kit(item)
        outermost = self._definitions_of(item).get(NAME, [kit])[-1]
        cls = getattr(item, "cls", None) if kit.scope in ("function", "class") else None
        place = "the test's class" if cls else "the test's module"
        is_defined_there = NAME in getattr(cls or getattr(item, "module", None), "__dict__", ())
        is_overridden_there = is_defined_there and outermost is not kit
        arguments = [name for name in outermost.argnames if name not in names] if is_overridden_there else [NAME]
        arguments.insert(arguments.index(NAME), ", ".join(names))
        signature = f"def {NAME}({'self, ' if cls else ''}{', '.join(arguments)}):"
        reach = f"All tests there then use `{'`, `'.join(names)}`, so first move any that should not"
        if is_overridden_there:
            return f"change the arguments of `{NAME}` in {place}. {reach}:\n\n{signature}"
        if kit.scope in ("package", "session"):
            place = "each test module that uses the broker"
        move = "move the call of kafka_fixture() to conftest.py, and " if is_defined_there else ""
        scope = "" if kit.scope == "function" else f'(scope="{kit.scope}")'
        return f"{move}add this to {place}. {reach}:\n\n@pytest.fixture{scope}\n{signature} return {NAME}"


def _with_arguments(names: Iterable[str], definitions: Any) -> list[str]:
    """Returns the names of these fixtures, and of all fixtures that they request."""
    requested = list(names)
    for name in requested:
        requested += {each for fixture in definitions.get(name, ()) for each in fixture.argnames}.difference(requested)
    return requested
