"""Rejects the service's writes to one topic for a whole run, and watches how it reacts."""

from math import inf
from typing import Any

import trio

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.rules import Serve
from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.project.service import Service
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.shake.loss_check.ending import MAX_WAITS, RETRYING, Activity, may_react, why_over
from pykbroker.shake.loss_check.proof import deliveries_to_service, find_proof
from pykbroker.shake.mishaps.writes import WriteMishap
from pykbroker.shake.observation.evidence import Evidence
from pykbroker.shake.observation.inspection import gather_evidence
from pykbroker.shake.observation.recorder import produced
from pykbroker.shake.plan import used_names
from pykbroker.shake.table import Fact

# No client retries it, and it does not blame the record, which a program might rightly drop. Kafka Streams would keep
# UNKNOWN_SERVER_ERROR from its production exception handler.
ERROR = ErrorCode.INVALID_REQUEST
_CHECK_SECONDS = 0.1


class LossCheck(WriteMishap):
    """Begins at the topic's first write after the service has received input."""

    OPTIONS = ("topic",)
    WHY = "Any write can fail for good, for example after a long outage."
    REMEDY = "Commit input only after its output was acknowledged. If an outbox keeps it, declare outbox = true."
    MISSED = "the topic was written only before any input, after the test had waited for the commit, or not at all"

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.service = self.history.declared or Service()
        self.seconds = MAX_WAITS * self.service.wait_seconds
        self._waits = self.kit.part(ShakenWaits)
        self._rejected_at, self._longest_pause = inf, 0.0
        self._is_accepting, self._reason = False, ""  # After the run, a service that retries must be able to finish.

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return not self._is_accepting and self._topic_in(exchange, request) is not None

    def _topic_in(self, exchange: LoggedExchange, request: Any) -> str | None:
        names = [partition.topic for partition, _ in produced(exchange, request)]
        if self.topic is not None:
            return self.topic if self.topic in names else None
        history, topic = self.history, next((name for name in names if self.is_addressed("topic", name)), None)
        if not (topic and (deliveries := deliveries_to_service(history))):
            return None
        # A test that has waited for the commit may be writing the topic itself.
        return None if any(deliveries[-1].tick < move.tick <= history.waited_tick for move in history.moves) else topic

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if self.topic is None:
            self.topic = self._topic_in(exchange, request)
            self.match = self.match._replace(topic=self.topic)
            self.set_error(ERROR)
            self.kit.nursery.start_soon(self._end_run, name="loss check")
        self.reach(exchange, f'The broker rejected the writes to "{self.topic}".')
        now = MACHINE.monotonic()
        self._rejected_at, self._longest_pause = now, max(self._longest_pause, now - self._rejected_at)
        return await Fail.act(self, exchange, request, serve)

    @property
    def awaits_retry(self) -> bool:
        return self.topic is not None and self._waits.ending is None and self.recorder.has_connections

    def result(self, run: Evidence) -> tuple[list[str], list[str]]:
        """Returns the lines that explain the run, and its facts, which include the declared names that it has used."""
        if run.gap:
            return [run.gap], [Fact.UNCHECKED.value]
        requests, obstacle = find_proof(run, self.service, self.topic or "")
        names = used_names(self.service, run.history)
        if requests:
            return list(requests), [Fact.LOST.value, *names]
        if self._reason == RETRYING:
            obstacle += f". A service that gives up after {self.service.wait_seconds} s needs a higher wait_seconds"
        return [f"held: writes to {self.topic} were rejected, and {obstacle}"], names

    async def _end_run(self) -> None:
        wait = self.service.wait_seconds
        while not (self.is_lifted or self._waits.ending):
            await trio.sleep(_CHECK_SECONDS)
            if reason := why_over(activity := self._activity(), wait):
                _, facts = self.result(await gather_evidence(self.recorder, None))
                is_lost = Fact.LOST in facts
                # A service that has committed may still read the input again, or write a dead letter.
                if not (is_lost and self.recorder.has_connections and may_react(activity, wait)):
                    self._is_accepting, self._reason = not is_lost, reason
                    self._waits.end(f"the loss check has ended this run, because the service {reason}")
                    self.kit.nodes.changes.happened()

    def _activity(self) -> Activity:
        now, attendance = MACHINE.monotonic(), self.history.attendance
        departures = [attendance[group].left_at or inf for group in filter(self.service.has_group, attendance)]
        idle, retrying = now - max(self._rejected_at, self.recorder.active_at), self._rejected_at - self.reached_at
        return Activity(now - self.reached_at, idle, now - max(departures, default=inf), retrying, self._longest_pause)
