"""write-failed: one write gets an error that no client retries."""

from collections.abc import Iterator
from typing import Any

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.shake.mishaps.mishap import ordinal
from pykbroker.workbench.shake.mishaps.spec import Spec
from pykbroker.workbench.shake.mishaps.writes import WriteMishap, confirmed_topics
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import batch_headers
from pykbroker.workbench.shake.runs.inference import roles_of

# Kafka can give it for any record. Java splits the batch after MESSAGE_TOO_LARGE, and a program may rightly drop a
# record after INVALID_RECORD.
ERROR = ErrorCode.UNKNOWN_SERVER_ERROR
_WITHOUT_ACKS = "With acks=0, Kafka only closes the connection, so set acks=all to learn of the loss"


class WriteFailed(WriteMishap):
    """The error is `UNKNOWN_SERVER_ERROR`. With `acks=0`, the record is dropped and the connection is closed, as in
    Kafka. Such a write fails only if the service is declared."""

    FAILS_WITHOUT_ACKS = True
    WHY = "Kafka does this when a broker has an unexpected problem. No client library retries such a write."
    REMEDY = "Check each delivery report. After a failure, write the record again or stop, and do not commit its input."

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        outputs, confirmed = roles_of(history).outputs, confirmed_topics(history)
        yield from ({"topic": topic, "nth": 1} for topic in +history.written if topic not in confirmed)
        for topic in confirmed:
            # A transaction with a failed write cannot be committed, so the library protects the program.
            if any(header.is_transactional for header in batch_headers(history.accepted_writes(topic)[0].data)):
                continue
            # Input that a group consumes is usually the test's, and its feeding rarely checks for errors.
            if topic in outputs or not history.commits_of(topic):
                yield {"topic": topic, "nth": 1}

    @classmethod
    def obstacle(cls, history: History, spec: Spec) -> str | None:
        if history.declared or spec.topic in confirmed_topics(history):
            return None
        return f"{spec.topic} is written with acks=0. To shake such writes, declare the topic in `writes` of [service]"

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self.due_topic(exchange, request) is not None

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        self.topic = self.due_topic(exchange, request)
        record = f'{ordinal(self.spec.nth or 1)} record for "{self.topic}"'
        how = f" with {ERROR.name}" if request.acks else f". {_WITHOUT_ACKS}"
        self.reach(exchange, f"The write of the {record} failed{how}.")
        self.match = self.match._replace(topic=self.topic)
        self.set_error(ERROR)
        return await Fail.act(self, exchange, request, serve)
