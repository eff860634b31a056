"""Says what happened to the records of a run. Each sentence is a fact that the history or the logs show."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.shake.observation.evidence import Content, Evidence, Sent, offsets_of, partition_of
from pykbroker.workbench.shake.observation.history import places_in

MAX_PER_KIND = 3  # sentences


class Findings(NamedTuple):
    """`damage` is what went wrong. `unfinished` is what had not happened yet when the run ended."""

    damage: list[str]
    unfinished: list[str]


def findings(run: Evidence, left_groups: Collection[str] = ()) -> Findings:
    """The warning about `left_groups` says already what they have not committed."""
    damage = sentences(
        about_copies(run, [records for topic in run.stored for records in run.copies(topic)]),
        reordered(run),
        about_refused(run.refused),
        _committed_after_loss(run),
        _never_committed(run),
        uncommitted_delivered(run, run.stored),
        _rejected_commits(run),
        _delivered_again(run),
    )
    return Findings(damage, sentences(never_delivered(run), _left_uncommitted(run, left_groups)))


def sentences(*kinds: Iterator[str]) -> list[str]:
    """Returns the first few sentences of each kind, and counts the others."""
    texts: list[str] = []
    for kind in kinds:
        texts += islice(kind, MAX_PER_KIND)
        if more := sum(1 for _ in kind):
            texts.append(f"The same holds in {words.count(more, 'more case')}.")
    return texts


def about_copies(run: Evidence, copies: Iterable[Sequence[Record]]) -> Iterator[str]:
    attempts = Counter((sent.write.partition, sent.content, sent.timestamp, not sent.write.error) for sent in run.sent)
    for records in copies:
        # Equal records may be intended. They are a retry if a failed write and a successful one had them.
        first, *others = {(partition_of(record), (record.key, record.value), record.timestamp) for record in records}
        if len(records) == 2 and not others and attempts[*first, False] == attempts[*first, True] == 1:
            yield sentence(f"{run.places(records)} are the same record, written twice")
        else:
            times = "twice" if len(records) == 2 else f"{len(records)} times"
            same = "key, value and headers" if records[0].headers else "key and value"
            yield sentence(f"{run.places(records)} have the same {same}, written {times}")


def reordered(run: Evidence) -> Iterator[str]:
    """Compares the order in which each connection first sent its records with their order in the log."""
    stored: dict[tuple[str, Content], list[Record]] = defaultdict(list)
    for record in (record for topic in run.stored.values() for record in topic.written):
        stored[record.topic, (record.key, record.value)].append(record)
    seen: set[tuple[str, Content]] = set()
    highest: dict[tuple[int, TopicPartition], int] = {}  # of the records whose first write failed
    reported: set[tuple[TopicPartition, int]] = set()
    for write, content, _ in run.sent:
        partition, copies = write.partition, stored.get((write.partition.topic, content), ())
        if (partition.topic, content) in seen or len(copies) != 1 or partition_of(copies[0]) != partition:
            continue
        seen.add((partition.topic, content))
        offset, earlier = copies[0].offset, highest.get((write.connection, partition), -1)
        if offset < earlier and (partition, earlier) not in reported:
            reported.add((partition, earlier))
            yield sentence(f"{run.at(partition, [earlier])} was sent before offset {offset}, but written after it")
        if write.error:
            highest[write.connection, partition] = max(offset, earlier)


def about_refused(refused: Iterable[Sent]) -> Iterator[str]:
    keys: dict[tuple[str, str | None], list[bytes | None]] = defaultdict(list)
    for write, (key, _), _ in refused:
        keys[write.partition.topic, write.error].append(key)
    for (topic, error), lost in keys.items():
        # Only keys are shown, because a value may be large or secret.
        shown = list(dict.fromkeys(words.key(key) for key in lost if key is not None))
        listed = ", ".join(shown[:MAX_PER_KIND]) + (", …" if len(shown) > MAX_PER_KIND else "")
        records = f"{words.count(len(lost), 'record')} for {topic}" + (f" (key {listed})" if shown else "")
        yield f"{records} {were(len(lost))} rejected with {error}, and never written."


def _committed_after_loss(run: Evidence) -> Iterator[str]:
    if not run.refused:
        return
    last_write = max((write.tick for write in run.history.writes if not write.error), default=0)
    since = max(last_write, run.refused[0].write.tick)
    for group in run.service_groups:
        commits = [commit for commit in run.history.accepted_commits(group) if commit.tick > since]
        for partition, offset in run.offsets.get(group, {}).items():
            if any(commit.offsets.get(partition) == offset for commit in commits):
                yield f"After that rejection, group {words.name(group)} committed {run.covered_by(partition, offset)}."


def _about_uncommitted(run: Evidence, records: Iterable[Record], ending: str) -> Iterator[str]:
    for partition, offsets in offsets_of(records).items():
        where = f"{run.at(partition, offsets)} {were(len(offsets))}"
        yield sentence(f"{where} written in a transaction that was not committed, {ending}")


def _never_committed(run: Evidence) -> Iterator[str]:
    committed = {(each.topic, each.key, each.value) for topic in run.stored.values() for each in topic.committed}
    records = (record for topic in run.stored.values() for record in topic.uncommitted)
    lost = (record for record in records if (record.topic, record.key, record.value) not in committed)
    return _about_uncommitted(run, lost, "and no committed record has the same key and value")


def uncommitted_delivered(run: Evidence, topics: Collection[str]) -> Iterator[str]:
    delivered = places_in(each for each in run.history.deliveries if not each.is_read_committed)
    records = (record for name, topic in run.stored.items() if name in topics for record in topic.uncommitted)
    seen = (record for record in records if (partition_of(record), record.offset) in delivered)
    return _about_uncommitted(run, seen, "but delivered to a consumer with isolation.level=read_uncommitted")


def _rejected_commits(run: Evidence) -> Iterator[str]:
    texts = (
        f"Group {words.name(commit.group)} got {commit.error} when it tried to commit "
        f"{run.covered_by(partition, offset)}."
        for commit in run.history.commits
        if commit.error
        for partition, offset in commit.offsets.items()
    )
    return iter(dict.fromkeys(texts))


def _delivered_again(run: Evidence) -> Iterator[str]:
    """Counts per connection, because a Fetch request does not name its group."""
    for partition, counts in run.deliveries.items():
        again = [(offset, times) for (_, offset), times in counts.items() if times > 1]
        if offsets := {offset for offset, _ in again} & run.readable[partition]:
            often = "twice" if all(times == 2 for offset, times in again if offset in offsets) else "more than once"
            yield sentence(f"{run.at(partition, offsets)} {were(len(offsets))} delivered {often} to the same consumer")


def never_delivered(run: Evidence) -> Iterator[str]:
    for partition, readable in list(run.readable.items()):
        if partition.topic in run.inputs and (offsets := readable - run.delivered(partition)):
            yield sentence(f"{run.at(partition, offsets)} {were(len(offsets))} never delivered")


def _left_uncommitted(run: Evidence, left_groups: Collection[str]) -> Iterator[str]:
    for group in (group for group in run.history.groups if group not in left_groups):
        commits = (commit for commit in run.history.commits if commit.group == group)
        for partition in dict.fromkeys(partition for commit in commits for partition in commit.offsets):
            if left := run.delivered(partition).intersection(run.uncommitted(group, partition)):
                yield f"Group {words.name(group)} has not committed {run.records_at(partition, left)}."


def sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:]}."


def were(count: int) -> str:
    return "was" if count == 1 else "were"
