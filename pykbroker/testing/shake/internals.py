"""All that pytest has no public API for: copying a test, logging it late, and extending its traceback."""

import os
from collections.abc import Iterable
from typing import Any, cast

import pytest

from pykbroker.testing.private_parts import missing_part


def why_unsupported(item: pytest.Function, feature: str) -> str | None:
    """Returns a message if a private part is missing that this module needs for the test."""
    parts = {
        "Function._fixtureinfo": all(
            hasattr(getattr(item, "_fixtureinfo", None), name) for name in ("argnames", "name2fixturedefs")
        ),
        "Function._request": hasattr(item, "_request"),
    }
    for part, exists in parts.items():
        if not exists:
            return missing_part(feature, part)
    # Other plugins set `workerinput` too, and a child process inherits the variable.
    is_worker = hasattr(item.config, "workerinput") and "PYTEST_XDIST_WORKER" in os.environ
    if is_worker and not hasattr(_worker(item.config), "item_index"):
        return missing_part(feature, "WorkerInteractor.item_index", "pytest-xdist")
    return None


def _worker(config: pytest.Config) -> Any:
    plugins = config.pluginmanager.get_plugins()
    return next((plugin for plugin in plugins if type(plugin).__name__ == "WorkerInteractor"), None)


class Template:
    """A test as it was collected. Create it before the test runs, because plugins change a running test."""

    def __init__(self, item: pytest.Function) -> None:
        self._item = item
        self._markers = list(item.own_markers)
        self._properties = list(item.user_properties)
        self._attributes = dict(vars(item))
        # A method is looked up again, so that each copy gets a new instance of its class.
        self._function: dict[str, Any] = {} if item.cls else {"callobj": item.obj}

    def copy(self) -> pytest.Function:
        """Returns a test with the same id, which has no fixture values and no captured output yet."""
        item = self._item
        copy = type(item).from_parent(
            item.parent,
            name=item.name,
            originalname=item.originalname,
            callspec=getattr(item, "callspec", None),
            fixtureinfo=item._fixtureinfo,
            keywords=item.keywords,
            **self._function,
        )
        copy.own_markers = list(self._markers)
        copy.user_properties = list(self._properties)
        copy.stash = item.stash
        # Plugins add attributes during the collection, and pytest-xdist may change the id.
        for name, value in self._attributes.items():
            if name not in vars(copy) or name in ("_id", "_nodeid"):
                vars(copy)[name] = value
        return copy

    def keeping(self, depth: int) -> pytest.Function:
        """Returns a next test for a teardown that keeps only the `depth` outermost nodes, such as the session."""
        copy: Any = self.copy()
        kept = self._item.listchain()[:depth]
        copy.listchain = lambda: kept
        return cast("pytest.Function", copy)


def arguments_of(item: pytest.Function) -> list[object]:
    """Returns the values of the fixtures that the test's function names itself."""
    return [item.funcargs.get(name) for name in item._fixtureinfo.argnames]


def functions_of(item: pytest.Function) -> list[Any]:
    """Returns the functions of the test and of all fixtures that it uses."""
    definitions = item._fixtureinfo.name2fixturedefs.values()
    return [item.function, *(fixture.func for fixtures in definitions for fixture in fixtures)]


def forget_run(item: pytest.Function) -> None:
    """Lets pytest run the test again."""
    vars(item)["_request"] = False


def run_as_usual(item: pytest.Item, next_item: pytest.Item) -> None:
    """Runs the test with the protocol of pytest, or of a plugin that replaces it. The wrappers are already active."""
    for each in reversed(item.ihook.pytest_runtest_protocol.get_hookimpls()):
        if each.plugin_name != "kafka-shake" and not (each.hookwrapper or getattr(each, "wrapper", False)):
            arguments = {"item": item, "nextitem": next_item}
            if each.function(*(arguments[name] for name in each.argnames)) is not None:
                return


def log(item: pytest.Item, reports: Iterable[pytest.TestReport]) -> None:
    """Logs the reports of a test, also during a later test, which a worker of pytest-xdist does not expect."""
    worker = _worker(item.config)
    current = worker and worker.item_index
    if worker and item.session.items[current] is not item:
        worker.item_index = item.session.items.index(item)
    try:
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
    finally:
        if worker:
            worker.item_index = current


def explain(failure: pytest.TestReport, lines: list[str], prefix: str = "") -> None:
    """Puts `lines` above the traceback, and `prefix` before the message in pytest's short summary."""
    text: Any = failure.longrepr
    try:
        from _pytest._code.code import ReprEntryNative

        message = prefix + text.reprcrash.message
        first = text.chain[0][0] if hasattr(text, "chain") else text.reprtraceback
        first.reprentries = [ReprEntryNative([f"{line}\n" for line in lines]), *first.reprentries]
        text.reprcrash.message = message
    except (ImportError, AttributeError):  # there is no traceback, or its form is unknown; plain text always works
        failure.longrepr = "\n".join([f"{prefix}{text}", *lines])
