"""The supervisor's I/O: the embedded controller, a process per broker, signals, and a socket for commands."""

import json
import logging
import os
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Container
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.config.sources.environment import CLUSTER_ID, SETTINGS_REPORTED_VARIABLE
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.log.directory.log_dir import DirectoryLock, LogDirError
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.plan import REPLICATION_FACTORS, Plan
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.broker.node.stop_signals import stop_signals
from pykbroker.broker.observability.line_writer import say
from pykbroker.broker.pending import Pending
from pykbroker.system.exit_codes import BROKEN
from pykbroker.text.addresses import port_of
from pykbroker.workbench.diagnostics.bugs_loop import collect_bugs
from pykbroker.workbench.project.location import PROJECT_VARIABLE
from pykbroker.workbench.supervisor import socket_path
from pykbroker.workbench.supervisor.findings import Findings
from pykbroker.workbench.supervisor.launcher import Launched, Launcher
from pykbroker.workbench.supervisor.lines import HAS_SUPERVISOR, IS_LOADING, IS_RESTORING, marked, ready_address
from pykbroker.workbench.supervisor.port_file import HANDSHAKE_TIMEOUT, Handshake
from pykbroker.workbench.supervisor.predecessors_loop import wait_for_end
from pykbroker.workbench.supervisor.status import status
from pykbroker.workbench.supervisor.supervisor import (
    Announce,
    Answer,
    Child,
    Effect,
    Finish,
    Kill,
    Say,
    Start,
    State,
    Supervisor,
    Terminate,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.workbench.supervisor.command_line import CommandLine

LOG = logging.getLogger("pykbroker.console")
# A request is one short line.
_MAX_REQUEST = 4096
_NOT_THE_OWNER = "only the owner of the data directory may control this supervisor"


class SupervisorLoop:
    """Runs the controller and the broker processes. Call run() once.

    `chosen` has the names of the settings that the user has set. `on_ready(addresses)` is called when all brokers are
    serving. `command` is the shell command that controls this supervisor, for use in messages.
    The caller has run check_cluster().
    """

    def __init__(
        self,
        plan: Plan,
        command_line: CommandLine,
        config: BrokerConfig,
        chosen: Container[str],
        processes: Launcher,
        on_ready: Callable[[tuple[str, ...]], None],
        command: str,
    ) -> None:
        self._plan = plan
        self._command_line = command_line
        self._chosen = chosen
        self._on_ready = on_ready
        self._node = ControllerNode(config, is_checked=True)
        self._controller_port = 0
        self._command = command
        self._supervisor = Supervisor(plan.brokers, command)
        self._processes = processes
        self._running: dict[int, Launched] = {}
        self._answers: dict[int, Pending[str]] = {}
        self._last_request = 0
        self._changed = trio.Event()
        self.findings = Findings()
        self.client_listener = plan.client_listener
        self.config = config  # the controller's settings
        self.on_broker_start: list[Callable[[int], Awaitable[None]]] = []
        # Once this is set, a starting broker delays clients until it is called, after those of `on_broker_start`.
        self.admit_clients: Callable[[int], Awaitable[None]] | None = None
        self.is_loading = False  # while true, a broker delays clients after its first start
        self._may_signal_follow = False
        self._code = 0
        self.nursery: trio.Nursery

    @property
    def brokers(self) -> dict[int, Child]:
        return self._supervisor.children

    @property
    def is_stopping(self) -> bool:
        return self._supervisor.is_stopping

    @property
    def controller(self) -> Controller:
        return self._node.server.controller

    def add_broker(self) -> int:
        """Adds a stopped broker, and returns its id. Raises ValueError if there is no port for it."""
        if self._plan.first_port(len(self.brokers) + 1) > 65535:
            raise ValueError(f"there is no port for another broker after --port {self._plan.port}")
        return self._supervisor.add()

    def stop(self) -> None:
        """Stops all brokers gracefully. Unlike a second signal, a second call kills nothing."""
        if not self._supervisor.is_stopping:
            # The next signal must not count as a second one, because some parents close the pipes and also send a
            # signal.
            self._may_signal_follow = True
            self._do(self._supervisor.shut_down(trio.current_time()))

    async def command(self, name: str, number: int) -> str:
        """Starts, stops or kills a broker. Returns why that was not possible, or an empty text."""
        return await self._ask(self._commands()[name], number)

    async def run(self, *companions: Callable[[SupervisorLoop], Awaitable[None]]) -> int:
        """Runs until a signal arrives or a broker fails to start, and returns the exit code. Raises StartError.

        `companions` run as tasks until the supervisor exits.
        """
        collect_bugs()
        refusal: StartError | None = None
        with _owned(self._plan.directory, self._command) as (listener, handshake), stop_signals() as signals:
            async with trio.open_nursery() as nursery:
                self.nursery = nursery
                try:
                    await nursery.start(self._run_controller, name="controller")
                except StartError as error:
                    refusal = error
                    nursery.cancel_scope.cancel()
                else:
                    nursery.start_soon(self._processes.run, name="processes")
                    nursery.start_soon(self._watch_signals, signals, name="signals")
                    nursery.start_soon(self._serve_commands, listener, handshake, name="commands")
                    nursery.start_soon(self._watch_deadlines, name="deadlines")
                    self._do(self._supervisor.start_all())
                    for companion in companions:
                        nursery.start_soon(companion, self)
        if refusal is not None:
            raise refusal
        return self._code

    async def _run_controller(self, task_status: trio.TaskStatus[None]) -> None:
        """Runs the controller, which stops last. When it exits, the supervisor exits too. Raises StartError."""

        def ready(_: str, port: int) -> None:
            self._controller_port = port
            task_status.started()

        try:
            await self._node.run(ready)
        except BrokerFailure as error:
            LOG.critical("The supervisor is stopping: %s", error)
            self._code = BROKEN
        self.nursery.cancel_scope.cancel()

    async def _watch_signals(self, signals: AsyncIterator[str]) -> None:
        async for name in signals:
            if self._may_signal_follow:
                self._may_signal_follow = False
                continue
            if self._supervisor.is_stopping:
                LOG.warning("%s: killing the remaining brokers; the next start recovers the logs", name)
            else:
                LOG.info("%s: stopping the brokers gracefully; a second signal kills them", name)
            self._do(self._supervisor.shut_down(trio.current_time()))

    async def _watch_deadlines(self) -> None:
        while True:
            with trio.move_on_at(self._supervisor.next_deadline()):
                await self._changed.wait()
            self._do(self._supervisor.on_deadline(trio.current_time()))

    # Effects of the state machine

    def _do(self, effects: list[Effect]) -> None:
        for effect in effects:
            self._do_one(effect)
        self._changed.set()
        self._changed = trio.Event()

    def _do_one(self, effect: Effect) -> None:
        if isinstance(effect, Start):
            self.nursery.start_soon(self._run_broker, effect.number, name=f"broker {effect.number}")
        elif isinstance(effect, Terminate | Kill):
            self._end(effect)
        elif isinstance(effect, Say):
            LOG.info("%s", effect.text)
        elif isinstance(effect, Announce):
            # Before all brokers have registered, a new topic would get too few replicas.
            self.controller.fitted_factors = [name for name in REPLICATION_FACTORS if name not in self._chosen]
            self._on_ready(effect.addresses)
        elif isinstance(effect, Answer):
            self._answers.pop(effect.request).complete(effect.error)
        elif isinstance(effect, Finish):
            self._code = effect.code
            self._node.stop()

    def _end(self, effect: Terminate | Kill) -> None:
        """Stops or kills a broker's process, if it has one. _started() handles a process that appears later."""
        process = self._running.get(effect.number)
        if process is None:
            return
        if isinstance(effect, Kill):
            process.kill()
        else:
            process.stop()

    # Broker processes

    async def _run_broker(self, number: int) -> None:
        child = self._supervisor.children[number]
        if not await self._may_start(child):
            self._do(self._supervisor.exited(number, 0, trio.current_time()))
            return
        port = port_of(child.address) if child.address else self._plan.first_port(number)
        is_loading = self.is_loading and not child.address
        is_restoring = self.admit_clients is not None and not is_loading
        variables = {
            CLUSTER_ID: self._node.cluster_id,
            SETTINGS_REPORTED_VARIABLE: "yes",
            HAS_SUPERVISOR: IS_LOADING if is_loading else IS_RESTORING if is_restoring else "yes",
            PROJECT_VARIABLE: "none",
        }
        try:
            code = await self._processes.work(
                f"broker-{number}",
                self._command_line.broker(self._plan, number, port, self._controller_port, self._chosen),
                variables,
                on_start=partial(self._started, number),
                on_output=partial(self._take, number, is_restoring=is_restoring),
                on_errors=partial(self._show, number),
            )
        except OSError as error:
            LOG.error("broker %d cannot be started: %s", number, error.strerror)
            code = BROKEN
        self._running.pop(number, None)
        self.findings.exited(number)
        self._do(self._supervisor.exited(number, code, trio.current_time()))
        if child.state is State.DIED:
            self.controller.broker_died(number)

    async def _may_start(self, child: Child) -> bool:
        """Waits until the broker's directory is free. Returns False if the broker was stopped or killed meanwhile.

        Fences the broker of an earlier supervisor, so that the new one need not wait for that session to expire.
        """

        def is_wanted() -> bool:
            return child.state is State.STARTING and not child.is_being_killed

        def say() -> None:
            LOG.info("Waiting for broker %d of an earlier supervisor to stop", child.number)

        if await wait_for_end(self._plan.folder(f"broker-{child.number}"), is_wanted, say):
            self.controller.broker_died(child.number)
        return is_wanted()

    def _started(self, number: int, process: Launched) -> None:
        self._running[number] = process
        self._supervisor.started(number, process.pid)
        child = self._supervisor.children[number]
        if child.state is not State.STARTING or child.is_being_killed:
            process.kill()  # the broker was stopped or killed before its process existed

    def _take(self, number: int, line: str, *, is_restoring: bool) -> None:
        if self.findings.take(number, line):
            return
        address = ready_address(line)
        if address is None:
            self._show(number, line)
        else:
            self.findings.serves(number)
            self.nursery.start_soon(partial(self._prepare, number, address, is_restoring=is_restoring))

    async def _prepare(self, number: int, address: str, *, is_restoring: bool) -> None:
        """Counts a broker as serving after the `on_broker_start` callbacks, and once the other brokers list it."""
        process = self._running.get(number)
        callbacks = list(self.on_broker_start)
        if is_restoring and self.admit_clients is not None:
            callbacks.append(self.admit_clients)
        for callback in callbacks:
            try:
                await callback(number)
            # only log it: the broker may have stopped again, and the cluster must keep running
            except Exception as error:
                LOG.warning("Could not restore the test's state in broker %d: %s", number, error)
        if not await self._node.server.wait_for_brokers():
            LOG.warning("A broker has not fetched the latest metadata, so it may not list broker %d yet", number)
        if process is not None and self._running.get(number) is process:
            self._do(self._supervisor.is_ready(number, address))

    def _show(self, number: int, line: str) -> None:
        say(marked(line, number, as_json=self._command_line.log_format == "json"), sys.stderr)

    # Commands

    async def _serve_commands(self, listener: trio.SocketListener, handshake: Handshake | None) -> None:
        await trio.serve_listeners(partial(self._serve_one, handshake), [listener])

    async def _serve_one(self, handshake: Handshake | None, stream: trio.SocketStream) -> None:
        """Reads one JSON command and sends a one-line response. The client may disconnect at any time."""
        try:
            request = await (_receive_line(stream) if handshake is None else _receive_from_owner(stream, handshake))
            answer = {"error": _NOT_THE_OWNER} if request is None else await self._run_command(request)
            await stream.send_all(json.dumps(answer).encode() + b"\n")
        except trio.BrokenResourceError:
            return
        except Exception:  # no error of one connection may stop the cluster
            LOG.exception("A connection of `pykbroker cluster` has failed")

    async def _run_command(self, text: bytes) -> dict[str, Any]:
        """Executes a command and returns the response. Its "error" is non-empty if the command failed."""
        try:
            request = json.loads(text)
            command, number = str(request["command"]), int(request.get("broker", 0))
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            return {"error": f"not a command: {error!r}"}
        if command == "status":
            image = self.controller.image
            return status(self._supervisor.children.values(), image, os.getpid())
        ask = self._commands().get(command)
        if ask is None:
            return {"error": f"unknown command {command}; there are status, start, stop and kill"}
        return {"error": await self._ask(ask, number)}

    def _commands(self) -> dict[str, Callable[[int, int], list[Effect]]]:
        supervisor = self._supervisor
        return {
            "start": supervisor.start,
            "stop": lambda number, request: supervisor.stop(number, request, trio.current_time()),
            "kill": supervisor.kill,
        }

    def _ask(self, command: Callable[[int, int], list[Effect]], number: int) -> Awaitable[str]:
        """Starts a command. The result completes with an error message, or with an empty string on success."""
        self._last_request += 1
        pending: Pending[str] = Pending()
        self._answers[self._last_request] = pending
        self._do(command(number, self._last_request))
        return pending.wait()


async def _receive_from_owner(stream: trio.SocketStream, handshake: Handshake) -> bytes | None:
    """Returns the request, or None if the client does not send the correct secret in time."""
    from hmac import compare_digest  # imported late: it loads OpenSSL, which a Unix socket does not need

    with trio.move_on_after(HANDSHAKE_TIMEOUT):
        await stream.send_all(handshake.greeting)
        line, length = await _receive_line(stream), len(handshake.secret)
        if compare_digest(line[:length], handshake.secret):
            return line[length:]
    return None


async def _receive_line(stream: trio.SocketStream) -> bytes:
    data = b""
    while b"\n" not in data and len(data) < _MAX_REQUEST:
        more = await stream.receive_some(_MAX_REQUEST)
        if not more:
            break
        data += more
    return data.partition(b"\n")[0]


@contextmanager
def _owned(directory: str, command: str) -> Iterator[tuple[trio.SocketListener, Handshake | None]]:
    """Locks the directory against a second supervisor, and yields the command listener. Raises StartError."""
    try:
        log_dir.prepare(directory)
        lock = DirectoryLock(directory)
    except (LogDirError, OSError) as error:
        if socket_path.is_answered(directory):
            raise StartError(
                f"{directory} is in use: its brokers are already running; `{command} status` shows them"
            ) from None
        raise StartError(str(error)) from error
    try:
        listener, handshake = socket_path.offer(directory)
        try:
            yield trio.SocketListener(trio.socket.from_stdlib_socket(listener)), handshake
        finally:
            listener.close()
            socket_path.remove(directory)
    finally:
        lock.release()
