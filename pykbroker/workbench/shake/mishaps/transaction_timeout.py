"""transaction-timeout: a transaction times out just before its commit."""

from collections.abc import Iterator
from typing import Any

from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.timing.advancing import Advancer
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.observation.history import History


class TransactionTimeout(Mishap):
    KEYS = (ApiKey.END_TXN,)
    OPTIONS = ("transactional_id",)
    WHY = "Kafka does this when a producer pauses for longer than its transaction.timeout.ms."
    REMEDY = (
        "After a failed commit, abort the transaction, or create a new producer if the error is fatal. Then repeat the "
        "work from the committed offsets."
    )
    MISSED = "no producer committed a transaction that could time out"
    _has_begun = False

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        yield from ({"transactional_id": name} for name in history.transactional_ids)

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        name = request.transactional_id
        is_known = name in self.history.transaction_timeouts_ms
        return not self._has_begun and request.committed and is_known and self.is_addressed("transactional_id", name)

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        self._has_begun = True
        name = request.transactional_id
        timeout = self.history.transaction_timeouts_ms[name] / 1000
        await self.kit.part(Advancer).advance(timeout + 1)
        response = await serve(request)
        if response.error_code:
            what = f'The 1st transaction of "{name}" was aborted just before its commit'
            self.reach(exchange, f"{what}, because the broker's clock passed its timeout of {words.duration(timeout)}.")
        return response
