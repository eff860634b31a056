"""GET /health and GET /ready. They need no token, so they tell nothing but yes or no."""

import trio

from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker, probe
from pykbroker.pending import Pending
from pykbroker.web.api.endpoint import Site, endpoint
from pykbroker.web.messages import Response, json_response

PATIENCE = 5.0  # seconds; Prometheus gives a scrape 10


@probe
async def is_unfenced(inside: LocalBroker) -> bool:
    own = inside.broker.image.brokers.get(inside.broker.node_id)
    return own is not None and not own.fenced


class RollCall:
    """Callers share the question that is under way, so that questions never pile up before a frozen broker."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._asked: dict[int, Pending[bool | None]] = {}

    async def is_ready(self, number: int) -> bool | None:
        """None where the broker is stopped or does not answer in time."""
        answer = self._asked.get(number)
        if answer is None:
            answer = self._asked[number] = Pending()
            self._site.nursery.start_soon(self._ask, number, answer)
        return answer.result() if await answer.wait_until(trio.current_time() + PATIENCE) else None

    async def _ask(self, number: int, answer: Pending[bool | None]) -> None:
        try:
            answer.complete(await self._site.brokers.ask(number, is_unfenced))
        except BrokerUnavailable:
            answer.complete(None)
        except Exception as error:  # the callers raise it; here it would close the port
            answer.fail(error)
        finally:
            del self._asked[number]


@endpoint("GET", "/health")
async def health(site: Site) -> Response:
    """200 as long as the process lives, also while its brokers are stopped. Needs no token."""
    return json_response({"alive": True})


@endpoint("GET", "/ready")
async def ready(site: Site, broker: int | None = None) -> Response:
    """200 while at least one broker (or the given one) serves clients and is not fenced, else 503. Needs no token."""

    async def ask(number: int) -> None:
        if await site.part(RollCall).is_ready(number):
            nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        for number in site.brokers.ids if broker is None else [broker]:
            nursery.start_soon(ask, number)
    is_ready = nursery.cancel_scope.cancel_called
    return json_response({"ready": is_ready}, 200 if is_ready else 503)
