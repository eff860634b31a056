"""The state machine of the broker processes: it takes events and returns effects. No I/O.

A broker that dies is reported, and is restarted only on request. At shutdown the brokers stop one at a time, highest id
first, so that each can do a controlled shutdown while the others are still running.
"""

from collections.abc import Iterable
from enum import Enum
from typing import NamedTuple

from pykbroker.system.exit_codes import BROKEN

# Seconds that a broker has to stop gracefully before it is killed.
STOP_TIMEOUT = 60.0
STOPPED_WELL = 0


class State(Enum):
    STARTING = "starting"
    SERVING = "serving"
    STOPPING = "stopping"
    STOPPED = "stopped"
    DIED = "died"

    @property
    def as_text(self) -> str:
        return "has died" if self is State.DIED else f"is {self.value}"


LIVING = (State.STARTING, State.SERVING, State.STOPPING)


# Effects


class Start(NamedTuple):
    number: int


class Terminate(NamedTuple):
    """Stop the broker gracefully."""

    number: int


class Kill(NamedTuple):
    """Kill the broker's process."""

    number: int


class Say(NamedTuple):
    """Write a line to the supervisor's log."""

    text: str


class Announce(NamedTuple):
    """Announce that all brokers are serving for the first time. `addresses` is ordered by broker id."""

    addresses: tuple[str, ...]


class Answer(NamedTuple):
    """The result of a request. `error` is empty on success."""

    request: int
    error: str


class Finish(NamedTuple):
    """All brokers have stopped for good, so the supervisor can exit with this code."""

    code: int


Effect = Start | Terminate | Kill | Say | Announce | Answer | Finish


class Child:
    """One broker. `pid` and `address` (host:port) belong to its latest process. `how` describes how that exited."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.state = State.STOPPED
        self.pid = 0
        self.address = ""
        self.how = ""
        self.unreported_failure = ""  # describes an unexpected exit, until check_brokers() raises it
        self.deadline = float("inf")
        self.request: int | None = None
        self.is_being_killed = False


class Supervisor:
    """Tracks the state of each broker. A `request` is the caller's id for a command, and is returned in an Answer.

    Times are monotonic seconds. `command` is the shell command that controls this supervisor, for use in messages.
    """

    def __init__(self, count: int, command: str = "pykbroker cluster") -> None:
        self.children = {number: Child(number) for number in range(1, count + 1)}
        self.is_stopping = False
        self._command = command
        self._is_announced = False
        self._code = STOPPED_WELL

    def start_all(self) -> list[Effect]:
        for child in self.children.values():
            child.state = State.STARTING
        return [Start(number) for number in self.children]

    def add(self) -> int:
        """Adds a stopped broker, and returns its id."""
        number = len(self.children) + 1
        self.children[number] = Child(number)
        return number

    # Requests

    def start(self, number: int, request: int) -> list[Effect]:
        refusal = self._refusal(number, "start")
        if refusal:
            return [Answer(request, refusal)]
        child = self.children[number]
        if child.state in LIVING:
            return [Answer(request, f"broker {number} {child.state.as_text} already")]
        child.state = State.STARTING
        child.request = request
        return [Start(number)]

    def stop(self, number: int, request: int, now: float) -> list[Effect]:
        refusal = self._refusal(number, "stop")
        if refusal:
            return [Answer(request, refusal)]
        child = self.children[number]
        if child.state is not State.SERVING:
            return [Answer(request, f"broker {number} {child.state.as_text}, not serving")]
        child.request = request
        return self._stop(child, now)

    def kill(self, number: int, request: int) -> list[Effect]:
        refusal = self._refusal(number, "kill")
        if refusal:
            return [Answer(request, refusal)]
        child = self.children[number]
        if child.state not in LIVING:
            return [Answer(request, f"broker {number} {child.state.as_text}: it has no process")]
        effects: list[Effect] = []
        if child.request is not None:
            effects.append(Answer(child.request, f"broker {number} was killed meanwhile"))
        child.request = request
        child.is_being_killed = True
        return [*effects, Kill(number)]

    def _refusal(self, number: int, verb: str) -> str:
        if self.is_stopping:
            return f"cannot {verb} a broker: the supervisor is shutting down"
        if number not in self.children:
            return f"there is no broker {number}, only 1 to {len(self.children)}"
        return ""

    # Process events

    def started(self, number: int, pid: int) -> None:
        self.children[number].pid = pid

    def is_ready(self, number: int, address: str) -> list[Effect]:
        child = self.children[number]
        child.address = address
        if child.state is not State.STARTING:
            return []
        child.state = State.SERVING
        child.how = ""
        effects = self._answer(child, "")
        if self._is_announced:
            effects.append(Say(f"broker {number} serves at {address}"))
        elif all(each.state is State.SERVING for each in self.children.values()):
            self._is_announced = True
            effects.append(Announce(tuple(each.address for each in self.children.values())))
        return effects

    def exited(self, number: int, code: int, now: float) -> list[Effect]:
        """Handles the exit of a broker's process. `code` is negative for a signal, as in subprocess."""
        child = self.children[number]
        before, was_killed = child.state, child.is_being_killed
        is_well = code == 0 and before is State.STOPPING
        # on Windows, a killed process has a positive code
        child.how = "killed" if was_killed and code > 0 else _how(code)
        child.state = State.STOPPED if is_well else State.DIED
        child.deadline = float("inf")
        child.is_being_killed = False
        if is_well or was_killed:
            effects = [Say(f"broker {number} {'stopped' if is_well else 'was killed'}"), *self._answer(child, "")]
        else:
            child.unreported_failure = f"broker {number} has failed: it {child.how}"
            error = f"broker {number} {child.how}: look for the cause in the cluster's log"
            effects = [Say(self._exit_message(child, before)), *self._answer(child, error)]
        if self.is_stopping:
            return [*effects, *self._go_on_stopping(now)]
        if not self._is_announced and not was_killed:
            # A broker has failed during the initial start, e.g. on a busy port, so the whole cluster stops.
            self._code = code if code > 0 else BROKEN
            return [*effects, *self.shut_down(now)]
        return effects

    def _answer(self, child: Child, error: str) -> list[Effect]:
        request, child.request = child.request, None
        return [] if request is None else [Answer(request, error)]

    def _exit_message(self, child: Child, before: State) -> str:
        during = {State.STARTING: " while it started", State.STOPPING: " while it stopped"}.get(before, "")
        text = f"broker {child.number} (pid {child.pid}) {child.how}{during}"
        is_final = self.is_stopping or not self._is_announced
        return text if is_final else f"{text}; `{self._command} start {child.number}` starts it again"

    # Shutdown

    def shut_down(self, now: float) -> list[Effect]:
        """Stops all brokers gracefully. A second call kills those that are still running."""
        if self.is_stopping:
            self._code = self._code or BROKEN
            return [Kill(child.number) for child in self.children.values() if child.state in LIVING]
        self.is_stopping = True
        starting = [child for child in self.children.values() if child.state is State.STARTING]
        effects: list[Effect] = []
        for child in starting:
            # A broker that is still starting has no data to lose, so it is stopped without waiting for the other
            # brokers.
            effects += [*self._answer(child, "the supervisor is shutting down"), *self._stop(child, now)]
        return [*effects, *self._go_on_stopping(now)]

    def _go_on_stopping(self, now: float) -> list[Effect]:
        """Stops the next broker, unless one is still stopping. Returns Finish when none is left."""
        living = [child for child in self.children.values() if child.state in LIVING]
        if not living:
            return [Finish(self._code)]
        if any(child.state is State.STOPPING for child in living):
            return []
        return self._stop(living[-1], now)

    def _stop(self, child: Child, now: float) -> list[Effect]:
        child.state = State.STOPPING
        child.deadline = now + STOP_TIMEOUT
        return [Terminate(child.number)]

    def next_deadline(self) -> float:
        return min(child.deadline for child in self.children.values())

    def on_deadline(self, now: float) -> list[Effect]:
        effects: list[Effect] = []
        for child in self._late(now):
            child.deadline = float("inf")
            effects += [
                Say(f"broker {child.number} has not stopped within {STOP_TIMEOUT:.0f} seconds: killing it"),
                Kill(child.number),
            ]
        return effects

    def _late(self, now: float) -> Iterable[Child]:
        return [child for child in self.children.values() if child.deadline <= now]


def _how(code: int) -> str:
    if code < 0:
        return f"ended by signal {-code}"
    return f"ended with exit code {code}" if code else "ended by itself"
