"""The checks under a mishap that need no assertion. Each reports only what the service could have avoided."""

from collections.abc import Collection, Iterable, Iterator
from itertools import takewhile
from math import inf
from typing import NamedTuple

from pykbroker.text import words
from pykbroker.workbench.shake.observation.evidence import Evidence, Sent, partition_of
from pykbroker.workbench.shake.observation.findings import (
    about_copies,
    about_refused,
    sentences,
    uncommitted_delivered,
    were,
)
from pykbroker.workbench.shake.observation.history import places_in

WRITTEN_TWICE, NEVER_WRITTEN, COMMITTED_UNWRITTEN = "written-twice", "never-written", "committed-unwritten"
LEFT_GROUP, SKIPPED_INPUT, UNREPORTED_LOSS = "left-group", "skipped-input", "unreported-loss"
AWAY, PARTITION_UNCOMMITTED, NOT_CHECKED = "away", "partition-uncommitted", "not-checked"
RETURN_SECONDS = 20.0  # the time that a consumer gets to return after a mishap. kafka-go's Reader needs 15 s.
ABSENT_SECONDS = 3.0  # A consumer that is away for this much longer than in the clean run was not closed by the test.
AFTER_RETRY = "Enable idempotence in the producer and leave retries to it, or let the consumers accept duplicates."
AFTER_REDELIVERY = (
    "At-least-once delivery repeats input. Commit the offsets in a transaction with the output, or skip input that was "
    'processed already. If duplicates do no harm, declare duplicates = "allowed" in [service].'
)
AFTER_ABORT = "Set isolation.level=read_committed in the consumer."
AFTER_LEAVING = (
    "Keep polling after a failed commit, a lost partition or a record that cannot be processed. If the program exits "
    "on purpose, make sure that it is restarted."
)


class Damage(NamedTuple):
    """`kind` is a stable name, such as "written-twice". `text` says what happened, and `advice` what to do."""

    kind: str
    text: str
    advice: str


def damage_of(kind: str, texts: Iterable[str], advice: str) -> list[Damage]:
    """Returns one Damage for all `texts`, or none if there is no text."""
    text = " ".join(sentences(iter(texts)))
    return [Damage(kind, text, advice)] if text else []


def damage_under_mishap(
    run: Evidence, evicted_groups: Collection[str] = (), *, has_waited: bool = True
) -> list[Damage]:
    """Returns the damage, with causes before their effects. `has_waited`: consumers had RETURN_SECONDS to return."""
    if run.gap:
        return []
    consumers = [*_left_group(run, evicted_groups, has_waited), *_skipped_input(run), *_forgotten_partitions(run)]
    return [*consumers, *(lost_output(run) or unreported_loss(run)), *_written_twice(run, bool(evicted_groups))]


# Output that was written twice


def _written_twice(run: Evidence, is_evicted: bool) -> list[Damage]:
    """Equal records count only with a cause: a failed write that had them, or input that was delivered again."""
    declared = run.history.declared
    if not declared and run.baseline and run.outputs and run.input_count > run.clean_input_count:
        return []  # The input itself has more records, for example because the test's own producer has retried.
    # If the run has output, the test has written the other topics.
    topics = run.outputs or [topic for topic in run.stored if run.history.written[topic]]
    topics = run.roles.outputs if declared else topics
    failed = {(sent.write.partition.topic, sent.content) for sent in run.sent if sent.write.error}
    copies = [records for topic in topics for records in run.copies(topic)]
    if retried := [each for each in copies if (each[0].topic, (each[0].key, each[0].value)) in failed]:
        return damage_of(WRITTEN_TWICE, about_copies(run, retried), AFTER_RETRY)
    has_output = run.outputs or run.retries or (declared and any(map(declared.is_dead_letter, topics)))
    if not has_output or any(run.copies(topic) for topic in run.inputs if topic not in topics):
        return []
    if run.redelivered:
        texts = about_copies(run, copies) if copies else _more_than_clean(run, is_evicted)
        return damage_of(WRITTEN_TWICE, texts, AFTER_REDELIVERY)
    has_read_aborted = any(uncommitted_delivered(run, run.inputs))
    return damage_of(WRITTEN_TWICE, about_copies(run, copies), AFTER_ABORT) if has_read_aborted else []


def _more_than_clean(run: Evidence, is_evicted: bool) -> Iterator[str]:
    """Finds copies that differ in an id or a time. Other mishaps than an eviction may rightly cause more retries."""
    for topic in run.outputs:
        clean, now = len(run.clean_topics.get(topic, ())), len(run.checksums(topic))
        is_explained = run.is_one_to_one(topic) and now <= clean + run.redelivered
        if 0 < clean < now and (is_explained or (is_evicted and topic in run.retries)):
            yield f"Input was delivered again, and {topic} got {now} records instead of the clean run's {clean}."


# Output that was never written


def lost_output(run: Evidence) -> list[Damage]:
    refused = given_up(run)
    first = {sent.write.partition.topic: sent for sent in refused[::-1]}
    committed = {topic: text for topic, sent in first.items() if (text := _commit_of(run, sent))}
    texts = (
        f"{text} {commit}"
        for topic, commit in committed.items()
        for text in about_refused(sent for sent in refused if sent.write.partition.topic == topic)
    )
    check = "Check each delivery report, and commit input only after its output was written."
    damage = damage_of(COMMITTED_UNWRITTEN, texts, check)
    advice = "Commit input only after its output was written, and do not commit records that are only buffered."
    return damage + damage_of(NEVER_WRITTEN, _missing_output(run, committed.keys()), advice)


def unreported_loss(run: Evidence) -> list[Damage]:
    """Returns the refused records that no uncommitted input would bring back."""
    has_input = {*run.outputs, *run.dead_letters} if run.service_groups else set()
    lost = (sent for sent in given_up(run) if sent.write.partition.topic not in has_input)
    advice = "Check each delivery report, also that of the last write. Write the record again, or report the error."
    return damage_of(UNREPORTED_LOSS, about_refused(lost), advice)


def given_up(run: Evidence) -> list[Sent]:
    """Returns the refused records that neither another record nor a second reading of their input has replaced."""
    topics = {sent.write.partition.topic for sent in run.refused}
    replaced = {topic for topic in topics if _is_complete(run, topic) or _is_diverted(run, topic)}
    refused = (sent for sent in run.refused if sent.write.partition.topic not in replaced)
    return [sent for sent in refused if not _is_handled_again(run, sent)]


def _is_complete(run: Evidence, topic: str) -> bool:
    return len(run.checksums(topic)) >= len(run.clean_topics.get(topic, ())) > 0 and not run.missing(topic)


def _is_handled_again(run: Evidence, sent: Sent) -> bool:
    """Returns whether the input of a refused dead letter or retry was delivered again, and is committed.

    That input has a value which the refused record contains. If none has, any redelivery before the next commit counts.
    """
    if sent.write.partition.topic not in (*run.dead_letters, *run.retries) or _lacks_a_result(run):
        return False
    tick = max(each.write.tick for each in run.sent if each.write.error and each.content == sent.content)
    received, value = places_in(each for each in run.input_deliveries if each.tick < tick), sent.content[1] or b""
    records = (record for topic in run.stored.values() for record in topic.committed)
    sources = received & {(partition_of(each), each.offset) for each in records if each.value and each.value in value}
    until = inf if sources else min((move.tick for move in run.history.moves if move.tick > tick), default=inf)
    again = (sources or received) & places_in(each for each in run.input_deliveries if tick < each.tick < until)
    return any(offset < run.offsets.get(group, {}).get(at, 0) for at, offset in again for group in run.service_groups)


def _lacks_a_result(run: Evidence) -> bool:
    """Returns whether each input gave one output or dead letter in the clean run, and there are fewer now."""
    outputs = {*run.outputs} - run.retries
    clean = sum(len(run.clean_topics.get(topic, ())) for topic in (*outputs, *run.dead_letters))
    now = sum(len(run.checksums(topic)) for topic in (*outputs, *run.dead_letters))
    return bool(outputs) and now < clean == run.clean_input_count


def has_diverted(run: Evidence) -> bool:
    topics = {sent.write.partition.topic for sent in run.sent if sent.write.error} | {*filter(run.missing, run.outputs)}
    return any(_is_diverted(run, topic) for topic in topics)


def _is_diverted(run: Evidence, topic: str) -> bool:
    """Returns whether a dead-letter topic has more records than in the clean run. Undeclared, any topic may be one."""
    history = run.history
    others = set(+history.written) - {topic}
    if history.declared:
        others = set(filter(history.declared.is_dead_letter, others))
    elif not run.baseline:  # A replay has only the writes before the failure to compare with.
        others -= {write.partition.topic for write in takewhile(lambda write: not write.error, history.writes)}
    return any(len(set(run.checksums(other))) > len(run.clean_topics.get(other, ())) for other in others)


def _commit_of(run: Evidence, sent: Sent) -> str | None:
    """Says which commit covers the input of a refused record. That input was delivered before the record was sent."""
    topic = sent.write.partition.topic
    if topic not in (*run.outputs, *run.dead_letters):
        return None
    ends = {each.partition: each.end for each in run.history.deliveries if each.tick < sent.write.tick}
    done: dict[str, str] = {}
    for group in run.service_groups:
        partitions, offsets = [each for each in run.inputs_of(group) if each.topic != topic], run.offsets.get(group, {})
        is_open = any(offset < ends.get(each, 0) for each in partitions for offset in run.uncommitted(group, each))
        committed = sum(len(run.readable[each]) - len(run.uncommitted(group, each)) for each in partitions)
        is_ahead = run.is_one_to_one(topic) and committed > len(run.checksums(topic))
        if is_open and not is_ahead:
            return None
        done[group] = ", ".join(run.covered_by(each, offsets[each]) for each in partitions if each in offsets)
    texts = (f"Nevertheless, group {words.name(group)} has committed {at}." for group, at in done.items() if at)
    return next(texts, None)


def _missing_output(run: Evidence, explained: Collection[str]) -> Iterator[str]:
    """A service that was stopped early has not committed its input, so only committed input proves a loss."""
    if not run.service_groups or run.input_count < run.clean_input_count:
        return
    writers = run.service_groups if run.history.declared else list(run.partitions_by_group)
    # Input that is delivered again may succeed with fewer retries.
    for topic in (topic for topic in run.outputs if not (run.redelivered and topic in run.retries)):
        is_final = all(run.has_committed_all(group, but=topic) for group in writers)
        if topic not in explained and is_final and (count := run.missing(topic)) and not _is_diverted(run, topic):
            groups, clean = words.names(run.service_groups), words.count(len(run.clean_topics[topic]), "record")
            yield (
                f"The clean run wrote {clean} to {topic}, and {count} of them {were(count)} never written in this run, "
                f"although group {groups} has committed all its input."
            )


# Consumers


def _left_group(run: Evidence, evicted_groups: Collection[str], has_waited: bool) -> list[Damage]:
    kind, ending = (LEFT_GROUP, "did not return") if has_waited else (AWAY, "was still away when the test ended")

    def texts(group: str) -> Iterator[str]:
        uncommitted = {each: run.uncommitted(group, each) for each in run.inputs_of(group)}
        if left := [run.records_at(each, offsets) for each, offsets in uncommitted.items() if offsets]:
            yield (
                f"The consumer of group {words.name(group)} left the group and {ending}, without having "
                f"committed {' and '.join(left[:2])}{' and more' if left[2:] else ''}."
            )

    groups = groups_that_left(run, evicted_groups)
    return damage_of(kind, (text for group in groups for text in texts(group)), AFTER_LEAVING)


def groups_that_left(run: Evidence, evicted_groups: Collection[str]) -> list[str]:
    return [group for group in run.service_groups if _has_left_by_itself(run, group, group in evicted_groups)]


def _has_left_by_itself(run: Evidence, group: str, is_evicted: bool) -> bool:
    """A test closes its consumer too. So the consumer must be gone at a point at which the clean run still had it."""
    history = run.history
    if (seconds := history.absences.get(group)) is None or (attendance := history.attendance[group]).is_present:
        return False
    if attendance.learned_at is None and (is_evicted or not seconds):
        return False  # It has ended before the mishap could make it fail.
    is_absent_in_wait = group in history.absent_in_waits
    if (clean := run.clean_groups.get(group)) is None:
        return attendance.left_at is None or (seconds > ABSENT_SECONDS and not is_absent_in_wait)
    if clean.absent_seconds is None:
        return True
    return not clean.is_absent_in_wait and (is_absent_in_wait or seconds > clean.absent_seconds + ABSENT_SECONDS)


def _is_output_complete(run: Evidence) -> bool:
    topics = list(filter(run.clean_topics.get, run.outputs))
    return bool(topics) and all(_is_complete(run, topic) for topic in topics)


def _forgotten_partitions(run: Evidence) -> list[Damage]:
    def texts(group: str) -> Iterator[str]:
        moves = [move for move in run.history.moves if move.group == group]
        partitions = run.inputs_of(group)
        done = {each.topic: each for each in partitions if run.readable[each] and not run.uncommitted(group, each)}
        for partition in partitions:
            if moves and partition.topic in done and not any(partition in move.offsets for move in moves):
                earlier = (each for each in run.history.deliveries if each.tick < moves[-1].tick)
                if run.delivered(partition) and any(each.partition == partition for each in earlier):
                    yield (
                        f"Group {words.name(group)} has committed all of {done[partition.topic]}, but nothing of "
                        f"{partition}, whose records it had received by then."
                    )

    def has_had_time(group: str) -> bool:
        """A consumer that the test has stopped may just not have reached the partition."""
        clean = run.clean_groups.get(group)
        is_done = group not in run.history.absences or _is_output_complete(run)
        return clean is not None and clean.has_committed_all and is_done

    found = (text for group in filter(has_had_time, run.service_groups) for text in texts(group))
    return damage_of(PARTITION_UNCOMMITTED, found, "Commit the offsets of every partition that a batch has records of.")


def _skipped_input(run: Evidence) -> list[Damage]:
    if _is_output_complete(run):
        return []  # The service knows by itself what it has processed.
    advice = (
        "After a rebalance, resume at the committed offset, and set auto.offset.reset=earliest for a group that has "
        "none. Another position is right only if the program stores it together with its results."
    )
    return damage_of(SKIPPED_INPUT, dict.fromkeys(_starts_beyond_commit(run)), advice)


def _starts_beyond_commit(run: Evidence) -> Iterator[str]:
    history = run.history
    first: dict[object, int] = {}
    for tick, group, partition, offset, since_tick in history.starts:
        is_first = (group, partition) not in first
        began = first.setdefault((group, partition), offset)
        if is_first or group not in run.service_groups or partition.topic not in run.inputs:
            continue
        # Members may share a client id, so a start can be the fetch of a member that commits before it rejoins.
        if (group, partition, offset) in run.told_offsets or group in history.kept_positions:
            continue
        committed = [move.offsets[partition] for move in run.moves(group, partition) if move.tick < tick]
        again = [each for each in history.deliveries if each.partition == partition and each.tick > since_tick]
        lowest = min([offset, *(each.start for each in again)])
        if skipped := [each for each in run.readable[partition] if max(committed, default=began) <= each < lowest]:
            position = f"its committed offset was {max(committed)}" if committed else "it had committed nothing"
            yield (
                f"After a rebalance, group {words.name(group)} resumed at offset {lowest}, although {position}. "
                f"So it did not get {run.at(partition, skipped)} after the rebalance."
            )
