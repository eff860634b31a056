"""The requests of clients, and faults that break them."""

from typing import Any, Unpack

from pykbroker.admin.faults import operations, registry, requests
from pykbroker.admin.faults.exchange import Request
from pykbroker.admin.faults.match import RuleOptions
from pykbroker.admin.faults.names import spelled
from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.api.fault import Fault
from pykbroker.testing.link import Face


class Breaking(Face):
    """`api` is a name in any case, a number or an ApiKey; "Produce,Fetch" means both, and "*" all."""

    def requests(
        self,
        api: str | int | None = None,
        *,
        client_id: str | None = None,
        topic: str | None = None,
        group: str | None = None,
    ) -> list[Request]:
        """The requests of clients since the start or clear(), in order of arrival; the latest 10,000 or 32 MiB."""
        return self._call(requests.requests, None if api is None else spelled(api), client_id, topic, group)

    def wait_for_request(
        self,
        api: str | int,
        count: int = 1,
        *,
        client_id: str | None = None,
        topic: str | None = None,
        group: str | None = None,
        timeout: float = 10.0,
    ) -> list[Request]:
        """The matching requests, as soon as so many have arrived since the start or clear(). Raises TimeoutError."""
        __tracebackhide__ = True
        return self._wait(requests.wait_for_request, spelled(api), count, client_id, topic, group, timeout)

    def fail(self, api: str | int, error: str | int, *, after: bool = False, **rule: Unpack[RuleOptions]) -> Fault:
        """Answers with the error. The request takes no effect, unless `after` is true."""
        return Fault(self, self._call(operations.fail, spelled(api), spelled(error), after=after, **rule))

    def delay(self, api: str | int, seconds: float, *, after: bool = False, **rule: Unpack[RuleOptions]) -> Fault:
        """Keeps each request back for so many seconds; with `after`, its answer."""
        return Fault(self, self._call(operations.delay, spelled(api), seconds, after=after, **rule))

    def hold(self, api: str | int, *, after: bool = False, **rule: Unpack[RuleOptions]) -> Fault:
        """Keeps each request back until the fault is lifted; with `after`, its answer."""
        return Fault(self, self._call(operations.hold, spelled(api), after=after, **rule))

    def disconnect(self, api: str | int, **rule: Unpack[RuleOptions]) -> Fault:
        """Closes the connection before the request takes effect."""
        return Fault(self, self._call(operations.disconnect, spelled(api), **rule))

    def lose_answer(self, api: str | int, **rule: Unpack[RuleOptions]) -> Fault:
        """Closes the connection after the request took effect, without an answer."""
        return Fault(self, self._call(operations.lose_answer, spelled(api), **rule))

    def throttle(self, api: str | int, seconds: float, **rule: Unpack[RuleOptions]) -> Fault:
        """Answers with a throttle time and reads nothing from the connection for so long, as a quota does."""
        return Fault(self, self._call(operations.throttle, spelled(api), seconds, **rule))

    def answer(
        self, api: str | int, body: dict[str, Any], *, after: bool = False, **rule: Unpack[RuleOptions]
    ) -> Fault:
        """Answers with these fields and serves nothing; with `after`, sets them in the broker's real answer."""
        return Fault(self, self._call(operations.answer, spelled(api), body, after=after, **rule))

    def cut_off(self, client_id: str, broker: int | None = None) -> Fault:
        """Until the fault is lifted, no request of the client reaches a broker and no answer reaches the client."""
        return Fault(self, self._call(operations.cut_off, client_id, broker=broker))

    def faults(self) -> list[Fault]:
        """The faults made since the start or clear(), lifted ones too."""
        return [Fault(self, state) for state in self._call(registry.faults)]


class AsyncBreaking(AsyncFace):
    fail = awaitable(Breaking.fail)
    delay = awaitable(Breaking.delay)
    hold = awaitable(Breaking.hold)
    disconnect = awaitable(Breaking.disconnect)
    lose_answer = awaitable(Breaking.lose_answer)
    throttle = awaitable(Breaking.throttle)
    answer = awaitable(Breaking.answer)
    cut_off = awaitable(Breaking.cut_off)
    faults = awaitable(Breaking.faults)
    requests = awaitable(Breaking.requests)
    wait_for_request = awaitable(Breaking.wait_for_request)
