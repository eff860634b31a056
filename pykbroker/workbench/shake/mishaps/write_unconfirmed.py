"""write-unconfirmed: a write is stored, but its producer gets an error."""

from typing import Any

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import MESSAGE
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.capture.entries import ANYWHERE, Place
from pykbroker.workbench.shake.mishaps.mishap import ordinal
from pykbroker.workbench.shake.mishaps.writes import ACKS_ALL, WriteMishap
from pykbroker.workbench.shake.observation.recorder import topic_name


class WriteUnconfirmed(WriteMishap):
    """The error is `REQUEST_TIMED_OUT`, or `KAFKA_STORAGE_ERROR` with `acks=1`."""

    WHY = "Kafka does this when followers are slow. A lost response has the same effect."
    REMEDY = (
        "Enable idempotence in the producer and leave retries to it, or let the consumers and the test accept "
        "duplicates."
    )

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self.due_topic(exchange, request) is not None

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        topic, response = self.due_topic(exchange, request), await serve(request)
        entries = [entry for entry in response.responses if topic_name(exchange, entry) == topic]
        if self.topic is not None or any(row.error_code for entry in entries for row in entry.partition_responses):
            return response  # The mishap has happened meanwhile, or it waits for a write that is stored.
        self.topic, code = topic, ErrorCode.REQUEST_TIMED_OUT
        if request.acks != ACKS_ALL:  # The leader does not wait for followers, so it cannot time out.
            code = ErrorCode.KAFKA_STORAGE_ERROR
            self.why = "With acks=1, Kafka does this when a disk fails. A lost response has the same effect."
        exchange.rows("Response").put_error(response, Place(topic), KafkaError(code, MESSAGE), ANYWHERE)
        record = f'{ordinal(self.spec.nth or 1)} record for "{topic}"'
        self.reach(exchange, f"The write of the {record} was stored, but the producer got {code.name}.")
        return response
