"""Recognizes a text that is used as one entry, although its author may have meant several."""

import re


def likely_pairs(text: str) -> list[str]:
    """Splits a text such as "a=1, b=2". Returns an empty list if it looks like a single NAME=VALUE."""
    for separator in (r"[,;\n](?=[^=,;\n]{1,200}=)", r"\s(?=[\w.-]{1,200}=[^=])"):
        parts = _parts(text, separator)
        if parts and all("=" in part for part in parts):
            return parts
    return []


def likely_entries(text: str, *, may_have_spaces: bool) -> list[str]:
    """Splits a text such as "a, b". Returns an empty list if it looks like a single entry."""
    return _parts(text, r"[,;\n]" if may_have_spaces else r"[,;\s]")


def _parts(text: str, separator: str) -> list[str]:
    parts = [part.strip() for part in re.split(separator, text) if part.strip()]
    return parts if len(parts) > 1 else []
