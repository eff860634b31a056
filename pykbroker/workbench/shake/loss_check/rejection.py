"""Connects an Outage to the broker: rejects the writes to one topic, paces the input, and reports the run."""

from dataclasses import replace
from math import inf
from typing import Any

import trio

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.shaken_waits import ShakenWaits
from pykbroker.workbench.project.service import Service, matches
from pykbroker.workbench.shake.loss_check import (
    HELD_TOPIC,
    NEEDS_ALL_INPUT,
    NEEDS_BATCH,
    NEXT_RUN,
    SLOWER_RUN,
    UNPROVEN_TOPIC,
)
from pykbroker.workbench.shake.loss_check.declaration import AFTER_FAILURE, evidence_of_rejection, has_alternative
from pykbroker.workbench.shake.loss_check.ending import IDLE, MAX_WAITS, RETRYING, longer_pause
from pykbroker.workbench.shake.loss_check.keeping import (
    Ending,
    Keeping,
    Kind,
    keeping_of,
    keeping_of_batch,
    needs_wait,
    not_continued,
)
from pykbroker.workbench.shake.loss_check.outage import FIRST_PAUSE, Effect, Outage, Seen
from pykbroker.workbench.shake.loss_check.pace import Pace
from pykbroker.workbench.shake.loss_check.proof import Proof, deliveries_to_service, find_proof, receivers
from pykbroker.workbench.shake.mishaps.delivery import wait_while_empty
from pykbroker.workbench.shake.mishaps.spec import Spec
from pykbroker.workbench.shake.mishaps.writes import WriteMishap
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.evidence import Content, Evidence
from pykbroker.workbench.shake.observation.history import Commit, Write
from pykbroker.workbench.shake.observation.inspection import gather_evidence
from pykbroker.workbench.shake.observation.recorder import Declaration, batch_ends, fetched, produced
from pykbroker.workbench.shake.runs.inference import globs_for, is_output_of
from pykbroker.workbench.shake.runs.plan import used_names
from pykbroker.workbench.shake.runs.table import Fact

# No client retries it, and it does not blame the record, which a program might rightly drop. Kafka Streams would keep
# UNKNOWN_SERVER_ERROR from its production exception handler.
ERROR = ErrorCode.INVALID_REQUEST
_CHECK_SECONDS = 0.1
_BATCH_MISSED = "the test or the service did not wait while the broker gathered a batch. Let both wait 2 s for input"


class LossCheck(WriteMishap):
    """Begins at the topic's first write after the service has received input.

    With `pace=off`, no input is held back. With `pace=batch`, the first records are handed out together. With `nth`,
    the outage ends when that many records were rejected and the service has given up on them, or keeps retrying. It
    first gets the rest of the input. `seconds` is the pause before the last record. Without a declaration, the run only
    gathers evidence for one.
    """

    KEYS = (ApiKey.PRODUCE, ApiKey.FETCH)
    OPTIONS = ("topic", "nth", "seconds", "pace")
    WHY = "Any write can fail for good, for example after a long outage."
    REMEDY = "Commit input only after its output was acknowledged. If an outbox keeps it, declare outbox = true."
    MISSED = "the topic was written only before any input, after the test had waited for the commit, or not at all"

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        inferred = None if self.history.declared else self.kit.part(Declaration).inferred
        self._is_inferred = inferred is not None
        self.history.declared = inferred._replace(is_inferred=False) if inferred else self.history.declared
        self.service = self.history.declared or Service()
        self.seconds = MAX_WAITS * self.service.wait_seconds + (self.spec.seconds or 0)
        self._waits = self.kit.part(ShakenWaits)
        self._outage = Outage(self.spec, self.service, is_inferred=self._is_inferred)
        # If even the first record is late, a topic that is written before it cannot be output.
        pause = FIRST_PAUSE * self.service.wait_seconds
        delay = pause if self._is_inferred else 0.0
        self._pace = Pace(
            pause, self.recorder.committed_offset, self._written_records, delay=delay, last_pause=self.spec.seconds
        )
        self._run_at_end: Evidence | None = None  # of a run whose outage has lasted until then
        self._is_commit_open, self._ended_tick = False, inf
        self._known_deliveries = 0
        self._gone_at_end: float | None = None  # A service that leaves after the end of the run was closed by its test.

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        if exchange.key == ApiKey.FETCH:
            return self._outage.holds_input(MACHINE.monotonic())
        return self._outage.is_rejecting and self._topic_in(exchange, request) is not None

    def _contents(self, exchange: LoggedExchange, request: Any) -> list[Content]:
        batches = [data for partition, data in produced(exchange, request) if partition.topic == self.topic]
        try:
            return [(record.key, record.value) for data in batches if data for record in iterate_records(data)]
        except KafkaError:  # An invalid batch has no records to follow.
            return []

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
            self.kit.nursery.start_soon(self._watch, name="loss check")
        self._report_deliveries()
        if not self._outage.on_write(MACHINE.monotonic(), self._contents(exchange, request)):
            return await serve(request)
        self.reach(exchange, f'The broker rejected the writes to "{self.topic}".')
        return await Fail.act(self, exchange, request, serve)

    async def _hand_out(self, exchange: LoggedExchange, request: Any, response: Any) -> Any:
        rows = [each for each in fetched(exchange, request, response) if each[2].records]
        inputs = [
            (groups, partition, offset, row, bytes(row.records))
            for partition, offset, row in rows
            if (groups := self._paced_groups(exchange, partition))
        ]
        if inputs and self.spec.pace == "batch":
            self._outage.on_input(MACHINE.monotonic())
        while inputs:
            now = MACHINE.monotonic()
            is_pacing = self._outage.holds_input(now) and not self.is_lifted
            for groups, partition, offset, row, records in inputs:
                aborted = [(each.producer_id, each.first_offset) for each in row.aborted_transactions or ()]
                if self.spec.pace == "batch":  # Only a later response has the records that arrive meanwhile.
                    row.records = b""
                elif is_pacing:
                    row.records = self._pace.allowed(groups, partition, offset, records, aborted, now)
                else:
                    row.records = records
            if any(row.records != records for *_, row, records in inputs):
                # The rules of `why` sample responses before they are cut, and would report that records are read again.
                exchange.session.untapped |= {ApiKey.FETCH}
            if not is_pacing or any(row.records for _, _, row in rows) or not await wait_while_empty(exchange, request):
                break
        reads = exchange.session.history.reads if exchange.session.history else {}
        for _, partition, offset, row, records in inputs:
            if row.records != records and (read := reads.get(partition)):
                read.shorten(max((end for _, end in batch_ends(row.records)), default=offset))
        return response

    def _written_records(self) -> int:
        return sum(count for topic, count in self.history.written.items() if is_output_of(self.service, topic))

    def _paced_groups(self, exchange: LoggedExchange, partition: TopicPartition) -> frozenset[str]:
        if matches(partition.topic, (*self.service.retries, *self.service.dead_letters)):
            return frozenset()  # Such a record is another attempt at old input.
        return self._receivers(partition, self.recorder.groups_of(exchange, partition))

    def _receivers(self, partition: TopicPartition, groups: frozenset[str]) -> frozenset[str]:
        return receivers(self.service, {} if groups else self.history.partitions_by_group, partition, groups)

    @property
    def missed(self) -> str:
        return _BATCH_MISSED if self.spec.pace == "batch" else self.MISSED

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
            return [], self._evidence_for_declaration(run, clean)
        if run.gap:
            return [run.gap], [Fact.UNCHECKED.value]
        proof, facts = self._proof(run), used_names(self.service, run.history)
        [glob] = globs_for([self.topic or ""])
        if self.spec.pace == "batch":  # The writes for several records interleave, so their order proves no loss.
            keeping = keeping_of_batch(run, self.service, self.topic or "", self._ending())
            outcome = HELD_TOPIC if keeping.kind is Kind.HELD else UNPROVEN_TOPIC
            return keeping.lines, [keeping.kind.value, outcome + glob, *facts]
        if proof.requests:
            return list(proof.requests), [Fact.LOST.value, *facts]
        keeping = self._keeping(run, clean)
        is_held = keeping.kind is Kind.HELD
        if slower := self._slower_run(keeping, clean):
            facts.append(f"{SLOWER_RUN}{slower.text}")
            if clean is None and keeping.kind is Kind.WEAK_TEST:
                # The last record may only have come too early, and no slower run follows a replay.
                keeping = not_continued(self.topic or "")
        at_end = self._proof(self._run_at_end or run)
        needs_batch = is_held and at_end.diverted_to and self.service.after_failure != "combines"
        facts += [*self._facts_of(keeping), (HELD_TOPIC if is_held and not needs_batch else UNPROVEN_TOPIC) + glob]
        # A service may commit only after a number of records. One that collects records may have written the dead
        # letter for another record than the last.
        may_wait = not (is_held or keeping.is_retrying) or at_end.is_diverted_early
        if may_wait and self._outage.reason != RETRYING and self._pace.has_held_back:
            facts.append(NEEDS_ALL_INPUT)
        if needs_batch:
            facts.append(NEEDS_BATCH)
        if self.spec.nth and keeping.kind is Kind.HAS_NEXT:
            return needs_wait(self.service, self.topic or "").lines, facts
        return keeping.lines, facts

    def _slower_run(self, keeping: Keeping, clean: Baseline | None) -> Spec | None:
        """Returns a run to judge instead, if the order of the requests shows that input may have come too early."""
        spec, is_silent = self.spec, keeping.needs == "waits" and not keeping.is_retrying
        is_weak = keeping.kind is Kind.WEAK_TEST and not (spec.seconds or (clean and clean.uncommitted))
        depends_on_next = (is_silent or keeping.kind is Kind.HELD) if spec.nth else is_weak
        if depends_on_next and self._pace.busy_since < inf:  # The last record has preceded the first write.
            return spec._replace(
                seconds=longer_pause(self.reached_at - self._pace.busy_since, self.service.wait_seconds)
            )
        if is_silent and self._has_continued and self._outage.has_enough_rejections and spec.pace is None:
            # Kafka Streams stops at the next record only if its producer has seen the error by then. With a count
            # that is not reached, that record waits until the service is idle.
            return spec._replace(nth=self._outage.rejected.total() + 1)
        return None

    def _evidence_for_declaration(self, run: Evidence, clean: Baseline | None) -> list[str]:
        regular, topic = clean.outputs if clean else (), self.topic or ""
        # After an outage that has ended, the writes for the other input are no reaction to it.
        evidence = [] if self.spec.nth else evidence_of_rejection(run.history, topic, regular, self._ended_tick)
        if run.gap or has_alternative(evidence) or self._proof(run).requests:
            return evidence
        return [*evidence, *self._facts_of(self._keeping(run, clean))]

    def _keeping(self, run: Evidence, clean: Baseline | None) -> Keeping:
        run, uncommitted = self._run_at_end or run, clean.uncommitted if clean else ()
        return keeping_of(run, self.service, self.topic or "", self._proof(run), self._ending(), uncommitted)

    def _facts_of(self, keeping: Keeping) -> list[str]:
        facts = [keeping.kind.value, *([f"{AFTER_FAILURE}={keeping.needs}"] if keeping.needs else [])]
        if keeping.kind is Kind.HAS_NEXT:
            nth = max(self._outage.rejected.total(), 1)
            facts.append(f"{NEXT_RUN}nth={nth}" + (f" seconds={self.spec.seconds:g}" if self.spec.seconds else ""))
            # A job may have ended only because its one poll was short.
            if self._ending().has_stopped and not self.history.commits:
                facts.append(f"{NEXT_RUN}nth={nth} pace=off")
        return facts

    def _ending(self) -> Ending:
        outage, left_at = self._outage, self._gone_at_end or self._gone_at()
        is_waited_for = self._waits.was_waiting(left_at)  # A test that is in a wait closes nothing.
        # If the service has continued after a whole wait, the rejection was not its reason to leave.
        has_stopped = is_waited_for and not (self.spec.nth and not outage.has_enough_rejections and self._has_continued)
        has_healed = outage.has_healed or (self.spec.nth is not None and has_stopped)
        return Ending(outage.has_kept_retrying, has_stopped, has_healed, left_at < inf and not is_waited_for)

    def _proof(self, run: Evidence) -> Proof:
        return Proof() if run.gap else find_proof(run, self.service, self.topic or "")

    async def _watch(self) -> None:
        while not (self.is_lifted or self._waits.ending):
            await trio.sleep(_CHECK_SECONDS)
            self._report_deliveries()
            if self._outage.on_tick(seen := self._seen()) is Effect.FIND_PROOF:
                proof = self._proof(run := await gather_evidence(self.recorder, None))
                if self._outage.on_proof(seen, proof) is Effect.END_RUN:
                    self._end_run(run, proof)

    def _end_run(self, run: Evidence, proof: Proof) -> None:
        self._is_commit_open = self._outage.reason == IDLE and proof.lacks_commit
        self._ended_tick, self._gone_at_end = self.history.tick, self._gone_at()
        self._waits.end(f"the loss check has ended this run, because the service {self._outage.reason}")
        self.kit.nodes.changes.happened()
        if not (run.gap or self._outage.may_heal):
            self._run_at_end = replace(run, history=self.history.snapshot())

    def _report_deliveries(self) -> None:
        """Passes on the deliveries since the last call, so that the outage gets its events in order."""
        new, self._known_deliveries = self.history.deliveries[self._known_deliveries :], len(self.history.deliveries)
        if any(self._receivers(each.partition, each.groups) for each in new):
            self._outage.on_delivery(MACHINE.monotonic())

    @property
    def _has_continued(self) -> bool:
        """Whether a write or a commit has been accepted since the first rejection."""
        events: list[Write | Commit] = [*self.history.writes, *self.history.commits]
        return any(each.tick > self.reached_tick and not each.error for each in events)

    def _left_at(self) -> float:
        """Returns when the service's last consumer has left, or inf."""
        attendance = self.history.attendance
        return max(
            (attendance[each].left_at or inf for each in filter(self.service.has_group, attendance)), default=inf
        )

    def _gone_at(self) -> float:
        """Returns the same as _left_at(), but also for a consumer that uses assign()."""
        closed = (self.recorder.closed_at.get(each.connection, inf) for each in deliveries_to_service(self.history))
        return min(self._left_at(), max(closed, default=inf))

    def _seen(self) -> Seen:
        return Seen(
            now=MACHINE.monotonic(),
            active_at=self.recorder.active_at,
            gave_up_at=max((each.time for each in self.history.commits if self._is_giving_up(each)), default=-inf),
            left_at=self._left_at(),
            gone_at=self._gone_at(),
            has_continued=self._has_continued,
            has_connections=self.recorder.has_connections,
        )

    def _is_giving_up(self, commit: Commit) -> bool:
        """A commit in a transaction may be aborted, and one of a retry topic is part of retrying."""
        is_input = any(not matches(partition.topic, self.service.retries) for partition in commit.offsets)
        return is_input and self.service.has_group(commit.group) and not (commit.error or commit.is_transactional)
