"""Defines Cluster, the first argument of operations and HTTP endpoints. Its brokers may run in other processes."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Concatenate, cast

import trio

from pykbroker.broker.node.client_gate import ClientGate
from pykbroker.broker.pending import NowOrLater, eventually
from pykbroker.events.journal import Bug
from pykbroker.text.advice import Target
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import OPERATIONS, AsyncFunction, broker_call
from pykbroker.workbench.admin.parts import HasParts
from pykbroker.workbench.diagnostics.bugs_loop import take_unowned_bugs
from pykbroker.workbench.diagnostics.event import Event, has_stopped_broker
from pykbroker.workbench.diagnostics.merging import distinct

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.node.secured import Secured
    from pykbroker.workbench.admin.local.listener_security import ListenerSecurity

type BrokerCall[**P, T] = Callable[Concatenate[LocalBroker, P], Awaitable[T]]
type Find[T] = Callable[[], Coroutine[Any, Any, T | None]]  # returns None while the condition of a wait is false
MAX_REASONS = 10


class Brokers(ABC):
    """Runs broker calls. It knows only the brokers that this cluster started; Kafka's cluster may have others."""

    none_serving = "no broker is available at the moment"

    @property
    @abstractmethod
    def ids(self) -> list[int]:
        """The ids of all brokers, including stopped ones."""

    @abstractmethod
    async def _call(self, number: int, function: AsyncFunction, args: Sequence[Any], kwargs: dict[str, Any]) -> Any: ...

    def named(self, number: int | None) -> list[int]:
        """Returns `[number]`, or all ids for None. Raises ValueError for an unknown id."""
        if number is not None and number not in self.ids:
            raise ValueError(f"there is no broker {number!r}: the ids are {', '.join(map(str, self.ids))}")
        return self.ids if number is None else [number]

    async def call[**P, T](self, number: int, function: BrokerCall[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Runs the function on one broker. Raises BrokerUnavailable, or what the function raises."""
        if number not in self.ids:
            raise BrokerUnavailable(f"broker {number} runs in another process: use that broker's own HTTP port")
        return cast("T", await self._call(number, function, args, kwargs))

    async def serving(self) -> list[int]:
        """Returns the ids of the brokers that are serving."""
        return [number for number, serves in (await self.call_all(is_serving)).items() if serves]

    async def call_any[**P, T](self, function: BrokerCall[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Runs the function on the first available broker. It may run twice if a broker stops during the call."""
        for number in self.ids:
            try:
                return await self.call(number, function, *args, **kwargs)
            except BrokerUnavailable:
                continue
        raise BrokerUnavailable(self.none_serving)

    async def call_all[**P, T](self, function: BrokerCall[P, T], /, *args: P.args, **kwargs: P.kwargs) -> dict[int, T]:
        """Runs the function on all brokers concurrently. Returns the results by id, without unavailable brokers."""
        results: dict[int, T] = {}
        failures: list[Exception] = []

        async def call(number: int) -> None:
            try:
                results[number] = await self.call(number, function, *args, **kwargs)
            except BrokerUnavailable:
                return
            except Exception as error:  # The error is raised below, so that it is not wrapped in an exception group.
                failures.append(error)

        if len(numbers := self.ids) == 1:
            await call(numbers[0])
        else:
            async with trio.open_nursery() as nursery:
                for number in numbers:
                    nursery.start_soon(call, number)
        if failures:
            raise failures[0]
        return dict(sorted(results.items()))


class Cluster(HasParts, ABC):
    """The brokers that an operation acts on.

    The state that part() returns and the tasks of `nursery` outlive restarts of the brokers. Each callback in
    `on_broker_start` gets the id of a broker that has started, before start() returns. `has_test` is false until the
    first operation. Until then, the brokers record neither requests nor appends.

    Each callback in `before_write` gets the topic, the partition and the batch that an operation is about to write.
    Each callback in `after_write` gets the same when the batch is stored.
    Each callback in `on_offsets_read` gets the topic whose committed offsets an operation returns.
    """

    is_supervised = False  # true for `--brokers N`, where each broker is a process

    def __init__(self, brokers: Brokers, nursery: trio.Nursery, secured: Secured) -> None:
        super().__init__()
        self.brokers = brokers
        self.nursery = nursery
        self.secured = secured  # the SASL users and the TLS certificate authority
        self.on_broker_start: list[Callable[[int], Awaitable[None]]] = []
        self.before_write: list[Callable[[str, int, bytes], Awaitable[None]]] = []
        self.after_write: list[Callable[[str, int, bytes], Awaitable[None]]] = []
        self.on_offsets_read: list[Callable[[str], None]] = []
        self.has_persistent_data = False  # true for `pykbroker serve` without --ephemeral
        self.has_test = False

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of all brokers on the first listener."""
        return next(iter(self.listeners().values()))

    @property
    def other_brokers(self) -> list[int]:
        """The ids of the unfenced brokers that were started separately. Broker calls do not reach them."""
        brokers = () if (image := self._image()) is None else image.brokers.values()
        return sorted({broker.id for broker in brokers if not broker.fenced}.difference(self.brokers.ids))

    def _image(self) -> MetadataImage | None:
        return None if self.controller is None else self.controller.image

    @property
    def partial_notice(self) -> str:
        """The warning for a result that leaves out `other_brokers`. It is empty if there are none."""
        if not (others := self.other_brokers):
            return ""
        named = f"broker{'s' if len(others) > 1 else ''} {', '.join(map(str, others))}"
        return f"This result may be partial: it leaves out what happens on the separate {named}. Ask there too."

    @abstractmethod
    def listeners(self) -> dict[str, str]:
        """Returns the addresses of all brokers by listener name."""

    @abstractmethod
    def listener_security(self) -> list[ListenerSecurity]:
        """Returns what clients need for each listener."""

    @property
    @abstractmethod
    def controller(self) -> Controller | None:
        """The controller, which runs on this event loop. None for a single broker."""

    @abstractmethod
    async def begin_test(self) -> None:
        """Sets `has_test`, and makes all brokers record requests and appends from now on."""

    @abstractmethod
    async def stop(self, number: int | None = None) -> None:
        """Stops a broker gracefully, or all brokers if `number` is None. Raises ValueError for an unknown id."""

    @abstractmethod
    async def kill(self, number: int | None = None) -> None:
        """Ends a broker as a crash would, or all brokers if `number` is None. Raises ValueError for an unknown id."""

    @abstractmethod
    async def start(self, number: int | None = None) -> None:
        """Starts a broker unless it is serving, or all brokers if `number` is None.

        Raises ValueError for an unknown id.
        """

    @abstractmethod
    async def add_broker(self) -> int:
        """Starts a new, empty broker and returns its id."""

    @abstractmethod
    def check_brokers(self) -> None:
        """Raises BrokerFailure if a broker has ended with an error that was not raised before."""

    @abstractmethod
    async def spread(self) -> None:
        """Returns when all serving brokers have applied the controller's latest metadata."""

    @abstractmethod
    async def within[T](self, seconds: float, find: Find[T]) -> T | None:
        """Calls `find` until its result is not None, and returns that result. Gives up after `seconds` real seconds."""

    async def run[T](self, function: Callable[..., Awaitable[T]], arguments: dict[str, Any]) -> T:
        """Runs a function for an HTTP client. Calls begin_test() if this is the first operation."""
        if not self.has_test and OPERATIONS.get(function.__name__) is function:
            await self.begin_test()
        return await function(self, **arguments)

    def controller_for(self, purpose: str) -> Controller:
        """Returns the controller. Raises ValueError for a single broker."""
        if (controller := self.controller) is None:
            raise ValueError(f"{purpose} needs a cluster: use KafkaBroker(brokers=3) or the fixture kafka_cluster")
        return controller

    async def wait[T](
        self, find: Find[T], missing: Callable[[], NowOrLater[str]], timeout: float, *, waited: float = 0.0
    ) -> T:
        """Returns the first result of `find` that is not None.

        Raises TimeoutError with the text that `missing` returns. It includes the seconds already `waited`.
        """
        result = await self.within(timeout, find)
        if result is None:
            headline = f"not within {waited + timeout:g} s: {await eventually(missing())}"
            raise TimeoutError("\n".join(filter(None, [headline, *await self.reasons(), self.partial_notice])))
        return result

    async def hand_over_bugs(self) -> None:
        """Passes the supervisor's unexpected exceptions to a broker, because only brokers run the rules."""
        if self.is_supervised and (bugs := take_unowned_bugs()):
            with suppress(BrokerUnavailable):  # the log has them, and `why` fails while no broker runs
                await self.brokers.call_any(note_bugs, bugs)

    def stop_causes(self) -> dict[int, list[Event]]:
        """Returns the open problems that stop a broker, for brokers that cannot report them after their stop."""
        return {}

    async def reasons(self) -> list[str]:
        """Returns the brokers' current diagnoses, including unconfirmed ones, because tests are often short."""
        await self.hand_over_bugs()
        by_broker = self.stop_causes() | await self.brokers.call_all(open_diagnoses)
        diagnoses = [(bool(event.id), event.text) for event in distinct(by_broker)]
        first = sorted(dict.fromkeys(diagnoses), key=lambda diagnosis: not diagnosis[0])[:MAX_REASONS]
        return [f"{'why' if is_confirmed else 'perhaps'}: {self.direct(text)}" for is_confirmed, text in first]

    def direct(self, text: str) -> str:
        """Adds this cluster's address to the commands in a diagnosis, which would otherwise go to the local broker."""
        return Target(self.bootstrap_servers).direct(text) if "`" in text else text


@broker_call(timeout=5.0, when_stopped=True)
async def is_serving(local: LocalBroker) -> bool:
    return local.is_serving


@broker_call
async def admit_clients(local: LocalBroker) -> None:
    if isinstance(gate := local.broker.dispatcher.intercept, ClientGate):
        gate.open()


@broker_call(timeout=5.0)
async def note_bugs(local: LocalBroker, bugs: list[Bug]) -> None:
    for bug in bugs:
        local.broker.why.journal.note_bug(bug)


@broker_call(when_stopped=True)
async def open_diagnoses(local: LocalBroker) -> list[Event]:
    """Returns the open diagnoses, including unconfirmed ones."""
    if local.is_serving:
        await local.broker.why.sweep()
    events = local.broker.why.open_events()
    return [event for event in events if local.is_serving or has_stopped_broker(event)]
