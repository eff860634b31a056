"""transactional-input: an input topic has commit markers, as if it had been written in transactions."""

from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import trio

from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.capture.entries import first_error
from pykbroker.workbench.shake.mishaps.inputs import InputMishap, write_transaction
from pykbroker.workbench.shake.mishaps.mishap import ordinal
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import batch_headers, produced
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.inference import is_only_checked, roles_of


class TransactionalInput(InputMishap):
    """A marker follows the topic's `nth` record, or without `nth` each write.

    Shaking chooses the last record, so that all records keep the offsets that a test may assert.
    """

    OPTIONS = ("topic", "nth")
    WHY = (
        "Each transaction ends with a marker, which takes an offset. Most clients hide it from the application, but "
        "kafka-go's Reader passes it on as a record."
    )
    REMEDY = (
        "Do not wait for a record at the last offset, and do not count records by their offsets. Compare the "
        "consumer's position with the end offset instead. Leave this mishap out if no transactional producer writes "
        "the topic."
    )
    MISSED = "that record was not written to the topic"
    _topic: str | None = None
    _records = 0

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        for topic in roles_of(history).inputs:
            headers = (header for write in history.accepted_writes(topic) for header in batch_headers(write.data))
            records = history.test_records[topic] + history.written[topic]
            if records and not any(header.is_transactional for header in headers):
                yield {"topic": topic, "nth": records}

    @property
    def hooks(self) -> list[Callable[[str, int, bytes], Awaitable[None]]]:
        return self.kit.after_write

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self._unmarked: list[TopicPartition] = []
        self._lock = trio.Lock()  # A second transaction with the same id would fence the first.

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        response = await serve(request)
        if response is None or not first_error(response):
            for (topic, number), batch in produced(exchange, request):
                await self.on_write(topic, number, batch)
        return response

    async def on_write(self, topic: str, number: int, batch: bytes) -> None:
        async with self._lock:
            if self.has_begun or self._topic not in (None, topic) or not self.is_topic(topic):
                return
            self._topic = topic
            self._records += sum(header.record_count for header in batch_headers(batch))
            if (partition := TopicPartition(topic, number)) not in self._unmarked:
                self._unmarked.append(partition)
            if self._records >= (self.spec.nth or 1):
                self.has_begun = self.spec.nth is not None
                await self.attempt(self._commit())

    async def _commit(self) -> str:
        while self._unmarked:
            await write_transaction(self.kit, self._unmarked.pop(), [], is_committed=True)
        place = f"the {ordinal(self.spec.nth)} record of" if self.spec.nth else "each write to"
        return f'A commit marker followed {place} "{self._topic}", as if the topic were written in transactions.'

    @property
    def doubt(self) -> Doubt | None:
        return Doubt.OWN_CLIENT if self._topic and is_only_checked(self.history, self._topic) else None
