"""Suggests fixes for invalid values, such as stray quotes, `yes` for true, placeholders and trailing comments."""

import os
import re
from collections.abc import Mapping

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.redaction import redact_setting
from pykbroker.broker.config.sources.providers import why_unfilled
from pykbroker.broker.config.sources.setting import Setting, escaped

_QUOTES = "\"'“”‘’„«»`"
_BOOLEANS = {"true": ("yes", "y", "on", "1"), "false": ("no", "n", "off", "0")}
# Template placeholders that were never replaced: ${X}, $X, {{ X }}, %X%, <X>, @X@, __X__.
_PLACEHOLDER = re.compile(r"\$\{[^}]*\}|\{\{.*?\}\}|%\w+%|<[\w -]+>|@\w+@|__\w+__|\$\w+|_\{\w+\}")
# The placeholder forms that are also rejected in directory names.
_UNFILLED = re.compile(r"\$\{[^}]*\}|\{\{.*?\}\}|%\w+%|\$\w+")
_COMMENT = re.compile(r"\s(#|//).*")
_UNITS = {"k": 10, "m": 20, "g": 30, "t": 40}


def hint(setting: Setting, reason: str, settings: Mapping[str, Setting]) -> str:
    """Returns a suggestion to append to an error message, or "" if there is no suggestion or the value is secret."""
    text = setting.value.strip()
    if redact_setting(setting.name, text) != text:
        return ""
    if not text:
        return "; it is empty: give it a value, or leave it out"
    if unfilled := why_unfilled(text, settings):
        return f"; {unfilled}"
    if match := _PLACEHOLDER.search(text):
        return f"; the placeholder {match[0]} was not replaced"
    if text[0] in _QUOTES or text[-1] in _QUOTES:
        return "; leave out the quotes"
    if comment := _COMMENT.search(text):
        return f"; a comment needs a line of its own: move {comment[0].strip()}"
    if "://" in text and ";" in text:
        return "; separate listeners with commas"
    if re.search(r"://[^,]*:\s*(,|$)", text):
        return "; a port is missing"
    if re.search(r"^\s*,|,\s*(,|$)", text):
        return "; remove the extra comma"
    if "true or false" in reason:
        return next((f"; write {value}" for value, words in _BOOLEANS.items() if text.lower() in words), "")
    return _number(setting.name, text) if "Not a number" in reason else ""


def _number(name: str, text: str) -> str:
    """Returns a suggestion for a number that has a unit or thousands separators, or an empty string."""
    plain = re.sub(r"(?<=\d)[_,. '](?=\d{3}(\D|$))", "", text)
    if plain != text and plain.isdecimal():
        return f"; write {plain}"
    match = re.fullmatch(r"(\d{1,9})\s*([kmgt])i?b?", text.lower())
    if match and re.search("bytes|size", name):
        return f"; write {int(match[1]) << _UNITS[match[2]]}"
    if re.fullmatch(r"\d+\s*(ms|s|m|h|d|seconds|minutes|hours|days|bytes)", text.lower()):
        return "; write the number alone, in the unit that the setting's name specifies"
    return ""


def check_directories(setting: Setting, settings: Mapping[str, Setting]) -> list[str]:
    """Raises ConfigError for a directory name that is surely a mistake, such as a literal ${DATA}.

    Kafka would create a directory with that name. If the directory already exists, returns a warning instead of
    raising.
    """
    remarks = []
    for path in filter(None, re.split(r"\s*,\s*", setting.value.strip())):
        reason = _why_no_directory(path, settings)
        if reason is None:
            continue
        if not os.path.isdir(path):
            raise ConfigError(escaped(f"{setting}: {reason}"))
        remarks.append(escaped(f"{setting.source}: the directory {path} exists and is used as written: {reason}"))
    return remarks


def _why_no_directory(path: str, settings: Mapping[str, Setting]) -> str | None:
    if "${" in path and (reason := why_unfilled(path, settings)):
        return reason
    if match := _UNFILLED.search(path):
        return f"the placeholder {match[0]} is not replaced: write the actual directory"
    if path[0] in _QUOTES or path[-1] in _QUOTES:
        return "leave out the quotes"
    if comment := _COMMENT.search(path):
        return f"a comment needs a line of its own: move {comment[0].strip()}"
    if re.match(r"[A-Za-z]:[^\\/]", path) or re.search(r"[\t\n\f\r]", path):
        return "a backslash begins an escape in a properties file: write / instead, as in C:/kafka"
    return None
