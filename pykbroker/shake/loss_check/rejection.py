"""Rejects the service's writes to one topic for a whole run, and ends the run when the service has reacted."""

from math import inf
from typing import Any

import trio

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.rules import Serve
from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.project.service import Service
from pykbroker.shake.loss_check.proof import find_proof, input_deliveries
from pykbroker.shake.mishaps.write_failed import ERROR, WriteFailed
from pykbroker.shake.mishaps.writes import WriteMishap
from pykbroker.shake.observation.evidence import Evidence
from pykbroker.shake.observation.inspection import gather_evidence
from pykbroker.shake.observation.recorder import produced
from pykbroker.text import words

STOPPED_SECONDS = 1.0  # the time for an application to replace a consumer that it has closed
MAX_WAITS = 5  # A run ends at the latest after this many times `wait_seconds`.
_BACKOFF_FACTOR = 2.5  # The next pause between two attempts may be twice the last one, plus jitter.
_CHECK_SECONDS = 0.1


class LossCheck(WriteMishap):
    """Begins at the topic's first write after the service has received input."""

    OPTIONS = ("topic",)
    WHY = WriteFailed.WHY
    REMEDY = "Commit input only after its output was written. If an outbox keeps the output, declare outbox = true."
    MISSED = "the topic was not written after a group of [service] had received input"

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.service = self.history.declared or Service()
        self.seconds = MAX_WAITS * self.service.wait_seconds
        self._waits = self.kit.part(ShakenWaits)
        self._rejected_at, self._longest_pause = inf, 0.0
        self._is_retrying = False  # whether the run has ended while the service was still writing

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self._topic_in(exchange, request) is not None

    def _topic_in(self, exchange: LoggedExchange, request: Any) -> str | None:
        names = [partition.topic for partition, _ in produced(exchange, request)]
        if self.topic is not None:
            return self.topic if self.topic in names else None
        topic = next((name for name in names if self.is_addressed("topic", name)), None)
        return topic if topic and input_deliveries(self.history) else None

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

    def result(self, run: Evidence) -> tuple[bool, list[str]]:
        """Returns whether input was lost, and the lines that say why."""
        if run.gap:
            return False, [run.gap]
        requests, obstacle = find_proof(run, self.service, self.topic or "")
        retrying = f". It was still retrying after wait_seconds = {self.service.wait_seconds}" * self._is_retrying
        return bool(requests), list(requests) or [f"the writes to {self.topic} were rejected, and {obstacle}{retrying}"]

    async def _end_run(self) -> None:
        """Times only decide how long the service is watched. They are no part of the proof."""
        while not self.is_lifted:
            if ending := await self._ending():
                self._waits.end(f"the loss check has ended this run, because {ending}")
                self.kit.nodes.changes.happened()
                return
            await trio.sleep(_CHECK_SECONDS)

    async def _ending(self) -> str | None:
        wait, now = self.service.wait_seconds, MACHINE.monotonic()
        idle = now - max(self._rejected_at, self.recorder.active_at)
        members = [each for group, each in self.history.attendance.items() if self.service.has_group(group)]
        left_at = max((each.left_at or inf for each in members), default=inf)
        is_overdue = now > self.reached_at + self.seconds
        if min(idle, now - left_at) >= STOPPED_SECONDS:
            ending = "the service has stopped"
        elif idle >= wait:
            ending = f"the service has been idle for {words.duration(wait)}"
        elif self._rejected_at > self.reached_at + wait or is_overdue:
            ending = "the service keeps retrying"
        else:
            return None
        # A service that has committed may still read the input again, or write a dead letter after its last retry.
        may_react = idle < max(wait, _BACKOFF_FACTOR * self._longest_pause) and self.recorder.has_connections
        if may_react and not is_overdue and self.result(await gather_evidence(self.recorder, None))[0]:
            return None
        self._is_retrying = idle < wait and left_at == inf
        return ending
