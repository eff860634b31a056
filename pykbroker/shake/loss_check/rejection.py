"""Rejects the service's writes to one topic for a whole run, paces its input, and watches how it reacts."""

from dataclasses import replace
from math import inf
from typing import Any

import trio

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.rules import Serve
from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.ids import TopicPartition
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.project.service import Service, matches
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.shake.loss_check import NEEDS_ALL_INPUT, NEEDS_WRITE_FAILED
from pykbroker.shake.loss_check.declaration import evidence_of_rejection
from pykbroker.shake.loss_check.doubts import with_doubt
from pykbroker.shake.loss_check.ending import (
    IDLE,
    MAX_WAITS,
    RETRYING,
    Activity,
    may_react,
    stays_without_retrying,
    why_over,
)
from pykbroker.shake.loss_check.pace import Pace
from pykbroker.shake.loss_check.proof import Proof, deliveries_to_service, find_proof, receivers
from pykbroker.shake.mishaps.delivery import wait_while_empty
from pykbroker.shake.mishaps.writes import WriteMishap
from pykbroker.shake.observation.baseline import Baseline
from pykbroker.shake.observation.evidence import Evidence
from pykbroker.shake.observation.history import Commit
from pykbroker.shake.observation.inspection import gather_evidence
from pykbroker.shake.observation.recorder import Declaration, fetched, produced
from pykbroker.shake.runs.inference import is_output_of
from pykbroker.shake.runs.plan import used_names
from pykbroker.shake.runs.table import Fact

# No client retries it, and it does not blame the record, which a program might rightly drop. Kafka Streams would keep
# UNKNOWN_SERVER_ERROR from its production exception handler.
ERROR = ErrorCode.INVALID_REQUEST
_CHECK_SECONDS = 0.1
_FIRST_PAUSE = 1 / 3  # of `wait_seconds`
# After a run has ended, the test gets this long to close the service. Then the service gets the rest of its input,
# because it may be unable to stop without it.
_CLOSE_SECONDS = 2.0


class LossCheck(WriteMishap):
    """Begins at the topic's first write after the service has received input.

    With `pace=off`, no input is held back. Without a declaration, the run only gathers evidence for one.
    """

    KEYS = (ApiKey.PRODUCE, ApiKey.FETCH)
    OPTIONS = ("topic", "pace")
    WHY = "Any write can fail for good, for example after a long outage."
    REMEDY = "Commit input only after its output was acknowledged. If an outbox keeps it, declare outbox = true."
    MISSED = "the topic was written only before any input, after the test had waited for the commit, or not at all"

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        inferred = None if self.history.declared else self.kit.part(Declaration).inferred
        self._is_inferred = inferred is not None
        self.history.declared = inferred._replace(is_inferred=False) if inferred else self.history.declared
        self.service = self.history.declared or Service()
        self.seconds = MAX_WAITS * self.service.wait_seconds
        self._waits = self.kit.part(ShakenWaits)
        self._rejected_at, self._longest_pause = inf, 0.0
        self._is_accepting, self._reason = False, ""  # After the run, a service that retries must be able to finish.
        # If even the first record is late, a topic that is written before it cannot be output.
        pause = _FIRST_PAUSE * self.service.wait_seconds
        delay = pause if self._is_inferred else 0.0
        self._pace = Pace(pause, self.recorder.committed_offset, self._written_records, delay=delay)
        self._is_pacing = self.spec.pace is None
        self._paced_run: Evidence | None = None  # from just before the service got the rest of its input
        self._is_commit_open, self._ended_tick = False, inf

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        if exchange.key == ApiKey.FETCH:
            return self._is_pacing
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
        if exchange.key == ApiKey.FETCH:
            return await self._hand_out(exchange, request, await serve(request))
        if self.topic is None:
            self.topic, self._pace.is_stopped = self._topic_in(exchange, request), True
            self.match = self.match._replace(topic=self.topic)
            self.set_error(ERROR)
            self.kit.nursery.start_soon(self._end_run, name="loss check")
        self.reach(exchange, f'The broker rejected the writes to "{self.topic}".')
        now = MACHINE.monotonic()
        self._rejected_at, self._longest_pause = now, max(self._longest_pause, now - self._rejected_at)
        return await Fail.act(self, exchange, request, serve)

    async def _hand_out(self, exchange: LoggedExchange, request: Any, response: Any) -> Any:
        rows = [each for each in fetched(exchange, request, response) if each[2].records]
        inputs = [
            (groups, partition, offset, row, bytes(row.records))
            for partition, offset, row in rows
            if (groups := self._paced_groups(exchange, partition))
        ]
        while inputs:
            is_pacing, now = self._is_pacing and not self.is_lifted, MACHINE.monotonic()
            for groups, partition, offset, row, records in inputs:
                aborted = [(each.producer_id, each.first_offset) for each in row.aborted_transactions or ()]
                row.records = (
                    self._pace.allowed(groups, partition, offset, records, aborted, now) if is_pacing else records
                )
            if any(row.records != records for *_, row, records in inputs):
                # The rules of `why` sample responses before they are cut, and would report that records are read again.
                exchange.session.untapped |= {ApiKey.FETCH}
            if any(row.records for _, _, row in rows) or not await wait_while_empty(exchange, request):
                break
        return response

    def _written_records(self) -> int:
        return sum(count for topic, count in self.history.written.items() if is_output_of(self.service, topic))

    def _paced_groups(self, exchange: LoggedExchange, partition: TopicPartition) -> frozenset[str]:
        if matches(partition.topic, (*self.service.retries, *self.service.dead_letters)):
            return frozenset()  # Such a record is another attempt at old input.
        groups = self.recorder.groups_of(exchange, partition)
        return receivers(self.service, {} if groups else self.history.partitions_by_group, partition, groups)

    @property
    def facts_if_missed(self) -> list[str]:
        evidence = evidence_of_rejection(self.history, "", ()) if self._is_inferred else []
        return [*evidence, NEEDS_ALL_INPUT] if self._pace.has_held_back else evidence

    @property
    def may_commit_at_close(self) -> bool:
        """Whether the run has ended with an idle service, whose commit would complete the proof."""
        return self._is_commit_open

    @property
    def awaits_retry(self) -> bool:
        return self.topic is not None and self._waits.ending is None and self.recorder.has_connections

    def result(self, run: Evidence, clean: Baseline | None) -> tuple[list[str], list[str]]:
        """Returns the lines that explain the run, and its facts, which include the declared names that it has used.

        A replay has no `clean` run.
        """
        if self._is_inferred:
            regular = clean.outputs if clean else ()
            return [], evidence_of_rejection(run.history, self.topic or "", regular, self._ended_tick)
        if run.gap:
            return [run.gap], [Fact.UNCHECKED.value]
        proof, facts = self._proof(run), used_names(self.service, run.history)
        if proof.requests:
            return list(proof.requests), [Fact.LOST.value, *facts]
        topic, clean = self.topic or "", clean or Baseline({}, {}, [])
        proof = with_doubt(self._paced_run or run, self.service, topic, clean)
        if proof.lacks_commit and (last := with_doubt(run, self.service, topic, clean)).doubt and not last.diverted_to:
            proof = last  # The service has committed when the test closed it.
        # A service that stays may commit only after a number of records. One that collects records may have written
        # the dead letter for another record than the last.
        is_waiting = proof.lacks_commit and stays_without_retrying(self._reason, self._left_at() - self._rejected_at)
        if self._reason != RETRYING and self._pace.has_held_back and (is_waiting or proof.is_diverted_early):
            facts.append(NEEDS_ALL_INPUT)
        if proof.doubt:
            return [proof.doubt], [Fact.UNCHECKED.value, *facts]
        line = f"held: writes to {topic} were rejected, and {proof.obstacle}"
        if self._reason == RETRYING and not proof.diverted_to:
            line += f". A service that gives up after {self.service.wait_seconds} s needs a higher wait_seconds"
        elif is_waiting:
            line += ". If the service continues with the next record, a later commit would lose this one"
            # Shaking does not plan write-failed for a write in a transaction.
            if all(name != topic for _, name in run.history.transaction_topics):
                facts.append(NEEDS_WRITE_FAILED)
        return [line], facts

    def _proof(self, run: Evidence) -> Proof:
        return Proof() if run.gap else find_proof(run, self.service, self.topic or "")

    async def _end_run(self) -> None:
        wait = self.service.wait_seconds
        while not (self.is_lifted or self._waits.ending):
            await trio.sleep(_CHECK_SECONDS)
            if reason := why_over(activity := self._activity(), wait):
                proof = self._proof(run := await gather_evidence(self.recorder, None))
                # A service that has committed may still read the input again, or write a dead letter.
                if not (proof.requests and self.recorder.has_connections and may_react(activity, wait)):
                    self._is_accepting, self._reason = not proof.requests, reason
                    self._is_commit_open = reason == IDLE and proof.lacks_commit
                    self._ended_tick = self.history.tick
                    self._waits.end(f"the loss check has ended this run, because the service {reason}")
                    self.kit.nodes.changes.happened()
                    await self._release_input(replace(run, history=self.history.snapshot()), proof)

    async def _release_input(self, run: Evidence, proof: Proof) -> None:
        await trio.sleep(_CLOSE_SECONDS)
        self._is_pacing = False
        if self._pace.has_held_back and not (proof.requests or run.gap):
            self._paced_run = run

    def _left_at(self) -> float:
        """Returns when the service's last consumer has left, or inf."""
        attendance = self.history.attendance
        return max(
            (attendance[each].left_at or inf for each in filter(self.service.has_group, attendance)), default=inf
        )

    def _activity(self) -> Activity:
        now, commits = MACHINE.monotonic(), self.history.commits if self.spec.pace is None else ()
        # A slow service may have received a second record. If it gives up on the first, it gets as long for that one.
        began = max([self.reached_at, *(each.time for each in commits if self._is_giving_up(each))])
        idle, retrying = now - max(self._rejected_at, self.recorder.active_at), self._rejected_at - began
        return Activity(now - self.reached_at, idle, now - self._left_at(), retrying, self._longest_pause)

    def _is_giving_up(self, commit: Commit) -> bool:
        """A commit in a transaction may be aborted, and one of a retry topic is part of retrying."""
        is_input = any(not matches(partition.topic, self.service.retries) for partition in commit.offsets)
        return is_input and self.service.has_group(commit.group) and not (commit.error or commit.is_transactional)
