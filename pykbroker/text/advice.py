"""Makes the commands in a message go to the broker that the message is about.

A message writes a command in backticks, without the options that select a broker, because its author seldom knows how
the reader reaches that broker. The front end that prints the message adds them.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from pykbroker.system.terminal import for_shell

UNKNOWN_ADDRESS = "HOST:PORT"  # every command rejects it, so the user must fill it in

# `save` and `clone` are not listed, because messages advise them for the cluster that a file has come from.
_WITH_REGISTRY = ("produce", "consume", "schemas", "load", "trace", "sql")
_REMOVAL = "cluster remove"
_CLIENTS = ("topics", "groups", _REMOVAL, *_WITH_REGISTRY)
_OF_PROJECT = ("up", "down", "restart", "reset", "status", "apply", "logs", "env")
_SELECTING = {"-b", "--bootstrap", "--bootstrap-server", "-F", "--url", "--project", "--no-project", "--data-dir"}
_SELECTING.add("--against")  # it needs no broker
_WORD = r"""(?:'[^']*'|"[^"]*"|[^ `'"])++"""


class Target(NamedTuple):
    """The values of the options that select a broker. `project` is a whole option, as it is typed."""

    bootstrap: str | None = None
    client_file: str | None = None
    registry: str | None = None
    uses_proxy: bool = False
    url: str | None = None
    token_file: str | None = None
    data_dir: str | None = None
    project: str | None = None

    def direct(self, text: str) -> str:
        """Adds the options to each command in the text that does not select a broker itself."""
        return re.sub(rf"`(pykbroker(?: {_WORD})++)`", self._directed, text) if "`pykbroker " in text else text

    def _directed(self, match: re.Match[str]) -> str:
        words = re.findall(_WORD, match[1])
        end = words.index("--") if "--" in words else len(words)
        if _SELECTING.isdisjoint(words[:end]):
            words[end:end] = self._options(_REMOVAL if words[1:3] == _REMOVAL.split() else words[1])
        return f"`{' '.join(words)}`"

    def _options(self, name: str) -> list[str]:
        from shlex import quote

        options = {}
        if name in _OF_PROJECT:
            return [self.project] if self.project else []
        if name == "cluster" and self.data_dir:
            options["--data-dir"] = for_shell(self.data_dir)
        elif name in ("why", "watch") and self.url:
            options["--url"] = quote(_without_secrets(self.url))
            if self.token_file:
                options["--token"] = f"@{for_shell(self.token_file)}"
        elif name in ("why", "watch", "open") and (self.bootstrap or self.client_file):
            options["-b"] = quote(self.bootstrap or UNKNOWN_ADDRESS)
        elif name == "kafka-configs":
            options["--bootstrap-server"] = quote(self.bootstrap or UNKNOWN_ADDRESS)
            if self.client_file:
                options["--command-config"] = for_shell(self.client_file)
        elif name in _CLIENTS:
            if self.bootstrap:
                options["-b"] = quote(self.bootstrap)
            if self.client_file:
                options["-F"] = for_shell(self.client_file)
            if self.registry and name in _WITH_REGISTRY:
                options["--registry"] = quote(_without_secrets(self.registry))
        proxy = ["--use-proxy"] if self.uses_proxy and name in _CLIENTS else []
        return [*map(" ".join, options.items()), *proxy]


def _without_secrets(url: str) -> str:
    """Removes the credentials, which may have any character, and the query."""
    return re.split("[?#]", re.sub(r"(?s)^(\w+://)?.*@", r"\1", url.strip()))[0]


def command(line: str, names: Sequence[str], options: Sequence[str] = ()) -> str:
    """Returns the command `pykbroker LINE` for a message, with its arguments quoted. A name may look like an option."""
    from shlex import join

    arguments = [*options, "--", *names] if any(name.startswith("-") for name in names) else [*names, *options]
    return f"`pykbroker {line} {join(arguments)}`"


_targets = [Target()]


@contextmanager
def directing(target: Target) -> Iterator[None]:
    """Makes `target` the broker of this process's messages for the duration of the block."""
    _targets.append(target)
    try:
        yield
    finally:
        _targets.pop()


def redirect(target: Target) -> None:
    """Replaces the target of the innermost directing(), as when a broker has learnt its port."""
    if len(_targets) > 1:
        _targets[-1] = target


def directed(text: str) -> str:
    return _targets[-1].direct(text)
