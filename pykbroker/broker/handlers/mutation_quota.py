"""Applies the controller mutation quota, which limits partition creations and deletions per client (KIP-599)."""

from typing import TYPE_CHECKING, Protocol

from pykbroker.broker.controller.topic_control import Charge, free
from pykbroker.broker.request import NODE, RequestContext

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.quota.controller_mutation_quota_manager import ControllerMutationQuota


class Throttled(Protocol):
    """A response that has a throttle time."""

    throttle_time_ms: int


class Mutations:
    """The mutation quota of one request.

    From request version `strict_since`, mutations over the quota fail with THROTTLING_QUOTA_EXCEEDED. Older clients do
    not know that error, and are throttled instead.
    """

    __slots__ = ("_controller", "_ctx", "_quota")

    def __init__(self, controller: Controller, ctx: RequestContext, strict_since: int) -> None:
        self._controller = controller
        self._ctx = ctx
        self._quota: ControllerMutationQuota | None = None
        if controller.quotas is not None and ctx.principal != NODE:
            self._quota = controller.quotas.controller_mutation.quota_for(
                ctx.principal, ctx.client_id, controller.clock.monotonic(), is_strict=ctx.api_version >= strict_since
            )

    def begin(self) -> Charge:
        """Starts a new attempt at the request, and resets the count of its created or deleted partitions.

        Returns the function that adds partitions to that count.
        """
        if self._quota is None:
            return free
        self._quota.restart()
        return self._quota.record

    def settle(self, response: Throttled) -> None:
        """Charges the quota for the partitions of the last attempt, and sets the response's throttle time."""
        if self._quota is not None:
            response.throttle_time_ms = self._quota.settle(self._controller.clock.monotonic())
            if self._ctx.usage is not None:
                self._ctx.usage.throttle(response.throttle_time_ms)
