"""coordinator-loading: the first commit of offsets or of a transaction gets a retriable error."""

from collections.abc import Iterator
from typing import Any

import trio

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.shaken_waits import ShakenWaits
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import COMMITS

RETRY_SECONDS = 5.5  # longer than the default interval of automatic commits


class CoordinatorLoading(Mishap, Fail):
    KEYS = (*COMMITS, ApiKey.END_TXN)
    OPTIONS = ("group", "transactional_id")
    WHY = "Kafka does this when the coordinator has moved to another broker, and is loading its state."
    REMEDY = "Retry a commit that has failed with a retriable error, and do not rely on the commit of close()."
    MISSED = "no client sent that commit"

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        yield from ({"group": group} for group in history.groups)
        yield from ({"transactional_id": name} for name in history.transactional_ids)

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        if self.what is not None:
            return False
        if exchange.key == ApiKey.END_TXN:
            is_wanted = self.spec.transactional_id is not None or self.spec.group is None
            return is_wanted and request.committed and self.is_addressed("transactional_id", request.transactional_id)
        is_wanted = self.spec.group is not None or self.spec.transactional_id is None
        advances = self.recorder.advances(exchange, request)
        return is_wanted and bool(advances) and self.is_addressed("group", request.group_id)

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        is_transaction = exchange.key == ApiKey.END_TXN
        owner = f'transactional id "{request.transactional_id}"' if is_transaction else f'group "{request.group_id}"'
        self.set_error(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        self.reach(exchange, f"The 1st commit of {owner} was rejected once with COORDINATOR_LOAD_IN_PROGRESS.")
        if exchange.key == ApiKey.OFFSET_COMMIT:
            self.kit.nursery.start_soon(self._forgive, request.group_id, name=self.description)
        return await Fail.act(self, exchange, request, serve)

    async def _forgive(self, group: str) -> None:
        """Lets wait_until_consumed() count the highest offsets that the group has tried to commit.

        kafkajs and asynchronous commits correctly leave the offsets to the next commit, but a test has no next record.
        librdkafka retries an asynchronous commit even after later ones have succeeded, which moves the offset back.
        """
        await trio.sleep(RETRY_SECONDS)
        if self.is_lifted:
            return
        self.kit.part(ShakenWaits).forgiven[group] = self.recorder.highest_offsets[group]  # later commits update it
        self.kit.nodes.changes.happened()
