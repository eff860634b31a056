"""Finds the advice in the output of a node or a command."""

import re


class Message(str):
    """An output. Each method fails the test unless the text has what it looks for."""

    __slots__ = ()

    def find(self, pattern: str) -> str:
        """Returns the first match of a regular expression, or its group if it has one."""
        match = re.search(pattern, self)
        assert match, f"{pattern!r} is not in this output:\n{self}"
        return match[match.lastindex or 0]

    def line(self, pattern: str) -> Message:
        """Returns the first line that has a match."""
        self.find(pattern)
        return Message(next(line for line in self.splitlines() if re.search(pattern, line)))

    def command(self, words: str) -> str:
        """Returns the first command that contains `words`. It is in backticks, or else an indented line."""
        quoted = [*re.findall(r"`([^`\n]+)`", self), *re.findall(r"(?m)^ +(\S.*)$", self)]
        commands = [command for command in quoted if words in command]
        assert commands, f"No command with {words!r} is in this output:\n{self}"
        return commands[0]

    def setting(self, name: str) -> dict[str, str]:
        """Returns the first NAME=VALUE for a setting or variable."""
        return {name: self.find(rf"(?<![\w.]){re.escape(name)}=([^\s`'\"]*[^\s`'\".,;:)])")}
