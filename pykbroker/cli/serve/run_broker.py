"""Runs a node in this process, handles signals and returns the exit code. Kafka: kafka.Kafka, KafkaRaftServer."""

import gc
import logging
import os
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from typing import TYPE_CHECKING

import trio

from pykbroker import system
from pykbroker.broker.log.descriptors import raise_limit
from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.broker.node.stop_signals import stop_signals
from pykbroker.broker.observability.line_writer import unblock
from pykbroker.cli.serve.directories import temporary_directory
from pykbroker.system.exit_codes import BROKEN
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.supervisor.lines import HAS_SUPERVISOR
from pykbroker.workbench.web.diagnostics.private_port import open_private_port

if TYPE_CHECKING:
    from argparse import Namespace

    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.node.controller_node import ControllerNode
    from pykbroker.broker.node.secured import Secured
    from pykbroker.cli.serve.own_broker import OwnBroker

LOG = logging.getLogger("pykbroker.broker")
STOPPED = 0
# After standard input ends: seconds allowed for controlled shutdown, and then seconds allowed for closing.
CONTROLLED_SHUTDOWN_TIMEOUT, CLOSE_TIMEOUT = 1.0, 10.0
# On standard input this line acts like SIGTERM, which Windows cannot send.
STOP_LINE = b"pykbroker console: stop\n"
_STDERR = 2
# Makes garbage collections rare. The second value is low to keep collections of generation 1 short.
GC_THRESHOLDS = (50_000, 4, 100)


def run(
    config: BrokerConfig,
    *,
    ephemeral: bool = False,
    copy: str | None = None,
    cluster_id: str | None = None,
    stop_with_stdin: bool = False,
    prepare: Callable[[BrokerConfig], BrokerConfig] | None = None,
    make_node: Callable[[BrokerConfig], OwnBroker | None],
    on_ready: Callable[..., None],
    companions: Sequence[Callable[[], Awaitable[None]]] = (),
) -> int:
    """Runs a node until SIGTERM or Ctrl-C, and returns the exit code. Raises StartError or ConfigError.

    Unless `ephemeral` is true, the caller has run check_directories(). `cluster_id` is written to empty directories.
    `copy` is the temporary directory of an ephemeral node, if the caller has created one.
    `stop_with_stdin` stops the node when the parent process closes standard input.
    `prepare` adds the settings that depend on the data directory.
    `make_node` returns the broker, or None for a controller.
    `on_ready(host, port, page=, registry_url=)` is called when a broker accepts clients. A controller passes only
    the address. `companions` run as tasks until the node has stopped.
    """
    with _storage(config, ephemeral, copy) as stored:
        if cluster_id is not None:
            format_fresh_for(stored, cluster_id)
        if prepare is not None:
            stored = prepare(stored)
        node = make_node(stored)
        if node is not None:
            node.has_persistent_data = not ephemeral
            on_ready = partial(on_ready, page=node.page, registry_url=node.registry_url)
        raise_limit()
        unblock()
        try:
            with ExitStack() as starting:
                if os.isatty(_STDERR):
                    from pykbroker.cli.common.progress import shown_if_slow

                    starting.enter_context(shown_if_slow("Starting the broker"))

                def ready(host: str, port: int) -> None:
                    starting.close()
                    on_ready(host, port)

                failure = trio.run(
                    _run_until_signal, stored, ready, stop_with_stdin, node, companions, clock=LoopClock()
                )
        except Exception as error:
            LOG.critical("The broker stops because of an error", exc_info=error)
            return BROKEN
    if isinstance(failure, StartError):
        raise failure
    if failure is not None:
        LOG.critical("The broker stops: %s", failure)
        return BROKEN
    return STOPPED


def format_fresh_for(config: BrokerConfig, cluster_id: str) -> None:
    """Formats empty directories with `cluster_id`. Raises StartError."""
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.log.directory.log_dir import LogDirError
    from pykbroker.cli.offline.storage import format_fresh

    try:
        format_fresh(config, cluster_id)
    except (ConfigError, LogDirError, OSError) as error:
        raise StartError(str(error)) from error


@contextmanager
def _storage(config: BrokerConfig, ephemeral: bool, copy: str | None) -> Iterator[BrokerConfig]:
    """Yields the config, with a temporary data directory if `ephemeral` is true."""
    if not ephemeral:
        yield config
        return
    with nullcontext(copy) if copy else temporary_directory() as folder:
        yield config.with_overrides({"log.dirs": folder, "metadata.log.dir": folder})


async def _run_until_signal(
    config: BrokerConfig,
    on_ready: Callable[[str, int], None],
    stop_with_stdin: bool,
    made: OwnBroker | None,
    companions: Sequence[Callable[[], Awaitable[None]]],
) -> Exception | None:
    failure: Exception | None = None
    with stop_signals() as signals:
        async with trio.open_nursery() as nursery:
            node = made or _controller(config, stop_with_stdin)
            offer = None if made is None else _private_port(made, nursery)
            stops = Stops(node, nursery.cancel_scope, is_watched=stop_with_stdin)
            if made is not None:
                stops.stop_delay = lambda: made.stop_delay
            nursery.start_soon(stops.watch_signals, signals, name="signals")
            for companion in companions:
                nursery.start_soon(companion, name="companion")
            if stop_with_stdin:
                nursery.start_soon(stops.watch_stdin, name="standard input")
            try:
                await node.run(partial(_ready, on_ready, offer))
            except (StartError, BrokerFailure) as error:
                failure = error
            nursery.cancel_scope.cancel()
    return failure


def _controller(config: BrokerConfig, has_parent: bool) -> ControllerNode:
    from pykbroker.broker.node.controller_node import ControllerNode

    # A parent, such as the ZooKeeper stand-in, chooses the order of the stops itself.
    return ControllerNode(config, waits_for_brokers=not has_parent, is_checked=True)


def _private_port(broker: OwnBroker, nursery: trio.Nursery) -> Callable[[list[str]], None]:
    """Returns a function that opens the private port for `pykbroker why` or for the supervisor."""
    offer = partial(open_private_port, nursery, broker.cluster, page=broker.page)
    if HAS_SUPERVISOR not in os.environ:
        return offer
    from pykbroker.workbench.supervisor.findings import ToSupervisor

    supervisor = ToSupervisor()
    broker.listeners.append(supervisor.report)
    return partial(offer, publish=supervisor.publish, accepts_calls=True)


def _ready(
    on_ready: Callable[[str, int], None], offer: Callable[[list[str]], None] | None, host: str, port: int
) -> None:
    if offer is not None:
        offer([host_and_port(host, port)])
    freeze_startup_objects()
    on_ready(host, port)


class Stops:
    """Stops the node on a signal, on STOP_LINE, or at the end of standard input."""

    def __init__(
        self, node: OwnBroker | ControllerNode, everything: trio.CancelScope, *, is_watched: bool = False
    ) -> None:
        """`is_watched` means that the parent process kills this one if needed, so a second signal is ignored.

        Some service managers signal every process of a service, and the parent then signals this one again.
        """
        self._node = node
        self._everything = everything
        self._is_watched = is_watched
        self._has_signal = False
        self.stop_delay: Callable[[], float] = lambda: 0.0  # seconds before the node begins its controlled shutdown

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
        """Handles STOP_LINE. When standard input ends, shuts down gracefully but with short timeouts.

        The timeouts are short because the controller may have exited with the parent. They do not apply if a signal
        also arrives, because some parents close the pipes as they send it, and then wait.
        """
        stdin = sys.stdin.fileno()
        heard = b""
        while data := await read_input(stdin):
            heard = heard[-len(STOP_LINE) :] + data
            if STOP_LINE in heard:
                self._stop("Requested by the supervisor")
        LOG.warning("standard input was closed: stopping")
        self._node.stop()
        await trio.sleep(self.stop_delay() + CONTROLLED_SHUTDOWN_TIMEOUT)
        if self._has_signal:
            return
        self._node.abandon()
        await trio.sleep(CLOSE_TIMEOUT)
        self._everything.cancel()


async def read_input(descriptor: int) -> bytes:
    """Returns the next bytes from `descriptor`, or b"" at the end of input."""
    if system.CAN_AWAIT_PIPES:
        await trio.lowlevel.wait_readable(descriptor)
        return os.read(descriptor, 4096)
    # The read needs its own limiter, because advancing the test clock waits for all threads of the default limiter.
    own = trio.CapacityLimiter(1)
    return await trio.to_thread.run_sync(os.read, descriptor, 4096, abandon_on_cancel=True, limiter=own)


def freeze_startup_objects() -> None:
    """Excludes startup objects from garbage collection. Makes collections rare, because requests create no cycles."""
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)


def secured_by(options: Namespace) -> Secured | None:
    """Returns the setup for --tls and --user, or None if neither is given. Raises ConfigError."""
    if not (options.tls or options.users):
        return None
    from pykbroker.broker.node.secured import Secured
    from pykbroker.cli.serve.users import by_name

    secured = Secured(has_tls=options.tls, users=by_name(options.users))
    secured.check(options.settings)
    return secured
