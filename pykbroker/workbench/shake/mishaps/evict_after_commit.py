"""evict-after-commit: a member is removed from its group as soon as its commit has succeeded."""

from collections.abc import Iterator
from typing import Any

from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.capture.entries import first_error
from pykbroker.workbench.shake.mishaps.evict_before_commit import (
    HEARTBEAT_SECONDS,
    EvictBeforeCommit,
    evictable_commits,
)
from pykbroker.workbench.shake.observation.history import Commit, History


class EvictAfterCommit(EvictBeforeCommit):
    """With `seconds`, the commit's response is that late. A heartbeat is due by then, so the member notices its removal
    before it can work off its buffer."""

    KEYS = (ApiKey.OFFSET_COMMIT,)
    OPTIONS = ("group", "nth", "seconds")
    WHY = "Kafka does this after a long pause or a network failure. It does not deliver committed records again."
    REMEDY = (
        "Commit the offsets of the records that were processed, and not the consumer's position, which includes "
        "buffered records. Keep polling when partitions are lost."
    )

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        for group in history.groups:
            commits = evictable_commits(history, group)
            if commits and not any(commit.is_transactional for commit in commits):
                yield {"group": group, "nth": 1}
                if _covers_several_records(commits[0], history):
                    yield {"group": group, "nth": 1, "seconds": HEARTBEAT_SECONDS}

    async def at_commit(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        response = await serve(request)
        if self.what is None and not first_error(response):
            await self.evict(exchange, request, "after")
            if self.spec.seconds:
                self.what = f"{self.what} The response to that commit was {words.duration(self.seconds)} late."
                await self.pause(exchange)
        return response


def _covers_several_records(first: Commit, history: History) -> bool:
    starts = {delivery.partition: delivery.start for delivery in reversed(history.deliveries)}
    return sum(offset - starts.get(partition, offset) for partition, offset in first.offsets.items()) > 1
