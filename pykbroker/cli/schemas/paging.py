"""Reads a registry's list to its end. No response says whether it is complete.

Confluent's registry and Apicurio cut a list at a configured length, and take `offset` and `limit`. Karapace returns
everything and ignores both. Older Apicurio releases ignore both too, but cut /subjects at 1,000. Apicurio also cuts a
subject's versions at 500 before it applies `offset`.
"""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from pykbroker.workbench.registry.errors import RegistryError

_OF_REGISTRY = re.compile(r"/(subjects|schemas|contexts)")
_VERSIONS = re.compile(r"/subjects/[^/]+/versions")
_OF_SCHEMA = re.compile(r"/subjects/[^/]+/versions/[^/]+/referencedby|/schemas/ids/[^/]+/(subjects|versions)")
_MIN_CUT_LENGTH = 100  # of the lists that each subject has. Checking the short ones would double the requests
_USUAL_CUT_LENGTH = 500  # the usual limits are multiples of this
_PAGE_LENGTH = 10_000
_MAX_PAGES = 10_000

Get = Callable[[str, dict[str, bool | str]], Any]


def read_all(get: Get, path: str, query: dict[str, bool | str], *, hides_entries: bool) -> tuple[Any, bool]:
    """Returns the response to a GET, with all pages if it is a list, and whether entries may be missing.

    `hides_entries` means that the registry filters a page after it has cut it, so that a cut page can be shorter.
    """
    first = get(path, query)
    if not (isinstance(first, list) and query.keys().isdisjoint(("offset", "limit")) and _may_continue(path, first)):
        return first, False
    entries = {json.dumps(entry): entry for entry in first}
    offset = len(first)
    for _ in range(_MAX_PAGES):
        try:
            page = get(path, query | {"offset": str(offset), "limit": str(_PAGE_LENGTH)})
        except RegistryError:  # the registry rejects the parameters, which is treated like ignoring them
            page = None
        known = len(entries)
        if isinstance(page, list):
            entries |= {json.dumps(entry): entry for entry in page}
        if len(entries) == known:
            break
        offset += len(page)
    else:
        return list(entries.values()), True
    result = list(entries.values())
    looks_cut = len(result) >= _USUAL_CUT_LENGTH and (hides_entries or len(result) % _USUAL_CUT_LENGTH == 0)
    if looks_cut and _VERSIONS.fullmatch(path):
        return result, _lacks_latest(get, path, result)
    ignores_offset = not isinstance(page, list) or len(page) >= len(result)
    return result, looks_cut and ignores_offset


def _may_continue(path: str, first: list[Any]) -> bool:
    if _OF_REGISTRY.fullmatch(path):
        return bool(first)
    return len(first) >= _MIN_CUT_LENGTH and bool(_VERSIONS.fullmatch(path) or _OF_SCHEMA.fullmatch(path))


def _lacks_latest(get: Get, path: str, numbers: list[Any]) -> bool:
    with suppress(RegistryError):  # all versions are deleted, so the list cannot be checked
        latest = get(f"{path}/latest", {})
        return not (isinstance(latest, dict) and latest.get("version") in numbers)
    return True
