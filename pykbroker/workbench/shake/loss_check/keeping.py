"""Decides what a run without a proven loss shows. "Held" needs evidence too, and all else is "not proven"."""

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.project.service import Service, matches
from pykbroker.workbench.shake.loss_check.ending import MAX_WAITS
from pykbroker.workbench.shake.loss_check.proof import Input, Proof, Source, deliveries_to_service, diversions
from pykbroker.workbench.shake.loss_check.restart import Restart, restart_of
from pykbroker.workbench.shake.observation.baseline import checksum
from pykbroker.workbench.shake.observation.evidence import Evidence
from pykbroker.workbench.shake.observation.history import Delivery

_ADD = 'add this line to [service]:  after_failure = "{}"'
_PASSED = (
    "group {} committed {} after a write to {} was rejected, and did not repeat that write.",
    "Retry the write, write a dead letter, or stop. A later commit covers a skipped record too.",
    f"Only if a later record includes the failed one, as a running total does, {_ADD.format('combines')}",
)
_FEWER = (
    "the service committed all its input after the outage, but wrote {} to {}, and {:,} in the run without an outage.",
    "While it retries a write, it must keep each record that it receives, or receive none.",
    f"Only if one record includes several others, {_ADD.format('combines')}",
)
_PART_OF_BATCH = (
    "the service received {} as a batch, but wrote only {} to {} or in its place.",
    "Handle a failed write for each record, or write a dead letter for each record that remains of the batch.",
    f"Only if those records include all that need output, {_ADD.format('combines')}",
)
_NEEDS_BATCH = (
    "the service kept one record whose write to {} was rejected, but it might drop the rest of a batch. Send two "
    "records that need such a write to {}, before the test first waits"
)
_RESTARTS_AT_END = (
    "group {} has no committed offset of {} and began at its end, so a restart would skip the failed record.",
    "Set auto.offset.reset=earliest in the service, or let it commit its position when it gets a partition.",
)
_UNKNOWN_RESTART = (
    "group {} has no committed offset of {}, which was empty when it began, so a restart may begin at the end and skip "
    "the failed record. Send one record before the service starts"
)
_NEVER_COMMITS = (
    "group {} committed no offset of {}, even when no write was rejected. If the service does commit it, let the test "
    "wait for that with wait_until_consumed(). Otherwise read it with a group id that is not in `groups`"
)
_NEEDS_NEXT = (
    "the service did not commit after a write to {} was rejected, but a later commit would lose that input. Send one "
    "more record or batch to the same partition of {}, before the test waits"
)
_NOT_CONTINUED = "this run had no loss, but it rejected every write to {}. Only the whole check shows what follows"
_WAITS = (
    "the service did not stop, commit, or repeat each rejected write to {} within {} s after the outage.",
    "To see what it does later, raise wait_seconds in [service], and the timeout of the test.",
    f"Only if it never commits past a failed record, {_ADD.format('waits')}",
)
_RETRYING = (
    "the service was still retrying its write to {} when the outage ended, so it might later give up and commit.",
    "Raise wait_seconds in [service] from {} to more than all its retries take, and raise the timeout of the test.",
    f"A declaration would hide that loss. Only if the service never gives up, {_ADD.format('waits')}",
)
_NEEDS_WAIT = (
    "the test may have ended or stopped the service while it could still retry its write to {}. Run the service in the "
    "background, send all input, and then stay in one of the kit's waits, such as wait_until_consumed(), with a "
    "timeout of {} s"
)


class Kind(StrEnum):
    """All but HELD mean "not proven"."""

    HELD = "held"
    SUSPECT = "suspect"  # fails the test
    WEAK_TEST = "weak-test"  # fails the check, unless another test holds for the topic
    HAS_NEXT = "has-next"  # A run whose outage ends can decide.


class Ending(NamedTuple):
    is_retrying: bool
    has_stopped: bool  # The service has left by itself.
    has_healed: bool  # The outage has ended, and all input has followed.
    may_be_closed: bool = False  # The service has left while its test was in none of the kit's waits.


class Keeping(NamedTuple):
    """`lines` explain the result. `needs` is the value of `after_failure` with which the run would hold."""

    kind: Kind
    lines: list[str]
    needs: str = ""
    is_retrying: bool = False


def keeping_of(
    run: Evidence, service: Service, topic: str, proof: Proof, ending: Ending, never_committed: Sequence[Source]
) -> Keeping:
    """Applies the first rule that matches. `proof` is the incomplete one of the same run."""

    def held(reason: str) -> Keeping:
        return Keeping(Kind.HELD, [f"held: writes to {topic} were rejected, and {reason}"])

    def retrying() -> Keeping:
        """No outage is long enough to show that a service never gives up, so that needs a declaration."""
        if service.after_failure != "unknown":
            return held(f'the service kept retrying, and declares after_failure = "{service.after_failure}"')
        lines = [_RETRYING[0].format(topic), _RETRYING[1].format(service.wait_seconds), _RETRYING[2]]
        return Keeping(Kind.SUSPECT, lines, "waits", is_retrying=True)

    hand = _Hand(run, service, topic)
    if proof.diverted_to and not proof.lacks_commit and hand.diverted >= len(hand.records):
        if ending.is_retrying and matches(proof.diverted_to, service.retries):
            return retrying()
        return held(f"the service wrote to {proof.diverted_to} instead")
    if ending.is_retrying and ending.has_healed and hand.has_written_fewer and service.after_failure != "combines":
        written, clean = words.count(len(run.checksums(topic)), "record"), len(run.clean_topics[topic])
        return Keeping(Kind.SUSPECT, [_FEWER[0].format(written, topic, clean), *_FEWER[1:]], "combines")
    if ending.is_retrying and (hand.is_read_again or (hand.is_delivered if ending.has_healed else hand.is_repeated)):
        return retrying()
    if ending.has_healed and hand.is_written:  # The retry has followed a long pause.
        return retrying()
    if hand.committed:
        is_included = bool(hand.diverted or run.checksums(topic))
        if is_included and service.after_failure == "combines":
            return held("the service has declared that a later record includes them")
        group, partition, offset = hand.committed[0]
        headline = _PASSED[0].format(words.name(group), run.records_at(partition, [offset]), topic)
        if is_included:
            return Keeping(Kind.SUSPECT, [headline, *_PASSED[1:]], "combines")
        return Keeping(Kind.SUSPECT, [headline, _PASSED[1]])
    if never_committed:
        return Keeping(Kind.WEAK_TEST, [_NEVER_COMMITS.format(*map(words.name, never_committed[0]))])
    if not (ending.has_healed and hand.records):
        if hand.has_next:
            return not_continued(topic)
        return Keeping(Kind.WEAK_TEST, [_NEEDS_NEXT.format(topic, words.names(hand.topics) or "its input")])
    if not (ending.has_stopped or service.after_failure == "waits"):
        if ending.may_be_closed:
            return needs_wait(service, topic)
        return Keeping(Kind.SUSPECT, [_WAITS[0].format(topic, service.wait_seconds), *_WAITS[1:]], "waits")
    if doubt := _doubt_about_restart(run, hand.inputs):
        return doubt
    if ending.has_stopped:
        return held("the service stopped without a commit, although it had more input")
    return held("the service did not commit, as it has declared")


def not_continued(topic: str) -> Keeping:
    return Keeping(Kind.HAS_NEXT, [_NOT_CONTINUED.format(topic)])


def needs_wait(service: Service, topic: str) -> Keeping:
    return Keeping(Kind.WEAK_TEST, [_NEEDS_WAIT.format(topic, 2 * MAX_WAITS * service.wait_seconds)])


def _doubt_about_restart(run: Evidence, inputs: Sequence[Input]) -> Keeping | None:
    """Returns None if a restarted service would read its uncommitted input again."""
    names = {restart_of(run, *each): (words.name(each[0]), words.name(each[1].topic)) for each in inputs}
    if Restart.AT_END in names:
        return Keeping(Kind.SUSPECT, [_RESTARTS_AT_END[0].format(*names[Restart.AT_END]), _RESTARTS_AT_END[1]])
    if Restart.UNKNOWN in names:
        return Keeping(Kind.WEAK_TEST, [_UNKNOWN_RESTART.format(*names[Restart.UNKNOWN])])
    return None


def keeping_of_batch(run: Evidence, service: Service, topic: str, ending: Ending) -> Keeping:
    """Judges a service that diverts a single record, by a run that hands out its input together.

    Each received record must be written, diverted or left for a restart. A filter may drop as many as in the clean
    run. "Held" needs two kept records that were in hand together, because one shows nothing about the rest of a batch.
    """
    hand = _Hand(run, service, topic)
    received = _received(run, deliveries_to_service(run.history))
    records = {(p, n) for _, p, n in received if p.topic in hand.topics}
    uncommitted = {(p, n) for g, p, n in received if n >= run.offsets.get(g, {}).get(p, 0)}
    # A retry record that the service has finished keeps nothing any more. Its own result counts instead.
    finished = {(p, n) for _, p, n in received if p.topic != topic} - records - uncommitted
    retried = sum(matches(partition.topic, service.retries) for partition, _ in finished)
    clean_inputs = sum(len(run.clean_topics.get(source, ())) for source in hand.topics) or len(records)
    filtered = max(0, clean_inputs - len(run.clean_topics.get(topic, range(clean_inputs))))
    needed = len(records) - filtered
    diverted = sum(each.record_count for each in diversions(run.history, service) if each.partition.topic != topic)
    # The clean run's dead letters keep no rejected record. All count, because it is unknown which input each is for.
    usual = min(sum(len(run.clean_topics.get(name, ())) for name in run.dead_letters if name != topic), filtered)
    kept = written = len(run.checksums(topic)) + diverted - usual - retried
    if written < needed and service.after_failure != "combines":
        kept += len(records & uncommitted)
        counts = words.count(len(records), "record"), words.count(max(written, 0), "record")
        lines = [_PART_OF_BATCH[0].format(*counts, topic), _PART_OF_BATCH[1]]
        if kept < needed:
            return Keeping(Kind.SUSPECT, [*lines, _PART_OF_BATCH[2]], "combines")
        if not (ending.has_stopped or service.after_failure == "waits"):
            if ending.may_be_closed:
                return needs_wait(service, topic)
            return Keeping(Kind.SUSPECT, [*lines, *_WAITS[1:]], "waits")
        if doubt := _doubt_about_restart(run, hand.inputs):
            return doubt
    later = len(records) - hand.received_count  # Each of these may account for one kept record.
    if min(len(hand.records), kept - later) < 2:
        advice = _NEEDS_BATCH.format(topic, words.names(hand.topics) or "its input")
        return Keeping(Kind.WEAK_TEST, [advice + ", in a test without dead letters of its own" * (usual > 0)])
    return Keeping(Kind.HELD, [f"held: writes to {topic} were rejected, and the service kept its whole batch"])


def _received(run: Evidence, deliveries: Sequence[Delivery]) -> set[tuple[str, TopicPartition, int]]:
    """Returns the group, the partition and the offset of each delivered record."""
    places = ((g, each.partition, n) for each in deliveries for g in each.groups for n in range(each.start, each.end))
    return {(g, p, n) for g, p, n in places if n in run.readable[p]}


class _Hand:
    """The input in hand: it was delivered and unfinished at the first rejection, so it may have caused that write."""

    def __init__(self, run: Evidence, service: Service, topic: str) -> None:
        history, self._run, self._topic = run.history, run, topic
        self._rejected = [sent for sent in run.sent if sent.write.error and sent.write.partition.topic == topic]
        first = self._rejected[0].write.tick if self._rejected else 0
        before = [each for each in deliveries_to_service(history) if each.tick < first]
        # The service has finished the records that it committed before its last delivery.
        moves = [each for each in history.moves if before and each.tick < before[-1].tick]
        finished = {(each.group, partition): offset for each in moves for partition, offset in each.offsets.items()}
        received = _received(run, before)
        held = sorted((g, p, n) for g, p, n in received if n >= finished.get((g, p), 0))
        self.records: set[tuple[TopicPartition, int]] = {(p, n) for _, p, n in held}
        self.committed = [(g, p, n) for g, p, n in held if n < run.offsets.get(g, {}).get(p, 0)]
        self.inputs = sorted({(g, p) for g, p, _ in held})
        self._groups = {g for g, _, _ in held}
        self.topics = {partition.topic for partition, _ in self.records}
        self.received_count = len({(p, n) for _, p, n in received if p.topic in self.topics})
        ends = {each.partition: each.end for each in before}
        inputs = {p: offsets for p, offsets in run.readable.items() if p.topic in self.topics}
        self.has_next = any(max(offsets, default=-1) >= ends.get(p, 0) for p, offsets in inputs.items())
        since = max((each.tick for each in moves if service.has_group(each.group)), default=0)
        writes = (each for each in diversions(history, service) if each.partition.topic != topic and each.tick > since)
        self.diverted = sum(write.record_count for write in writes)
        later = (each for each in deliveries_to_service(history) if each.tick > first)
        self.is_read_again = any((each.partition, each.start) in self.records for each in later)

    @property
    def is_repeated(self) -> bool:
        """Whether the later writes are retries, and not the service's way through the other records that it has."""
        contents = [sent.content for sent in self._rejected]
        since_newest = contents[contents.index(list(dict.fromkeys(contents))[-1]) + 1 :] if contents else []
        return len(self.records) == 1 or self.is_read_again or any(each == contents[0] for each in since_newest)

    @property
    def has_written_fewer(self) -> bool:
        """Whether the service has committed as much input as in the clean run, with less output."""
        run, topic = self._run, self._topic
        # A group that uses assign() has no known partitions until its first commit.
        has_committed = all(group in run.partitions_by_group and run.has_committed_all(group) for group in self._groups)
        is_done = run.input_count >= run.clean_input_count and has_committed
        is_fewer = len(run.checksums(topic)) + self.diverted < len(run.clean_topics.get(topic, ()))
        return bool(self._groups) and is_done and is_fewer

    @property
    def is_delivered(self) -> bool:
        """Whether the retries have succeeded. Retries that differ, for example by a timestamp, can only be counted."""
        run, topic = self._run, self._topic
        if self.is_written:
            return True
        if clean := run.clean_topics.get(topic):
            return len(run.checksums(topic)) >= len(clean) and not run.missing(topic)
        # A replay has no clean run to compare with.
        return bool(run.checksums(topic)) and len({sent.content for sent in self._rejected}) == len(self._rejected)

    @property
    def is_written(self) -> bool:
        """Whether each rejected record is stored as often as in the clean run, or each input has its one output."""
        run, topic = self._run, self._topic
        if run.is_one_to_one(topic) and len(run.checksums(topic)) >= run.input_count:
            return True  # A repeated record may have a new time or id.
        missing = Counter(run.clean_topics.get(topic, ())) - Counter(run.checksums(topic))
        stored = run.stored[topic].written if topic in run.stored else ()
        complete = {(each.key, each.value) for each in stored if checksum(each) not in missing}
        return bool(self._rejected) and all(sent.content in complete for sent in self._rejected)
