"""All quotas of a node, and the usage of one request. Kafka: QuotaFactory.QuotaManagers, RequestHandlerHelper."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.quota.client_quota_manager import ClientQuotaManager, ClientRequestQuotaManager
from pykbroker.broker.quota.controller_mutation_quota_manager import ControllerMutationQuotaManager
from pykbroker.broker.quota.rate import Windows
from pykbroker.broker.quota.sensors import Quota
from pykbroker.clock import Clock

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig


class QuotaManagers:
    """The user and client id quotas of a node. Created only once such a quota is configured."""

    def __init__(self, config: BrokerConfig, clock: Clock) -> None:
        windows = Windows(config.quota_window_num, config.quota_window_size_seconds)
        of_controller = Windows(config.controller_quota_window_num, config.controller_quota_window_size_seconds)
        self.clock = clock
        self.produce = ClientQuotaManager("producer_byte_rate", windows)
        self.fetch = ClientQuotaManager("consumer_byte_rate", windows)
        self.request = ClientRequestQuotaManager(windows)
        self.controller_mutation = ControllerMutationQuotaManager(of_controller)

    def update(self, quotas: Mapping[QuotaEntity, Mapping[str, float]]) -> None:
        """Applies new quota limits and keeps the recorded usage."""
        for manager in (self.produce, self.fetch, self.request, self.controller_mutation):
            manager.update(quotas)


class Usage:
    """The quota usage of one request. `throttle_ms` is how long the client is throttled after the response."""

    __slots__ = (
        "_cause",
        "_is_exempt",
        "_is_settled",
        "_is_timed",
        "_quotas",
        "_since",
        "_spent",
        "is_denied",
        "throttle_ms",
    )
    _cause: ClientQuotaManager | ControllerMutationQuotaManager  # set only once the request is throttled

    def __init__(self, quotas: QuotaManagers) -> None:
        self._quotas = quotas
        self._is_timed = quotas.request.is_enabled
        self._spent = 0.0
        self._since = 0.0
        self._is_settled = False
        self._is_exempt = False
        self.is_denied = False  # true if the client lacks the permission on the cluster that the request needs
        self.throttle_ms = 0

    def go_on(self) -> None:
        """Starts or resumes timing the request."""
        if self._is_timed:
            self._since = self._quotas.clock.monotonic()

    def pause(self) -> None:
        """Stops timing the request while other tasks run."""
        if self._is_timed:
            self._spent += self._quotas.clock.monotonic() - self._since

    def settle(
        self, principal: str, client_id: str | None, produced: int = 0, consumed: int = 0, *, is_answered: bool = True
    ) -> None:
        """Counts a finished request's bytes and time against the quotas. Further calls do nothing.

        The time is not counted if the request gets no response.
        """
        if self._is_settled or (self._is_exempt and not self.is_denied) or not (produced or consumed or self._is_timed):
            return
        self._is_settled = True
        quotas, now = self._quotas, self._quotas.clock.monotonic()
        if produced:
            self._throttle(quotas.produce, quotas.produce.record(principal, client_id, produced, now))
        if consumed:
            self._throttle(quotas.fetch, quotas.fetch.record(principal, client_id, consumed, now))
        if is_answered and self._is_timed:
            self._throttle(quotas.request, quotas.request.record_time(principal, client_id, self._spent, now))

    def settle_fetch(self, principal: str, client_id: str | None, size: int) -> bool:
        """Records a fetch response of `size` bytes before it is sent.

        Returns True if the client is throttled. The client then gets an empty response, and the bytes are not counted.
        """
        quotas, now = self._quotas, self._quotas.clock.monotonic()
        self.pause()
        self.settle(principal, client_id)
        self._throttle(quotas.fetch, quotas.fetch.record(principal, client_id, size, now))
        if self.throttle_ms:
            quotas.fetch.take_back(principal, client_id, size, now)
        return self.throttle_ms > 0

    def exempt(self) -> None:
        """Exempts the request from quotas, unless it is denied. Used for requests from other nodes."""
        self._is_exempt = True

    def max_fetch_bytes(self, principal: str, client_id: str | None) -> float | None:
        """Returns the largest fetch response, in bytes, that can avoid throttling, or None if unlimited."""
        return self._quotas.fetch.max_burst(principal, client_id, self._quotas.clock.monotonic())

    def throttle(self, milliseconds: int) -> None:
        """Raises the throttle time to at least `milliseconds`, which the controller has set for its mutation quota."""
        self._throttle(self._quotas.controller_mutation, milliseconds)

    def exceeded_quota(self, principal: str, client_id: str | None) -> Quota | None:
        """Returns the quota that has set the throttle time, or None if there is none or it has just been removed."""
        return self._cause.sensors.quota_of(principal, client_id) if self.throttle_ms else None

    def throttled_until(self) -> float:
        """Returns the clock.monotonic time at which a throttle that begins now ends."""
        return self._quotas.clock.monotonic() + self.throttle_ms / 1000

    def _throttle(self, cause: ClientQuotaManager | ControllerMutationQuotaManager, milliseconds: int) -> None:
        if milliseconds > self.throttle_ms:
            self._cause, self.throttle_ms = cause, milliseconds
