"""The brokers of a LocalCluster, and its controller. Everything here runs in the event loop's thread."""

import shutil
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.node.secured import Secured
from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.system.scratch import make_scratch_folder
from pykbroker.workbench.admin.local.arrivals import Arrivals, Changes
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local.node_settings import NodeSettings
from pykbroker.workbench.admin.local.options import Options

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.node.advanceable_clock import AdvanceableClock
    from pykbroker.broker.node.broker import Broker

NONE_SERVING = "no broker of this KafkaBroker is running: call start() first"


class _CheckedChanges(Changes):
    """Ends every wait as soon as `check` raises."""

    def __init__(self, check: Callable[[], None]) -> None:
        super().__init__()
        self._check = check

    async def until[T](self, find: Callable[[], T | Coroutine[Any, Any, T | None] | None]) -> T:
        def checked() -> T | Coroutine[Any, Any, T | None] | None:
            self._check()
            return find()

        return await super().until(checked)


class Nodes:
    """The brokers and the controller of a LocalCluster. Call start() or adopt() once.

    `controller` is None for a single broker, which is its own controller. `has_test` mirrors LocalCluster.has_test.
    While it is false, appends are not recorded.
    """

    def __init__(self, options: Options, secured: Secured | None = None, *, has_test: bool = True) -> None:
        self.has_test = has_test
        self.secured = secured or Secured(has_tls=options.tls, users=options.users)
        self.changes: Changes = _CheckedChanges(self.check)
        self.arrivals = Arrivals()
        self.all: dict[int, Node] = {}
        self.controller: Controller | None = None
        self.failure: BrokerFailure | None = None
        self.is_failure_reported = False
        self.explain_failure: Callable[[str], str] = str  # the front end may add its advice to the message
        self.on_failure: Callable[[BrokerFailure], None] = lambda _: None
        self.on_broker: Callable[[Node], None]
        self.on_metadata: list[Callable[[Node], None]] = []  # called when a broker has applied new metadata
        self.nursery: trio.Nursery
        self.clock: AdvanceableClock
        self._options = options
        self.folder: str | None = None
        self._controller_port = 0
        self._first_number = 1
        self._settings: NodeSettings

    @property
    def is_cluster(self) -> bool:
        """Whether a kit's controller is a separate node."""
        return self._settings.is_cluster

    # Start and end

    async def start(self, nursery: trio.Nursery, clock: AdvanceableClock) -> None:
        """Starts all nodes, and returns when the brokers serve and know each other. Raises ConfigError, StartError."""
        self.nursery, self.clock = nursery, clock
        self.folder = make_scratch_folder("pykbroker-")
        options, is_cluster = self._options, False
        if options.snapshot is not None:
            from pykbroker.workbench.admin.local.snapshot import unpack

            single = unpack(options.snapshot, options.brokers, self.folder)
            is_cluster, self._first_number = (True, 1) if single is None else (False, single)
        self._settings = NodeSettings(options, self.secured, self.folder, is_cluster=is_cluster)
        if self._settings.is_cluster:
            await nursery.start(self._run_controller)
        nodes = [self.add() for _ in range(options.brokers)]
        for node in nodes if options.snapshot else ():
            self.fence(node)  # the saved broker may have been killed, and its session would never expire
        await together(Node.start, nodes)
        await self.spread()

    def adopt(
        self,
        nursery: trio.Nursery,
        clock: AdvanceableClock,
        broker: Broker,
        config: BrokerConfig,
        host: str,
        port: int,
        scope: trio.CancelScope,
    ) -> Node:
        """Adds a broker that is already serving (see Node.adopt). Its data is never removed."""
        self.nursery, self.clock = nursery, clock
        node = self.all[config.node_id] = Node(self, config, host, broker.logs.files)
        node.adopt(broker, port, scope)
        return node

    def add(self) -> Node:
        """Adds a broker without starting it. Raises ConfigError."""
        number = max(self.all) + 1 if self.all else self._first_number
        config = self._settings.broker(number, self._controller_port)
        node = self.all[number] = Node(self, config, self._options.host, UnsyncedFiles())
        return node

    async def _run_controller(self, task_status: trio.TaskStatus[None]) -> None:
        from pykbroker.broker.node.controller_node import ControllerNode

        node = ControllerNode(self._settings.controller(), self.clock, files=UnsyncedFiles())

        def ready(_: str, port: int) -> None:
            self.controller, self._controller_port = node.server.controller, port
            task_status.started()

        try:
            await node.run(ready)
        except Exception as error:  # reported to the test, like the failure of a broker
            if self.controller is None:
                raise
            self.controller = None
            self.failed("the controller", error)
            # The brokers are killed, because they would wait for the failed controller forever.
            await together(Node.kill, self.serving())

    async def stop(self) -> None:
        """Stops all brokers gracefully."""
        await together(Node.stop, self.serving())

    def remove_data(self) -> None:
        if self.folder is not None:
            shutil.rmtree(self.folder, ignore_errors=True)

    # Failures that the test did not cause

    def failed(self, name: str, error: Exception) -> None:
        if self.failure is None:
            first = _first(error)
            self.failure = BrokerFailure(self.explain_failure(f"{name} has failed: {type(first).__name__}: {first}"))
            self.failure.__cause__ = error
            self.changes.happened()
            self.on_failure(self.failure)

    def check(self) -> None:
        """Raises BrokerFailure once a node has failed."""
        if self.failure is not None:
            self.is_failure_reported = True
            raise self.failure.with_traceback(None)

    def check_once(self) -> None:
        """Like check(), but raises a failure only once. Any thread may call this."""
        if not self.is_failure_reported:
            self.check()

    # The controller

    def fence(self, node: Node) -> None:
        """Fences a broker that has ended, so that the cluster need not wait for its session to expire."""
        if self.controller is not None:
            self.controller.broker_died(node.number)

    async def spread(self) -> None:
        """Returns when all serving brokers have applied the controller's latest metadata."""
        self.check()
        if self.controller is not None:
            offset = self.controller.image.offset
            await self.changes.until(lambda: all(node.metadata_offset >= offset for node in self.serving()) or None)

    # Finding brokers

    def listeners(self) -> dict[str, str]:
        """Returns the addresses of all brokers by listener, in the order of the setting. Any thread may call this."""
        known = [node.addresses for node in list(self.all.values()) if node.addresses]
        return {name: ",".join(addresses[name] for addresses in known) for name in known[0]}

    def serving(self) -> list[Node]:
        return [node for node in self.all.values() if node.is_serving]

    def named(self, number: int | None) -> list[Node]:
        """Returns the broker with this id, or all brokers if `number` is None. Raises ValueError."""
        self.check()
        if number is None:
            return list(self.all.values())
        if number not in self.all:
            raise ValueError(f"there is no broker {number!r}: the ids are {', '.join(map(str, self.all))}")
        return [self.all[number]]

    def any(self) -> Node:
        """Returns a serving broker. Raises LookupError."""
        self.check()
        for node in self.serving():
            return node
        raise LookupError(NONE_SERVING)


async def together[T](action: Callable[[T], Awaitable[object]], items: Sequence[T]) -> None:
    """Runs `action` on all items concurrently. Raises the first error unwrapped, so that callers can catch it."""
    try:
        async with trio.open_nursery() as nursery:
            for item in items:
                nursery.start_soon(action, item)
    except ExceptionGroup as errors:
        first = _first(errors)
        raise first from first.__cause__


def _first(error: Exception) -> Exception:
    return _first(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error
