"""The Cluster of `--brokers N`, where each broker is a separate process."""

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.node.secured import Secured
from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.ids import Endpoint
from pykbroker.workbench.admin.cluster import Brokers, Cluster, Find, admit_clients
from pykbroker.workbench.admin.local.listener_security import ListenerSecurity
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import AsyncFunction, broker_call, is_in_process_only
from pykbroker.workbench.admin.rpc.remote import send
from pykbroker.workbench.diagnostics.event import Event
from pykbroker.workbench.supervisor.exited_brokers import ExitedBrokers
from pykbroker.workbench.supervisor.supervisor import State

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.workbench.supervisor.supervisor_loop import SupervisorLoop

# In seconds. A wait polls often at first, and then less often.
FIRST_POLL_INTERVAL, MAX_POLL_INTERVAL = 0.005, 0.1
SPREAD_TIMEOUT = 10.0
START_TIMEOUT = 60.0


@broker_call(timeout=5.0)
async def metadata_offset(local: LocalBroker) -> int:
    return local.node.metadata_offset


@broker_call
async def begin_test(local: LocalBroker) -> None:
    await local.cluster.begin_test()


class _RemoteBrokers(Brokers):
    def __init__(self, supervisor: SupervisorLoop) -> None:
        self._supervisor = supervisor

    @property
    def ids(self) -> list[int]:
        return list(self._supervisor.brokers)

    async def _call(self, number: int, function: AsyncFunction, args: Sequence[Any], kwargs: dict[str, Any]) -> Any:
        if (port := self._supervisor.findings.ports.get(number)) is None:
            raise BrokerUnavailable(f"broker {number} is not serving requests")
        return await send(number, port, function, args, kwargs)


class SupervisedCluster(Cluster):
    is_supervised = True

    def __init__(self, supervisor: SupervisorLoop, secured: Secured | None, *, has_persistent_data: bool) -> None:
        super().__init__(_RemoteBrokers(supervisor), supervisor.nursery, secured or Secured(has_tls=False, users={}))
        self.has_persistent_data = has_persistent_data
        self._supervisor = supervisor
        self._test_begins = trio.Lock()
        self.on_broker_start.append(self._continue_test)
        supervisor.on_broker_start = self.on_broker_start
        supervisor.findings.on_exit = self.part(ExitedBrokers).keep
        supervisor.admit_clients = lambda number: self.brokers.call(number, admit_clients)

    def listeners(self) -> dict[str, str]:
        addresses = [child.address for child in self._supervisor.brokers.values() if child.address]
        return {self._supervisor.client_listener[0]: ",".join(addresses)}

    def listener_security(self) -> list[ListenerSecurity]:
        name, protocol = self._supervisor.client_listener
        return [ListenerSecurity(Endpoint(name, protocol, "", 0), self.secured, self._supervisor.config.texts)]

    @property
    def controller(self) -> Controller:
        return self._supervisor.controller

    async def run[T](self, function: Callable[..., Awaitable[T]], arguments: dict[str, Any]) -> T:
        if is_in_process_only(function):
            raise NotImplementedError(
                f"{function.__name__} does not work with --brokers, where each broker is a process: "
                'POST /api/kits with {"brokers": 3} creates a cluster that has every operation'
            )
        return await super().run(function, arguments)

    def stop_causes(self) -> dict[int, list[Event]]:
        return self._supervisor.findings.stop_causes()

    async def begin_test(self) -> None:
        async with self._test_begins:
            if not self.has_test:
                await self.brokers.call_all(begin_test)
                self.has_test = True

    async def _continue_test(self, number: int) -> None:
        async with self._test_begins:
            if self.has_test:
                await self.brokers.call(number, begin_test)

    async def stop(self, number: int | None = None) -> None:
        await self._command("stop", number, State.STOPPED, State.DIED)

    async def kill(self, number: int | None = None) -> None:
        await self._command("kill", number, State.STOPPED, State.DIED)

    async def start(self, number: int | None = None) -> None:
        async def is_started() -> bool | None:
            # A failing broker counts as serving until its process has ended, and it can be started only after that.
            await self._command("start", number, State.SERVING)
            return set(await self.brokers.serving()) >= set(self.brokers.named(number)) or None

        if not await self.within(START_TIMEOUT, is_started):
            name = "a broker" if number is None else f"broker {number}"
            raise TimeoutError(f"{name} is running but does not respond: kill it, then start it")

    async def _command(self, name: str, number: int | None, *goals: State) -> None:
        errors: list[str] = []

        async def command(number: int) -> None:
            if self._supervisor.brokers[number].state not in goals:
                errors.append(await self._supervisor.command(name, number))

        numbers = self.brokers.named(number)
        async with trio.open_nursery() as nursery:
            for each in numbers:
                nursery.start_soon(command, each)
        for error in filter(None, errors):
            raise LookupError(error)

    async def add_broker(self) -> int:
        number = self._supervisor.add_broker()
        await self.start(number)
        return number

    def check_brokers(self) -> None:
        for child in self._supervisor.brokers.values():
            if failure := child.unreported_failure:
                child.unreported_failure = ""
                raise BrokerFailure(failure)

    async def spread(self) -> None:
        # Wait for the controller's queue to drain, because the fencing of a dead broker may still be in it.
        await self.controller.execute(lambda _: ControllerResult([], None))
        offset = self.controller.image.offset

        async def is_spread() -> bool | None:
            return all(own >= offset for own in (await self.brokers.call_all(metadata_offset)).values()) or None

        await self.wait(is_spread, lambda: "a broker has not received the latest metadata", SPREAD_TIMEOUT)

    async def within[T](self, seconds: float, find: Find[T]) -> T | None:
        deadline, interval = trio.current_time() + seconds, FIRST_POLL_INTERVAL
        while (result := await find()) is None and trio.current_time() < deadline:
            await trio.sleep_until(min(trio.current_time() + interval, deadline))
            interval = min(interval * 2, MAX_POLL_INTERVAL)
        return result
