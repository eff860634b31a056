"""With `pykbroker_env`, sets the fixture `kafka` up first, so that pytest closes it last.

The application's fixture then gets the address from a variable, so pytest does not know that it needs the broker.
"""

import inspect
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any

import pytest

from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.testing.link import Face

NAME = "kafka"
_SCOPES = ("function", "class", "module", "package", "session")


class FixtureOrder:
    """A pytest plugin. Its arguments are the functions of the same names in plugin.py."""

    def __init__(
        self, definitions_of: Callable[[Any], Any], kit_of: Callable[[Any], Any], notify: Callable[[str], None]
    ) -> None:
        self._definitions_of, self._kit_of, self._notify = definitions_of, kit_of, notify
        self._item: Any = None
        self._overtaken: list[str] = []  # the fixtures that would have come before the kit
        self._wider: dict[str, str] = {}  # the scopes of the project's fixtures that outlive the kit
        self._failed: str | None = None  # the fixture whose setup has failed last
        self._reported: set[str] = set()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: Any) -> None:
        definitions = self._definitions_of(item)
        self._item, self._overtaken = item, []
        if not (kit := self._kit_of(definitions.get(NAME, ()))):
            return
        used = {name: each[-1] for name, each in definitions.items() if each}
        self._wider = {
            name: fixture.scope
            for name, fixture in used.items()
            if _width(fixture) > _width(kit) and not self._kit_of([fixture]) and _is_of_project(fixture)
        }
        names = item.fixturenames  # sorted by scope, and shared by the cases of a parametrized test
        first = next(
            index for index, name in enumerate(names) if name in used and _width(used[name]) <= _width(used[NAME])
        )
        self._overtaken = names[first : names.index(NAME)]
        if self._overtaken:  # the name also keeps its old place, for _end_kit()
            item.fixturenames = [*names[:first], NAME, *names[first:]]

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: pytest.FixtureRequest) -> Generator[None, Any, None]:
        if NAME in fixturedef.argnames and fixturedef.argname != NAME:
            self._overtaken = []  # the kit would have started here anyway
        markers = list(request.node.iter_markers(NAME))
        outcome = yield
        if outcome.excinfo:
            self._failed = fixturedef.argname
        elif fixturedef.argname in self._overtaken and markers != list(request.node.iter_markers(NAME)):
            self._end_kit(request)

    def _end_kit(self, request: pytest.FixtureRequest) -> None:
        """Makes pytest start the kit again, because a fixture has added a marker with further options."""
        kit = self._kit_of(self._definitions_of(self._item)[NAME])
        if kit.scope == request.scope:
            kit.finish(request)
            self._item.funcargs.pop(NAME, None)
            vars(request)["_fixture_defs"].pop(NAME, None)

    def explain_failed_setup(self, item: pytest.Item) -> str | None:
        """Returns a hint if a fixture has failed that pytest must set up before the kit."""
        failed, self._failed = self._failed, None
        if failed not in self._wider or NAME not in self._definitions_of(item):
            return None
        return f"No broker ran yet. {self._advice([str(failed)])}"

    def before_close(self, broker: "Face") -> None:
        """Reports consumers that outlive the broker, because closing them can then hang for minutes."""
        from pykbroker.admin.groups import groups_with_members
        from pykbroker.testing.link import method
        from pykbroker.testing.running import RUNNING

        if broker not in RUNNING or self._wider.keys() <= self._reported:
            return
        try:
            groups = method(groups_with_members)(broker)
        except RuntimeError:  # the kit is unusable, which its other calls report
            return
        if groups:
            self._reported.update(self._wider)
            self._notify(
                f"pykbroker notice: {self._item.nodeid}: the broker stops while consumers of {words.names(groups)} are "
                f"still open, so closing them may hang. {self._advice(list(self._wider))}"
            )

    def _advice(self, fixtures: list[str]) -> str:
        scope = max((self._wider[name] for name in fixtures), key=_SCOPES.index)
        names = " or ".join(f"`{name}`" for name in fixtures)
        return (
            f"If the fixture {names} starts your application, the cause is that its scope is wider than that of "
            f'`{NAME}`. Narrow its scope, or put `{NAME} = kafka_fixture(scope="{scope}")` into conftest.py, with '
            "`from pykbroker.testing import kafka_fixture`."
        )


def _width(fixture: Any) -> int:
    return _SCOPES.index(fixture.scope)


def _is_of_project(fixture: Any) -> bool:
    """Guesses whether a fixture is the user's, and not a plugin's. That chooses only the names in a notice."""
    code = getattr(inspect.unwrap(fixture.func), "__code__", None)
    return code is None or "site-packages" not in code.co_filename
