"""Methods that list the requests of clients and inject faults into them."""

from typing import Any, Unpack

from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.api.fault import Fault
from pykbroker.testing.link import Face
from pykbroker.workbench.admin.faults import operations, registry, requests
from pykbroker.workbench.admin.faults.exchange import Request
from pykbroker.workbench.admin.faults.match import RuleOptions
from pykbroker.workbench.admin.faults.names import spelled
from pykbroker.workbench.admin.timing import eviction


class FaultMethods(Face):
    """`api` is an API name (case-insensitive), an API key number or an ApiKey.

    `"Produce,Fetch"` selects both APIs and `"*"` selects all. `**rule` takes the keys of RuleOptions.
    """

    def requests(
        self,
        api: str | int | None = None,
        *,
        client_id: str | None = None,
        topic: str | None = None,
        group: str | None = None,
    ) -> list[Request]:
        """Returns the matching client requests since the start or clear(), in order of arrival.

        Beyond 10,000 requests or 32 MiB, the oldest requests of the busiest API are dropped. Raises LookupError if one
        of them may have matched.
        """
        return self._call(requests.requests, None if api is None else spelled(api), client_id, topic, group)

    def wait_for_request(
        self,
        api: str | int,
        count: int = 1,
        *,
        client_id: str | None = None,
        topic: str | None = None,
        group: str | None = None,
        timeout: float | None = None,
    ) -> list[Request]:
        """Waits until `count` matching requests have arrived since the start or clear(), and returns all that match.

        Requests that were dropped (see requests()) do not count. Raises TimeoutError.
        """
        __tracebackhide__ = True
        return self._wait(requests.wait_for_request, spelled(api), count, client_id, topic, group, timeout)

    def fail(self, api: str | int, error: str | int, *, after: bool = False, **rule: Unpack[RuleOptions]) -> Fault:
        """Responds with `error`. The request has no effect, unless `after` is true."""
        return Fault(self, self._call(operations.fail, spelled(api), spelled(error), after=after, **rule))

    def delay(self, api: str | int, seconds: float, *, after: bool = False, **rule: Unpack[RuleOptions]) -> Fault:
        """Delays each request by `seconds`. If `after` is true, handles the request and delays its response.

        lift() and advancing the clock shorten the delay. Without `after`, a write is dropped if its client has
        disconnected over a second before the delay ends.
        """
        return Fault(self, self._call(operations.delay, spelled(api), seconds, after=after, **rule))

    def hold(self, api: str | int, *, after: bool = False, **rule: Unpack[RuleOptions]) -> Fault:
        """Holds each request until the fault is lifted. If `after` is true, handles it and holds its response.

        Without `after`, a request is dropped if its client has disconnected over a second before lift().
        """
        return Fault(self, self._call(operations.hold, spelled(api), after=after, **rule))

    def disconnect(self, api: str | int, **rule: Unpack[RuleOptions]) -> Fault:
        """Closes the connection before the request takes effect."""
        return Fault(self, self._call(operations.disconnect, spelled(api), **rule))

    def lose_answer(self, api: str | int, **rule: Unpack[RuleOptions]) -> Fault:
        """Closes the connection after the request has taken effect, without sending the response."""
        return Fault(self, self._call(operations.lose_answer, spelled(api), **rule))

    def throttle(self, api: str | int, seconds: float, **rule: Unpack[RuleOptions]) -> Fault:
        """Responds with a throttle time, and reads nothing from the connection for `seconds`, as a quota does."""
        return Fault(self, self._call(operations.throttle, spelled(api), seconds, **rule))

    def answer(
        self, api: str | int, body: dict[str, Any], *, after: bool = False, **rule: Unpack[RuleOptions]
    ) -> Fault:
        """Responds with the fields in `body` instead of handling the request.

        If `after` is true, handles the request and sets these fields in the real response.
        """
        return Fault(self, self._call(operations.answer, spelled(api), body, after=after, **rule))

    def cut_off(self, client_id: str, broker: int | None = None) -> Fault:
        """Blocks all requests and responses of the client until the fault is lifted.

        Applies to all brokers, or only to `broker`. lift() closes the blocked connections.
        """
        return Fault(self, self._call(operations.cut_off, client_id, broker=broker))

    def evict(self, group: str, client_id: str) -> Fault:
        """Removes the client from the group, as after max.poll.interval.ms, and keeps it out until the fault is lifted.

        Its commits fail, and its attempts to join get COORDINATOR_LOAD_IN_PROGRESS. `fired` counts the removal and each
        rejected attempt. Raises ValueError if the client is not a member.
        """
        return Fault(self, self._call(eviction.evict, group, client_id))

    def faults(self) -> list[Fault]:
        """Returns the faults created since the start or clear(), including lifted ones."""
        return [Fault(self, state) for state in self._call(registry.faults)]


class AsyncFaultMethods(AsyncFace):
    fail = awaitable(FaultMethods.fail)
    delay = awaitable(FaultMethods.delay)
    hold = awaitable(FaultMethods.hold)
    disconnect = awaitable(FaultMethods.disconnect)
    lose_answer = awaitable(FaultMethods.lose_answer)
    throttle = awaitable(FaultMethods.throttle)
    answer = awaitable(FaultMethods.answer)
    cut_off = awaitable(FaultMethods.cut_off)
    evict = awaitable(FaultMethods.evict)
    faults = awaitable(FaultMethods.faults)
    requests = awaitable(FaultMethods.requests)
    wait_for_request = awaitable(FaultMethods.wait_for_request)
