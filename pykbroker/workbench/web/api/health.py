"""GET /health and GET /ready. They need no token, so they reveal only yes or no."""

import trio

from pykbroker.broker.pending import Pending
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.messages import Response, json_response

READY_TIMEOUT = 5.0  # seconds; Prometheus' default scrape timeout is 10


@broker_call
async def is_unfenced(local: LocalBroker) -> bool:
    return local.broker.image.is_unfenced(local.broker.node_id)


class ReadinessChecks:
    """Concurrent callers share one pending check per broker, so that calls to a frozen broker do not pile up."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._asked: dict[int, Pending[bool | None]] = {}

    async def is_ready(self, number: int) -> bool | None:
        """Returns whether the broker is unfenced, or None if it is stopped or does not respond in time."""
        answer = self._asked.get(number)
        if answer is None:
            answer = self._asked[number] = Pending()
            self._cluster.nursery.start_soon(self._ask, number, answer)
        return answer.result() if await answer.wait_until(trio.current_time() + READY_TIMEOUT) else None

    async def _ask(self, number: int, answer: Pending[bool | None]) -> None:
        try:
            answer.complete(await self._cluster.brokers.call(number, is_unfenced))
        except BrokerUnavailable:
            answer.complete(None)
        except Exception as error:  # pass the error to the callers, because raising it here would close the HTTP port
            answer.fail(error)
        finally:
            del self._asked[number]


@endpoint("GET", "/health", public=True)
async def health(cluster: Cluster) -> Response:
    """Returns 200 while the process is alive, even if its brokers are stopped. Needs no token."""
    return json_response({"alive": True})


@endpoint("GET", "/ready", public=True)
async def ready(cluster: Cluster, broker: int | None = None) -> Response:
    """Returns 200 if any broker (or the given one) is serving and unfenced, otherwise 503. Needs no token."""

    async def ask(number: int) -> None:
        if await cluster.part(ReadinessChecks).is_ready(number):
            nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        for number in cluster.brokers.ids if broker is None else [broker]:
            nursery.start_soon(ask, number)
    is_ready = nursery.cancel_scope.cancel_called
    return json_response({"ready": is_ready}, 200 if is_ready else 503)
