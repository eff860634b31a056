"""A node as this process: signals, exit code. Kafka: kafka.Kafka, KafkaRaftServer."""

import gc
import logging
import os
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

import trio

from pykbroker import system
from pykbroker.log.descriptors import raise_limit
from pykbroker.node.loop_clock import LoopClock
from pykbroker.node.shared_server import BrokerFailure, StartError
from pykbroker.node.stop_signals import stop_signals
from pykbroker.observability.line_writer import unblock
from pykbroker.supervisor.lines import HAS_CONSOLE
from pykbroker.system.exit_codes import BROKEN
from pykbroker.web.diagnostics.private_port import open_private_port

if TYPE_CHECKING:
    from pykbroker.config.broker_config import BrokerConfig
    from pykbroker.node.controller_node import ControllerNode
    from pykbroker.web.own_broker import OwnBroker

LOG = logging.getLogger("pykbroker.broker")
STOPPED = 0
# Seconds once standard input has ended: until the controller is asked no more, and then until all must be closed.
FAREWELL_PATIENCE, STDIN_PATIENCE = 1.0, 10.0
# On standard input this line means what SIGTERM does, which Windows cannot send.
STOP_LINE = b"pykbroker console: stop\n"
# How seldom the garbage collector looks; a middle look must not take long either.
GC_THRESHOLDS = (50_000, 4, 100)


def run(
    config: "BrokerConfig",
    *,
    ephemeral: bool = False,
    cluster_id: str | None = None,
    stop_with_stdin: bool = False,
    prepare: "Callable[[BrokerConfig], BrokerConfig] | None" = None,
    make_node: "Callable[[BrokerConfig], OwnBroker | None]",
    on_ready: Callable[..., None],
) -> int:
    """Runs a broker until SIGTERM or Ctrl-C; the exit code. `on_ready(host, port, page=)`: it serves.

    `cluster_id`: what fresh directories get and others must have. `stop_with_stdin`: the end of standard input, which
    belongs to whoever started this process, ends it too. `prepare`: the settings that hang on the data directory.
    `make_node`: the broker, or None for a controller. Raises StartError, ConfigError.
    """
    gc.set_threshold(*GC_THRESHOLDS)  # a start makes an object or more for each partition, and hardly any cycles
    with _storage(config, ephemeral) as stored:
        if cluster_id is not None:
            format_fresh_for(stored, cluster_id)
        if prepare is not None:
            stored = prepare(stored)
        node = make_node(stored)
        if node is not None:
            node.has_persistent_data = not ephemeral
        on_ready = partial(on_ready, page=None if node is None else node.page)
        raise_limit()
        unblock()
        try:
            failure = trio.run(_run_until_signal, stored, on_ready, stop_with_stdin, node, clock=LoopClock())
        except Exception as error:
            LOG.critical("The broker stops because of an error", exc_info=error)
            return BROKEN
    if isinstance(failure, StartError):
        raise failure
    if failure is not None:
        LOG.critical("The broker stops: %s", failure)
        return BROKEN
    return STOPPED


def format_fresh_for(config: "BrokerConfig", cluster_id: str) -> None:
    """Directories of another cluster are refused. Raises StartError."""
    from pykbroker.cli.storage import format_fresh
    from pykbroker.config.errors import ConfigError
    from pykbroker.log.directory.log_dir import LogDirError

    try:
        format_fresh(config, cluster_id)
    except (ConfigError, LogDirError, OSError) as error:
        raise StartError(f"CLUSTER_ID={cluster_id}: {error}") from error


@contextmanager
def _storage(config: "BrokerConfig", ephemeral: bool) -> "Iterator[BrokerConfig]":
    """The config with the directories that hold for this run."""
    if not ephemeral:
        yield config
        return
    from pykbroker.cli.directories import temporary_directory

    with temporary_directory() as folder:
        yield config.with_overrides({"log.dirs": folder, "metadata.log.dir": folder})


async def _run_until_signal(
    config: "BrokerConfig", on_ready: Callable[[str, int], None], stop_with_stdin: bool, made: "OwnBroker | None"
) -> Exception | None:
    failure: Exception | None = None
    with stop_signals() as signals:
        async with trio.open_nursery() as nursery:
            node = made or _controller(config)
            offer = None if made is None else _private_port(made, nursery)
            stops = Stops(node, nursery.cancel_scope, is_watched=stop_with_stdin)
            nursery.start_soon(stops.watch_signals, signals, name="signals")
            if stop_with_stdin:
                nursery.start_soon(stops.watch_stdin, name="standard input")
            try:
                await node.run(partial(_ready, on_ready, offer))
            except (StartError, BrokerFailure) as error:
                failure = error
            nursery.cancel_scope.cancel()
    return failure


def _controller(config: "BrokerConfig") -> "ControllerNode":
    from pykbroker.node.controller_node import ControllerNode

    return ControllerNode(config)


def _private_port(broker: "OwnBroker", nursery: trio.Nursery) -> Callable[[list[str]], None]:
    """The function that opens the port for `pykbroker why`, or for the console."""
    offer = partial(open_private_port, nursery, broker.cluster, page=broker.page)
    if HAS_CONSOLE not in os.environ:
        return offer
    from pykbroker.supervisor.findings import ToConsole

    console = ToConsole()
    broker.listeners.append(console.tell)
    return partial(offer, publish=console.publish, accepts_calls=True)


def _ready(
    on_ready: Callable[[str, int], None], offer: Callable[[list[str]], None] | None, host: str, port: int
) -> None:
    if offer is not None:
        offer([f"[{host}]:{port}" if ":" in host else f"{host}:{port}"])
    spare_the_garbage_collector()
    on_ready(host, port)


class Stops:
    """What makes this process end: signals, STOP_LINE, and the end of standard input."""

    def __init__(
        self, node: "OwnBroker | ControllerNode", everything: trio.CancelScope, *, is_watched: bool = False
    ) -> None:
        """`is_watched`: who has started this process ends it by force where need be. A second signal is then no haste:
        some tell every process of a service to stop, and its parent tells it once more."""
        self._node = node
        self._everything = everything
        self._is_watched = is_watched
        self._has_signal = False

    async def watch_signals(self, signals: AsyncIterator[str]) -> None:
        async for name in signals:
            self._stop(name)
            if self._everything.cancel_called:
                return

    def _stop(self, name: str) -> None:
        if self._has_signal and self._is_watched:
            return
        if self._has_signal or not self._node.is_serving:
            LOG.warning("%s: stopping immediately; the next start recovers the logs", name)
            self._everything.cancel()
            return
        self._has_signal = True
        LOG.info("%s: shutting down gracefully%s", name, "" if self._is_watched else "; a second signal forces it")
        self._node.stop()

    async def watch_stdin(self) -> None:
        """Whoever has started this process has gone, and with it perhaps the controller: in order, but soon.

        Not so when a signal comes too: some who end a process close its pipes at the same time, and then wait for it.
        """
        stdin = sys.stdin.fileno()
        heard = b""
        while data := await read_input(stdin):
            heard = heard[-len(STOP_LINE) :] + data
            if STOP_LINE in heard:
                self._stop("Requested by the supervisor")
        LOG.warning("standard input has ended: stopping")
        self._node.stop()
        await trio.sleep(FAREWELL_PATIENCE)
        if self._has_signal:
            return
        self._node.abandon()
        await trio.sleep(STDIN_PATIENCE)
        self._everything.cancel()


async def read_input(descriptor: int) -> bytes:
    """What there is next, nothing at its end."""
    if system.CAN_AWAIT_PIPES:
        await trio.lowlevel.wait_readable(descriptor)
        return os.read(descriptor, 4096)
    own = trio.CapacityLimiter(1)  # advancing the clock waits for all threads of the default limiter
    return await trio.to_thread.run_sync(os.read, descriptor, 4096, abandon_on_cancel=True, limiter=own)


def spare_the_garbage_collector() -> None:
    """What the start made lives for ever, and requests leave no cycles behind: look seldom, and not at the former."""
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
