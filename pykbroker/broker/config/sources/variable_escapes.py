r"""Decides whether backslashes in the value of a `KAFKA_*` variable are escapes or literal.

Kafka's images copy the value into a properties file, so Java removes one level of escapes. Users also write literal
backslashes, as in `C:\kafka\data`, or `\w` in a rule. The value is unescaped if every backslash is a plausible escape
and the result makes sense for the setting. If both readings are plausible, a warning names the chosen one.

Escapes include a backslash at the end of a line, a Unicode escape, escaped quotes around a JAAS value, a doubled
backslash in a rule or password, and a line break in PEM text. A store whose password really has two backslashes still
opens.
"""

import os
import re
from typing import Final, NamedTuple

from pykbroker.broker.config.known_names import base_name, definition_of, is_effective_without_definition
from pykbroker.broker.config.properties import unescape
from pykbroker.broker.config.sources.backslashes import is_path_setting, is_unescaped_path
from pykbroker.broker.config.sources.setting import Setting
from pykbroker.broker.config.types import PASSWORD, STRING

_KEPT: Final = (
    "its backslashes are kept as written, but Kafka's image would read them as escapes. "
    "Write each one twice to get this value on both"
)
_REMOVED: Final = (
    r"its backslashes are read as escapes, as in Kafka's image, so \\ is one backslash. "
    "If they are part of the value, write each one twice"
)
_PEM_SETTINGS: Final = ("ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.truststore.certificates")
# The escapes that people and programs write on purpose in a properties file.
_DELIBERATE: Final = r"""\\(?:[\\ :=#!"']|u[0-9a-fA-F]{4})"""
_UNICODE: Final = r"\\u[0-9a-fA-F]{4}"
_PROVIDER_REFERENCE: Final = r"\$\{[^{}]*\}"
# Group 1 matches a backslash between JAAS tokens, which is invalid in JAAS.
_JAAS_PARTS: Final = r"""(?sx)
    "(?:[^"\\]|\\.)*" | '(?:[^'\\]|\\.)*' | //[^\n]* | =\s*(?:[^\s"'\\;]|\\[^\s"'])+ | (\\)
"""
_SENSIBLE_JAAS: Final = r"""(?:[^"'\\]|(?:"(?:[^"\\]|\\["'\\{])*"|'(?:[^'\\]|\\["'\\{])*')(?![^\s;=]))*"""


class _Choice(NamedTuple):
    is_escaped: bool
    is_certain: bool


def read_escapes(setting: Setting) -> tuple[Setting, str | None]:
    """Returns the setting, unescaped if its backslashes are escapes, and a warning if that decision is a guess."""
    name = base_name(setting.name) or setting.name
    # In a path, a trailing backslash continues the line only after a comma or a space.
    text = _join_lines(setting.value, r"(?<=[,\s])" if is_path_setting(f"{name}=") else "")
    is_continued = text != setting.value
    protected = re.sub(_PROVIDER_REFERENCE, _escape_path, text)
    without_paths = re.sub(_PROVIDER_REFERENCE, lambda match: "" if is_unescaped_path(match[0]) else match[0], text)
    if "\\" not in without_paths:
        return setting._replace(value=text), None
    try:
        # Drop an unpaired backslash at the end of a line, which Java reads as an empty line continuation.
        unescaped = unescape(re.sub(r"(\\\\)|\\(?=\n|\Z)", r"\1", protected))
    except ValueError:
        # Kafka would not start with this malformed escape, so the backslashes must be meant literally.
        unescaped, choice = text, _Choice(is_escaped=False, is_certain=True)
    else:
        choice = _choose(name, without_paths, unescaped, is_continued=is_continued)
    setting = setting._replace(value=unescaped if choice.is_escaped else text)
    if choice.is_certain or not (definition_of(setting.name) or is_effective_without_definition(setting.name)):
        return setting, None
    return setting, f"{setting.source}: {_REMOVED if choice.is_escaped else _KEPT}"


def _join_lines(text: str, preceded_by: str) -> str:
    return re.sub(rf"(\\\\)|{preceded_by}\\(?:\r\n|\r|\n)[ \t\f]*", r"\1", text)


def _escape_path(reference: re.Match[str]) -> str:
    return reference[0].replace("\\", "\\\\") if is_unescaped_path(reference[0]) else reference[0]


def _choose(name: str, text: str, unescaped: str, *, is_continued: bool) -> _Choice:
    definition = definition_of(name)
    if is_path_setting(f"{name}="):
        return _choose_for_path(text)
    if name.endswith("sasl.jaas.config"):
        return _choose_for_jaas(text, unescaped, is_continued=is_continued)
    if name.endswith((".rules", ".pattern")):
        return _choose_for_regex(text)
    if name in _PEM_SETTINGS or (definition is not None and definition[0] not in (STRING, PASSWORD)):
        # A valid value of this setting contains no backslash, so every backslash must be an escape.
        return _Choice(is_escaped=True, is_certain=True)
    if name == "super.users":
        return _choose_for_principals(text, unescaped)
    is_escaped = _is_all_deliberate(text)
    return _Choice(is_escaped, is_escaped and "\\" not in re.sub(_UNICODE, "", text))


def _is_all_deliberate(text: str) -> bool:
    return "\\" not in re.sub(_DELIBERATE, "", text)


def _choose_for_path(text: str) -> _Choice:
    paths = [path.strip() for path in text.split(",")]
    is_share = any(re.match(r"\\\\[^\\]", path) for path in paths)
    is_literal = is_share or is_unescaped_path(text) or not _is_all_deliberate(text)
    # If the path exists with its backslashes taken literally, keep it: it may hold the data of an earlier start.
    return _Choice(not (is_literal or any("\\" in path and os.path.exists(path) for path in paths)), is_certain=True)


def _choose_for_jaas(text: str, unescaped: str, *, is_continued: bool) -> _Choice:
    if is_continued or any(part[1] for part in re.finditer(_JAAS_PARTS, text)):
        return _Choice(is_escaped=True, is_certain=True)
    is_escaped = _is_all_deliberate(text) and re.fullmatch(_SENSIBLE_JAAS, unescaped) is not None
    return _Choice(is_escaped, is_escaped and "\\\\" not in text)


def _choose_for_regex(text: str) -> _Choice:
    # Read literally, `\\w` would match a backslash before a letter, which no distinguished name contains.
    if re.search(r"(?<!\\)\\\\[A-Za-z]", text):
        return _Choice(is_escaped=True, is_certain=_is_all_deliberate(text))
    # Look for regex parts that match an escape in a distinguished name, such as `\\,`, `[^\\]` or `(\\.|[^,])`.
    matches_escapes = re.search(r'(?<!\\)\\\\(?:[,"<>;\]]|\.\|)|\|\\\\\.', text)
    return _Choice(_is_all_deliberate(text) and not matches_escapes, is_certain=False)


def _choose_for_principals(text: str, unescaped: str) -> _Choice:
    r"""Decides whether a list of principals is escaped. Distinguished names have their own escapes, such as `\,`."""
    if "User\\:" in text:
        return _Choice(is_escaped=True, is_certain=True)
    if "\\" in re.sub(rf"\\\\|{_UNICODE}", "", text):
        return _Choice(is_escaped=False, is_certain=False)
    names = [principal for principal in unescaped.split(";") if "=" in principal]
    is_valid = not any("\\" in re.sub(r'\\[\\,=+<>#;" ]', "", name) for name in names)
    return _Choice(is_valid, is_valid and "\\" not in re.sub(rf"\\\\,|{_UNICODE}", "", text))
