"""Brokers send their diagnoses and private RPC ports to the supervisor, as lines on their standard output."""

import json
import logging
import sys
from collections.abc import Callable, Iterable
from contextlib import nullcontext
from typing import TYPE_CHECKING

from pykbroker.broker.observability.line_writer import say
from pykbroker.workbench.diagnostics.event import Event, has_stopped_broker
from pykbroker.workbench.diagnostics.merging import Merger

if TYPE_CHECKING:
    from pykbroker.workbench.discovery.running import RunningBroker

LOG = logging.getLogger("pykbroker.why")
_PREFIX = "pykbroker to console: "
_MAX_NAME_LENGTH, _MAX_TEXT_LENGTH = 250, 2000
_MAX_EVENTS = 500  # of each broker


class ToSupervisor(logging.Filter):
    """Runs in a broker. Intercepts an event's log line, and sends it to the supervisor together with the event."""

    def __init__(self) -> None:
        super().__init__()
        self._line: tuple[int, str] | None = None
        LOG.addFilter(self)

    def filter(self, record: logging.LogRecord) -> bool:
        if record.levelno not in (logging.INFO, logging.WARNING):
            return True
        self._line = record.levelno, record.getMessage()
        return False

    def report(self, event: Event) -> None:
        line, self._line = self._line, None
        # Truncated, because clients can choose long names and the supervisor splits very long lines.
        fields = {
            key: value[: _MAX_TEXT_LENGTH if key == "text" else _MAX_NAME_LENGTH] if isinstance(value, str) else value
            for key, value in event._asdict().items()
        }
        say(_PREFIX + json.dumps({"event": fields, "line": line}), sys.stdout)

    def publish(self, broker: RunningBroker) -> nullcontext[None]:
        say(_PREFIX + json.dumps({"url": broker.url, "token": broker.token}), sys.stdout)
        return nullcontext()


class Findings:
    """Runs in the supervisor, and logs each diagnosis once for all brokers.

    `ports` has each broker's RPC URL and token, or None after its process has exited.
    `on_exit` gets the broker's id and the latest events of that process. It gets the cause of the stop only when the
    broker serves again, because that problem lasts until then.
    """

    def __init__(self) -> None:
        self.ports: dict[int, tuple[str, str] | None] = {}
        self.on_exit: Callable[[int, Iterable[Event]], None] = lambda number, events: None
        self._merger = Merger()
        self._events: dict[int, dict[int, Event]] = {}  # by broker and event id
        self._stopped_by: dict[int, list[Event]] = {}  # by broker, after its process has exited

    def take(self, number: int, line: str) -> bool:
        """Handles a line of a broker's output. Returns False if ToSupervisor did not write it."""
        if not line.startswith(_PREFIX):
            return False
        try:
            message = json.loads(line.removeprefix(_PREFIX))
        except ValueError:  # the broker was killed in the middle of the line
            return False
        if "url" in message:
            self.ports[number] = message["url"], message["token"]
            return True
        event, own = message["event"], self._events.setdefault(number, {})
        own[event["id"]] = Event(**event)
        if len(own) > _MAX_EVENTS:
            del own[next(iter(own))]
        if self._merger.take(number, event) and message["line"]:
            level, text = message["line"]
            LOG.log(level, "%s", text)
        if event["ended"]:
            self._merger.forget(number, event["id"])
        return True

    def exited(self, number: int) -> None:
        self.ports[number] = None
        self._merger.forget_reporter(number)
        events = self._events.pop(number, {}).values()
        if causes := list(filter(has_stopped_broker, events)):
            self._stopped_by[number] = causes
        self.on_exit(number, [event for event in events if event not in causes])

    def serves(self, number: int) -> None:
        if causes := self._stopped_by.pop(number, None):
            self.on_exit(number, [event._replace(resolved=True) for event in causes])

    def stop_causes(self) -> dict[int, list[Event]]:
        """Includes those of running processes, because a broker stops responding before it exits."""
        running = {number: list(filter(has_stopped_broker, own.values())) for number, own in self._events.items()}
        return self._stopped_by | {number: causes for number, causes in running.items() if causes}
