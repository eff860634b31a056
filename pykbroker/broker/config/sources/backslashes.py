r"""Supports unescaped Windows paths in a properties file. Java would read `C:\data\kafka` as `C:datakafka`."""

import re

_PATH_SETTING = re.compile(r"\s*[\w.-]+\.(dirs?|location|file|paths?)[\s=:]")
_VARIABLE = re.compile(r"\$\{[^}]*\}")
# The escapes that a correctly escaped path in a Java properties file may contain.
_INTENDED_ESCAPE = re.compile(r"\\([\\ :=#!]|u[0-9a-fA-F]{4}|$)")
_DRIVE = re.compile(r"\b[A-Za-z]:\\(?!\\)")


def escape_paths(text: str) -> str:
    """Doubles the backslashes of paths that are not escaped. Line numbers stay as they are."""
    lines = []
    is_path = is_continued = False
    for raw in re.split(r"\r\n|\r|\n", text):
        if not is_continued:
            if raw.lstrip().startswith(("#", "!")):
                lines.append(raw)
                continue
            is_path = is_path_setting(raw)
        line = _escaped(raw) if is_path else _VARIABLE.sub(lambda match: _escaped(match[0]), raw)
        is_continued = (len(line) - len(line.rstrip("\\"))) % 2 == 1
        lines.append(line)
    return "\n".join(lines)


def is_path_setting(line: str) -> bool:
    """Returns whether a line that begins with `name=` sets a path."""
    return _PATH_SETTING.match(line) is not None


def is_unescaped_path(text: str) -> bool:
    """Returns whether a path has plain Windows backslashes instead of Java properties escapes."""
    return bool(_DRIVE.search(text)) or "\\" in _INTENDED_ESCAPE.sub("", text)


def _escaped(line: str) -> str:
    if not is_unescaped_path(line):
        return line
    doubled = line.replace("\\", "\\\\")
    # A trailing backslash continues the line only after a comma or whitespace. Otherwise it is part of the path.
    return doubled[:-1] if re.search(r"[,\s]\\$", line) else doubled
