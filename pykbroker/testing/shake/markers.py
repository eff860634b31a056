"""Reads the arguments shake=, shake_except=, service= and mishap= of a test's `kafka` markers."""

from collections.abc import Mapping
from typing import Any, NamedTuple

import pytest

from pykbroker.workbench.project.reader import read_service
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.mishaps.text import check_selection
from pykbroker.workbench.shake.runs.target import split_broker


class Marked(NamedTuple):
    shake: bool = True
    leave_out: tuple[str, ...] = ()
    mishap: str | None = None
    service: Mapping[str, Any] = {}


def read_markers(item: pytest.Item, of_project: Service | None) -> Marked:
    """Returns the arguments. The marker closest to the test wins, but `shake_except` adds up. Raises ValueError."""
    shake, mishap = True, None
    leave_out: list[str] = []
    service: dict[str, Any] = {}
    for marker in reversed(list(item.iter_markers("kafka"))):
        shake = marker.kwargs.get("shake", shake)
        mishap = marker.kwargs.get("mishap", mishap)
        leave_out += _names(marker.kwargs.get("shake_except") or ())
        if not isinstance(keys := marker.kwargs.get("service", {}), Mapping):
            raise ValueError(f'service={keys!r} is invalid: write a dict, such as {{"groups": ["billing"]}}')
        service |= keys
    if service:
        read_service(service, of_project)
    if not isinstance(shake, bool):
        raise ValueError(f"shake={shake!r} is invalid: write shake=False or shake=True")
    if mishap is not None:
        if not isinstance(mishap, str):
            raise ValueError(f"mishap={mishap!r} is invalid: write one text, as in the report of --kafka-shake")
        split_broker(mishap)
    check_selection(leave_out)
    return Marked(shake, tuple(leave_out), mishap, service)


def _names(value: object) -> list[str]:
    names = [value] if isinstance(value, str) else value
    if not isinstance(names, list | tuple | set | frozenset) or not all(isinstance(name, str) for name in names):
        raise ValueError(f'shake_except={value!r} is invalid: write a list of names, such as ["write-outage"]')
    return list(names)
