"""Builds the command line for a Windows batch file, such as mvn.cmd or npm.cmd, whose arguments cmd.exe parses."""

import re
from collections.abc import Sequence

SUFFIXES = (".bat", ".cmd")
_PLAIN = re.compile(r"[\w#$*+./:?@\\-]+")


def command_line(shell: str, command: Sequence[str]) -> str:
    """Returns the line with which `shell` (cmd.exe) passes each word of `command` on unchanged.

    Raises ValueError if cmd.exe would change a word despite the quotes.
    """
    line = " ".join(map(_quoted, command))
    if re.search(r"[\r\n]|%.*%", line):
        raise ValueError(
            "cmd.exe would change a line break, or text between two % signs, in the arguments of a batch file: "
            "pass that text in an environment variable"
        )
    # /d skips AutoRun commands, /v:off keeps "!" literal, and /s removes only the outer pair of quotes.
    return f'"{shell}" /d /v:off /s /c "{line}"'


def _quoted(word: str) -> str:
    if _PLAIN.fullmatch(word):
        return word
    # A doubled quote keeps cmd.exe inside the quoted text. Programs read backslashes before a quote in pairs.
    return '"' + re.sub(r'(\\+)(?="|$)', r"\1\1", word).replace('"', '""') + '"'
