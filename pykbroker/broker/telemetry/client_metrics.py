"""Stores and logs the latest metric values that each client has pushed."""

import logging
from collections.abc import Iterator
from itertools import islice
from typing import Final

from pykbroker.broker.telemetry.otlp import Attributes, Metric
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger

MAX_CLIENTS: Final = 16_384
MAX_ROWS: Final = 20_000  # metric values stored across all clients
MAX_SHOWN: Final = 500  # metrics in one log line
# A large push is stored in steps of this many metrics. Each step takes a few milliseconds.
_METRICS_PER_STEP: Final = 1000

LOG = get_logger(__name__)

_MetricsByKey = dict[tuple[str, Attributes], Metric]


class ClientMetrics:
    """Stores metric values by client instance id.

    When it is full, it evicts the values that were pushed longest ago.
    """

    def __init__(self, max_clients: int = MAX_CLIENTS, max_values: int = MAX_ROWS) -> None:
        self._max_clients = max_clients
        self._max_values = max_values
        # The clients, and each client's values, are ordered by their last push.
        self._clients: dict[Uuid, _MetricsByKey] = {}
        self._size = 0

    def take(self, client: str, instance_id: Uuid, metrics: list[Metric], now_ms: int) -> None:
        """Stores the metrics that a client pushed. `client` describes the client in log lines.

        A value that is an increase since the last push (`is_delta`) is added to the stored total.
        """
        for _ in self.take_in_steps(client, instance_id, metrics, now_ms):
            pass

    def take_in_steps(self, client: str, instance_id: Uuid, metrics: list[Metric], now_ms: int) -> Iterator[None]:
        """Stores a client's metrics as take() does, but pauses between slices of a large push.

        The values become visible in the last step.
        """
        # Of the earlier values, keep only the sums. A gauge that the client no longer pushes, such as the lag of a
        # revoked partition, must disappear.
        entries = {series: entry for series, entry in self._clients.get(instance_id, {}).items() if entry.is_sum}
        latest: list[Metric] = []
        for start in range(0, len(metrics), _METRICS_PER_STEP):
            if start:
                yield
            latest += [_keep(entries, metric, now_ms) for metric in metrics[start : start + _METRICS_PER_STEP]]
        is_first = instance_id not in self._clients
        if is_first and len(self._clients) >= self._max_clients:
            self.forget(next(iter(self._clients)))
        self.forget(instance_id)
        self._clients[instance_id] = entries
        self._size += len(entries)
        self._make_room()
        if is_first:
            LOG.info(
                "Client %s pushes metrics, %d in its first push; its instance id is %s",
                client,
                len(metrics),
                instance_id,
            )
        elif LOG.isEnabledFor(logging.DEBUG):
            LOG.debug("Client %s (%s) has pushed %s", client, instance_id, _for_display(latest))

    def of(self, instance_id: Uuid) -> list[Metric]:
        """Returns the stored metrics of a client instance, with sums as running totals."""
        return list(self._clients.get(instance_id, {}).values())

    def forget(self, instance_id: Uuid) -> None:
        self._size -= len(self._clients.pop(instance_id, {}))

    def _make_room(self) -> None:
        """Evicts the oldest values above the limit. Keeps the client ids, so that no client is logged as new twice."""
        surplus = self._size - self._max_values
        if surplus <= 0:
            return
        self._size -= surplus
        for entries in self._clients.values():
            oldest = list(islice(entries, surplus))
            for series in oldest:
                del entries[series]
            surplus -= len(oldest)
            if not surplus:
                return


def _keep(entries: _MetricsByKey, metric: Metric, now_ms: int) -> Metric:
    series = metric.name, metric.attributes
    before = entries.pop(series, None)
    value = metric.value + before.value if metric.is_delta and before else metric.value
    entries[series] = latest = Metric(*series, value, metric.time_ms or now_ms, metric.is_sum)
    return latest


def _for_display(metrics: list[Metric]) -> str:
    shown = [
        f"{entry.name}{{{', '.join(f'{key}={value}' for key, value in entry.attributes)}}}={entry.value}"
        for entry in metrics[:MAX_SHOWN]
    ]
    if len(metrics) > MAX_SHOWN:
        shown.append(f"and {len(metrics) - MAX_SHOWN} more")
    return ", ".join(shown) or "nothing"
