"""All that pytest has no public API for: copying a test, listing its fixtures, and extending its traceback."""

from typing import Any

import pytest
from _pytest._code.code import ExceptionChainRepr, ExceptionRepr, ReprEntryNative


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


def scopes_of_fixtures_from(module: str, item: pytest.Function) -> list[str]:
    """Returns the scope of each of the test's fixtures that `module` defines."""
    definitions = item._fixtureinfo.name2fixturedefs.values()
    return [each.scope for overridden in definitions for each in overridden if each.func.__module__ == module]


def explain(failure: pytest.TestReport, lines: list[str], prefix: str = "") -> None:
    """Puts `lines` above the traceback, and `prefix` before the message in pytest's short summary."""
    text = failure.longrepr
    if not isinstance(text, ExceptionRepr) or text.reprcrash is None:
        failure.longrepr = "\n".join([f"{prefix}{text}", *lines])
        return
    text.reprcrash.message = prefix + text.reprcrash.message
    first = text.chain[0][0] if isinstance(text, ExceptionChainRepr) else text.reprtraceback
    first.reprentries = [ReprEntryNative([f"{line}\n" for line in lines]), *first.reprentries]
