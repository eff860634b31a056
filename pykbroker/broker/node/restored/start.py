"""The steps that the start of a restored broker adds."""

from typing import TYPE_CHECKING, Final

import trio

from pykbroker.broker.node.client_gate import ClientGate
from pykbroker.broker.node.restored import restore
from pykbroker.broker.node.restored.logs import RestoredCleaner, RestoredClock
from pykbroker.clock import Clock
from pykbroker.isolation.kit import get_logger
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.broker.dispatch.dispatcher import Dispatcher
    from pykbroker.broker.metadata.publisher import MetadataPublisher
    from pykbroker.broker.node.restored.groups_loop import RestoredGroups
    from pykbroker.broker.services import Services

LOG = get_logger("pykbroker.broker")
_LONG_WAIT: Final = 20.0  # seconds


class RestoredStart:
    """Call the methods in the order of their definitions. `clock` is for the logs."""

    def __init__(self, directories: list[str], clock: Clock, *, is_cluster: bool) -> None:
        known = None if restore.is_pending(directories) else restore.load(directories)  # a damaged one begins again
        self._directories, self._is_pending = directories, known is None
        self.clock = RestoredClock(clock, known, is_cluster=is_cluster)
        self._groups: RestoredGroups
        self._gate: ClientGate | None = None

    def cleaner(self, broker: Services) -> RestoredCleaner:
        return RestoredCleaner(broker.logs, lambda: broker.config, self.clock)

    def on_logs_loaded(self, broker: Services, dispatcher: Dispatcher) -> None:
        """Raises LogDirError."""
        if not self._is_pending:
            return
        self.clock.restore = begun = restore.begin(self._directories, broker.logs, self.clock.wall_ms())
        if begun.protected:
            LOG.info("The retention of %s counts from now, because of the snapshot's age", words.names(begun.protected))
        if not isinstance(dispatcher.intercept, ClientGate):  # such a gate opens after the broker is ready
            self._gate = ClientGate(dispatcher)
            dispatcher.set_gate(self._gate)

    def follow(self, broker: Services, publisher: MetadataPublisher, nursery: trio.Nursery) -> None:
        from pykbroker.broker.node.restored.groups_loop import RestoredGroups

        assert self.clock.restore is not None
        self._groups = RestoredGroups(broker, self.clock.restore, is_pending=self._is_pending)
        publisher.subscribe(self._groups)
        nursery.start_soon(self._groups.run, name="restored groups")

    async def finish(self, stop: trio.Event) -> None:
        """Returns when clients may be served, or when `stop` is set. Raises LogDirError."""
        if not self._is_pending:
            return

        async def end_at_stop() -> None:
            with trio.move_on_after(_LONG_WAIT):
                await stop.wait()
            if not stop.is_set():
                LOG.warning("Clients wait, because the snapshot's members are not removed yet. Start all brokers")
            await stop.wait()
            nursery.cancel_scope.cancel()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(end_at_stop, name="stop during a restore")
            await self._groups.wait_until_prepared()
            nursery.cancel_scope.cancel()
        if not stop.is_set():
            restore.finish(self._directories)
            self._groups.is_pending = False
            if self._gate is not None:
                self._gate.open()
