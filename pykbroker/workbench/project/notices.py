"""Finds the values of a valid project file that may be read differently than their author meant."""

import json
from collections.abc import Iterator, Mapping

from pykbroker.broker.config.sources.units import unit_notice
from pykbroker.text.joined_lists import likely_entries, likely_pairs
from pykbroker.workbench.project.document import Place, Table, flattened, spelled
from pykbroker.workbench.project.keys import PROJECT_KEYS, SERVICE_KEYS, Key

_PAIR_KEYS = ("header", "column", "unit", "decimal")
_MAX_SHOWN = 200


def notices_in(table: Table, keys: Mapping[str, Key] = PROJECT_KEYS, place: Place = ()) -> Iterator[str]:
    """Yields the notices, each after the place of its value."""
    for name, value in table.items():
        key, own = keys[name], (*place, name)
        if key.kind == "table":
            yield from notices_in(value, key.keys or {}, own)
        elif key.kind == "tables":
            for inner, content in value.items():
                yield from notices_in(content, key.keys or {}, (*own, inner))
        elif key.kind in ("broker", "topic"):
            for config, text in flattened(value):
                if isinstance(text, str) and (notice := unit_notice(config, text)):
                    yield f"{spelled((*own, config))}: {notice}"
        elif key.kind == "list" and isinstance(value, str) and (entries := _likely_list(name, value)):
            several, single = (_shown(each) for each in (entries, [value]))
            advice = f"For several, write {name} = {several}. To keep one, write {name} = {single}"
            yield f"{spelled(own)}: the text is read as one entry. {advice}"


def _likely_list(name: str, text: str) -> list[str]:
    if name == "columns":  # its reader splits a text at the commas
        return [] if "," in text else likely_entries(text, may_have_spaces=True)
    if name in _PAIR_KEYS:
        return likely_pairs(text)
    return likely_entries(text, may_have_spaces=name not in SERVICE_KEYS)


def _shown(entries: list[str]) -> str:
    text = json.dumps(entries, ensure_ascii=False)
    return text if len(text) <= _MAX_SHOWN else f"{text[:_MAX_SHOWN]}…]"
