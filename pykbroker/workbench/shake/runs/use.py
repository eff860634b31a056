"""Tells whether a test has used a broker that several tests share."""

from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.shake.runs.service import kit_of

# An idle client of a wider fixture sends these during any test.
_PERIODIC = frozenset(
    {ApiKey.FETCH, ApiKey.SHARE_FETCH, ApiKey.METADATA, ApiKey.OFFSET_COMMIT, ApiKey.HEARTBEAT}
    | {ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.SHARE_GROUP_HEARTBEAT, ApiKey.STREAMS_GROUP_HEARTBEAT}
    | {ApiKey.GET_TELEMETRY_SUBSCRIPTIONS, ApiKey.PUSH_TELEMETRY}
)


class _Uses(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.count = 0
        kit.part(Requests).observers.append(self._on_request)
        kit.before_write.append(self._on_test_write)

    def _on_request(self, exchange: LoggedExchange) -> None:
        self.count += exchange.ended is None and exchange.key not in _PERIODIC

    async def _on_test_write(self, *_: object) -> None:
        self.count += 1


@operation(public=False)
async def count_uses(cluster: Cluster) -> int:
    """Returns how many requests and writes there were since the first call, except those of idle clients."""
    return kit_of(cluster).part(_Uses).count
