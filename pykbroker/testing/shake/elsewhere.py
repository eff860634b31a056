"""Notices that a test starts a broker in another process, which pytest cannot shake, so that the test is counted."""

import os
import re
import sys
from collections.abc import Callable
from typing import Any

from pykbroker.workbench.shake.wording import Terms

_KIT_REQUEST = re.compile(rb"POST \S*/api/kits/? HTTP/")
_COMMAND = re.compile(r"(?:^|[\s/\\])pykbroker(?:\.exe)?(?:$| (?:run|serve|-))")


class Elsewhere:
    """Uses Python's audit events, so it sees subprocess, and the HTTP clients that are built on http.client."""

    def __init__(self, terms: Terms) -> None:
        self._command = f"pykbroker run --{terms.option} -- pytest"
        self.reason: str | None = None
        self._is_listening = False

    def listen(self) -> Callable[[], None]:
        """Returns a function that ends the listening."""
        self._is_listening = True
        sys.addaudithook(self._on_event)
        return self._stop

    def _stop(self) -> None:
        self._is_listening = False  # an audit hook cannot be removed

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "http.client.send" and self._is_listening:
            if isinstance(arguments[1], bytes) and _KIT_REQUEST.match(arguments[1]):
                self.reason = f"it creates a kit over HTTP, in another process. Use `{self._command}`"
        elif event == "subprocess.Popen" and self._is_listening:
            words = arguments[1] if isinstance(arguments[1], list | tuple) else [arguments[1]]
            texts = [os.fsdecode(word) for word in words if isinstance(word, str | bytes | os.PathLike)]
            if _COMMAND.search(" ".join(texts)):
                self.reason = "it starts its broker with a command. Use KafkaBroker(process=True)"
