"""write-failed: one write gets an error that no client retries."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.rules import Serve
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.reader import iterate_records
from pykbroker.shake.mishaps.mishap import committed_topics, ordinal
from pykbroker.shake.mishaps.writes import WriteMishap, confirmed_topics
from pykbroker.shake.observation.history import History, Write
from pykbroker.shake.observation.recorder import batch_headers

# Kafka can give it for any record. Java splits the batch after MESSAGE_TOO_LARGE, and a program may rightly drop a
# record after INVALID_RECORD.
ERROR = ErrorCode.UNKNOWN_SERVER_ERROR
NO_INPUT = (
    "The producer has no input whose commit would show a loss, and the broker cannot see whether the program has "
    "reported the error."
)
_DEAD_LETTERS = re.compile(r"dl[qt]\b|dead|error|fail|retr(y|ies)", re.IGNORECASE)


class WriteFailed(WriteMishap):
    WHY = "Kafka does this when a broker has an unexpected problem. No client library retries such a write."
    REMEDY = "Check each delivery report. After a failure, write the record again or stop, and do not commit its input."

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        outputs, consumed = history.outputs, committed_topics(history)
        for topic in confirmed_topics(history):
            # A transaction with a failed write cannot be committed, so the library protects the program.
            if any(header.is_transactional for header in batch_headers(history.accepted_writes(topic)[0].data)):
                continue
            # Input that a group consumes is usually the test's, and its feeding rarely checks for errors.
            if topic in outputs or topic not in consumed:
                yield {"topic": topic, "nth": 1}

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self.due_topic(exchange, request) is not None

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        self.topic = self.due_topic(exchange, request)
        record = f'{ordinal(self.spec.nth or 1)} record for "{self.topic}"'
        self.reach(exchange, f"The write of the {record} failed with {ERROR.name}.")
        self.match = self.match._replace(topic=self.topic)
        self.set_error(ERROR)
        return await Fail.act(self, exchange, request, serve)

    def excuse(self) -> str | None:
        return super().excuse() or (None if self.input_ends() else NO_INPUT)

    def has_reacted_correctly(self) -> bool:
        """Returns whether the records were written after all, or their input was read again or left uncommitted."""
        return self.what is not None and (self._is_made_up_for() or self.has_kept_input())

    def _is_made_up_for(self) -> bool:
        """Returns whether the failed records were written again, or something was written to a dead letter topic."""
        writes = [write for write in self.history.writes if write.tick > self.reached_tick]
        failed = {content for write in writes if write.error == ERROR.name for content in _contents(write)}
        accepted = [write for write in writes if write.error is None]
        if any(
            write.partition.topic != self.topic and _DEAD_LETTERS.search(write.partition.topic) for write in accepted
        ):
            return True
        again = {content for write in accepted if write.partition.topic == self.topic for content in _contents(write)}
        return bool(failed) and failed <= again


def _contents(write: Write) -> Iterator[tuple[bytes | None, bytes | None]]:
    with suppress(KafkaError):  # An invalid batch has no records that could be compared.
        yield from ((record.key, record.value) for record in iterate_records(write.data))
