"""Puts the account of recent clients into words. Every name in it was chosen by a client, and so may be quoted."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from pykbroker.text import words
from pykbroker.workbench.diagnostics.clients.model import (
    Failure,
    Figure,
    GroupUse,
    Lookup,
    Rebalance,
    RecentClient,
    TimeLookup,
    TopicRead,
    TopicWrite,
    Transactions,
)

_MAX_LISTED: Final = 3  # topics, errors or requests of one client
_QUIET_SECONDS: Final = 10.0  # a consumer that polls has fetched within this time
_MANY_ASSIGNMENTS: Final = 4  # a cooperative member gets three when one other member comes and goes
_PREPARING: Final = frozenset(
    """
    Metadata FindCoordinator InitProducerId AddPartitionsToTxn JoinGroup SyncGroup ConsumerGroupHeartbeat
    ShareGroupHeartbeat StreamsGroupHeartbeat OffsetFetch ListOffsets OffsetForLeaderEpoch
    """.split()  # noqa: SIM905
)
_STEPS: Final = {
    "join": "to rejoin, which a consumer does only when it polls",
    "sync": "to send the assignment",
    "revoke": "to give up partitions, which a consumer does only when it polls",
}


def scope_of(brokers: int, *, is_complete: bool) -> str:
    """Returns the words that limit a statement to the brokers that have responded."""
    return "" if is_complete else " at this broker" if brokers == 1 else " at the brokers that responded"


def describe(client: RecentClient, now: float, scope: str = "", *, has_absent: bool = False) -> str:
    """Returns what a client has done, without its name and without when it left. `scope` is from scope_of().

    With `has_absent`, counts say "at least", because a broker that has not responded may have more to add.
    """
    stayed = (client.left_at or now) - client.arrived_at
    has_gaps = _has_gaps(client, scope)
    reads = sorted(client.reads, key=lambda read: -read.seeks_back)  # so that the limit hides no retry loop
    clauses = [
        *_limited([_write(write, has_absent) for write in client.writes], "wrote to"),
        *_transactions(client.transactions, has_absent or has_gaps),
        *_limited([_read(read, client, stayed, scope, has_absent) for read in reads], "read"),
        *_limited(
            [_time_lookup(each, scope, has_gaps) for each in client.time_lookups], "looked up offsets by time in"
        ),
        *([f"fetched with fetch.min.bytes={client.fetch_min_bytes}"] if client.fetch_min_bytes > 1 else []),
        *_groups(client, now, scope, has_absent),
        *_lookups(client),
        *_requests(client),
        *_failures(client),
    ]
    is_known = client.left_at is None and not has_gaps
    if is_known and client.fetched_at is not None and now - client.fetched_at >= _QUIET_SECONDS:
        clauses.append(f"last fetched{scope} {words.duration(now - client.fetched_at)} ago")
    if not clauses:
        clauses.append(_nothing(client))
    clauses += _addresses(client)
    if client.may_be_another and not client.has_sent_more_than_lookups:
        clauses[-1] += " (or is a further connection of another client with this id)"
    count = f"{client.clients}{'' if client.is_complete else ' or more'}"
    several = f"{count} clients that cannot be told apart, " if client.clients > 1 else ""
    return f"{several}{_heading(client, scope)}{'; '.join(clauses)}"


def presence(client: RecentClient, now: float) -> str:
    if client.left_at is None:
        return f"here for {words.whole_seconds(now - client.arrived_at)}"
    return f"left {words.whole_seconds(now - client.left_at)} ago"


def repetition(client: RecentClient, ids: str = "this id") -> str:
    """Returns the words that follow the text of a client that stands for several."""
    if client.times == 1:
        return ""
    return f" (the same for {words.count(client.times - 1, 'more client')} with {ids})"


def describe_rebalance(rebalance: Rebalance, now: float) -> str:
    waited = words.whole_seconds(now - rebalance.began_at)
    members = "its member" if len(rebalance.members) == 1 else f"{len(rebalance.members)} members"
    return (
        f"Group {words.name(rebalance.group)} is rebalancing, and has waited {waited} for "
        f"{members} {words.names(rebalance.members)} {_STEPS[rebalance.step]}."
    )


def _has_gaps(client: RecentClient, scope: str) -> bool:
    """Returns whether the client may have done more than `scope` says. No clause may then say what it has not done."""
    return not (client.is_complete or scope)


def _nothing(client: RecentClient) -> str:
    did = "listed the topics" if client.has_listed_topics else "connected"
    if not client.is_complete:
        return did
    return f"{did}, and neither wrote nor fetched records"


def _heading(client: RecentClient, scope: str) -> str:
    if client.has_no_group:
        return "no group: "
    uses = [use for use in client.groups if not (use.is_transactional and use.standing == "assign" and client.writes)]
    if not uses:
        return ""
    label = f"group{'s' if len(uses) > 1 else ''} {words.names(use.group for use in uses)}"
    has_not_joined = not _has_gaps(client, scope) and all(use.standing == "assign" for use in uses)
    return f"{label}, without joining it{scope}: " if has_not_joined else f"{label}: "


def _limited(clauses: Sequence[str], verb: str) -> list[str]:
    if len(clauses) <= _MAX_LISTED:
        return list(clauses)
    return [*clauses[: _MAX_LISTED - 1], f"{verb} {len(clauses) - _MAX_LISTED + 1} more topics"]


def _records(figure: Figure, noun: str = "record") -> str:
    if figure.most is None:
        return f"at least {words.count(figure.least, noun)}"
    if figure.least == figure.most:
        return words.count(figure.most, noun)
    return f"{f'{figure.least:,}' if figure.least else 'up'} to {words.count(figure.most, noun)}"


def _count(number: int, noun: str, has_absent: bool) -> str:
    return _records(Figure(number, None if has_absent else number), noun)


def _numbers(numbers: Sequence[int]) -> str:
    if len(numbers) > _MAX_LISTED:
        return f"{len(numbers)} partitions"
    return f"partition{'s' if len(numbers) > 1 else ''} {words.listed(list(map(str, numbers)))}"


def _topic(entry: TopicWrite | TopicRead) -> str:
    """Returns the topic's name, with the partitions that the client has used if the topic has several."""
    notes = ["created automatically"] if entry.is_created else []
    if not entry.partition_count:
        notes.append("deleted since")
    elif isinstance(entry, TopicRead) and entry.is_replaced:
        notes.append("deleted and created again since")
    elif len(entry.partitions) < entry.partition_count:
        notes.append(f"{_numbers(entry.partitions)} of {entry.partition_count}")
    elif entry.partition_count > 1:
        notes.append(f"all {entry.partition_count} partitions")
    return f"{words.name(entry.topic)} ({', '.join(notes)})" if notes else words.name(entry.topic)


def _write(write: TopicWrite, has_absent: bool) -> str:
    records = write.records._replace(most=None) if has_absent else write.records
    return f"wrote {_records(records)} to {_topic(write)}"


def _transactions(transactions: Transactions | None, is_partial: bool) -> Iterator[str]:
    if transactions is None:
        return
    counts = {"committed": transactions.committed, "aborted": transactions.aborted}
    # A count of 0 is left out, because only the coordinator knows of a commit, and forgets it at a restart.
    facts = [f"{verb} {_count(count, 'transaction', is_partial)}" for verb, count in counts.items() if count]
    facts += ["has one still open"] if transactions.is_open else []
    yield f"{words.listed(facts or ['worked'])} with transactional.id {words.name(transactions.id)}"


def _read(read: TopicRead, client: RecentClient, stayed: float, scope: str, has_absent: bool) -> str:
    if has_absent and read.sent.least:
        result = f"was sent {_records(read.sent._replace(most=None))}"
    elif read.sent.most != 0:
        result = f"was sent {_records(read.sent)}{scope if has_absent else ''}"
    elif read.has_responses:
        result = f"was sent only aborted records or transaction markers{scope}"
    else:
        result = f"received {'no later records' if read.may_have_continued else 'nothing'}{scope}"
        result += "" if client.left_at is None else f" in {words.whole_seconds(stayed)}"
    is_unknown = read.sent == Figure(0, None)
    facts = [_start(read) if is_unknown else f"{_start(read)}, and {result}"]
    if read.has_aborted:
        facts[0] += ", including aborted ones (isolation.level=read_uncommitted)"
    facts += _seeks(read)
    if read.unsent.least:
        facts.append(f"it has not fetched {_records(read.unsent, 'later record')}{scope}")
    if read.is_held_back:
        facts.append("an open transaction holds back further records")
    return "; ".join(facts)


def _seeks(read: TopicRead) -> Iterator[str]:
    for each in read.went_back[:_MAX_LISTED]:
        partition = words.name(f"{read.topic}-{each.partition}")
        if each.times > 1:
            yield f"its fetches went back at least {each.times:,} times in {partition}, last to offset {each.offset}"
        else:
            yield f"its fetches went back to offset {each.offset} of {partition}"
    if (more := len(read.went_back) - _MAX_LISTED) > 0:
        yield f"they did so no more often in {words.count(more, 'further partition')}"
    if count := read.seeks_forward:
        text = f"its fetches skipped ahead{f' at least {count:,} times' if count > 1 else ''}"
        # The latest seek may have been one back.
        if read.seek_offset is not None and all(each.offset != read.seek_offset for each in read.went_back):
            text += f"{', last' if count > 1 else ''} to offset {read.seek_offset}"
        yield text + (", summed over the partitions" if count > 1 and len(read.partitions) > 1 else "")


def _start(read: TopicRead) -> str:
    topic = _topic(read)
    if read.origins in ([], ["shared"]):
        at_first = " at first" if read.has_responses else ""
        return f"read {topic}, which was empty{at_first}" if read.at_end else f"read {topic}"
    if read.origins == ["end"]:
        return f"started at the end of {topic}, after {_skipped(read)}"
    single = read.offset is not None
    places = {
        "committed": f"its committed offset {read.offset}" if single else "its committed offsets",
        "beginning": "the beginning" + (f", which was offset {read.offset}" if read.offset else ""),
        "end": "the end",
        "offset": f"offset {read.offset}" if single else "offsets after the beginning",
    }
    start = f"read {topic} from {' or '.join(places[origin] for origin in read.origins)}"
    return f"{start}, which {'was' if single else 'were'} the end" if read.at_end else start


def _skipped(read: TopicRead) -> str:
    return "its records had been deleted" if read.at_beginning else _records(read.skipped)


def _time_lookup(lookup: TimeLookup, scope: str, has_gaps: bool) -> str:
    try:
        time = f"{datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=lookup.timestamp_ms):%Y-%m-%d %H:%M:%S} UTC"
    except OverflowError:
        time = f"timestamp {lookup.timestamp_ms}"
    return f"looked up the offsets of {words.name(lookup.topic)} at {time}" + (
        "" if lookup.found or has_gaps else f", and found no record that recent{scope}"
    )


def _addresses(client: RecentClient) -> Iterator[str]:
    given = [f"{each.address} for broker {each.broker}" for each in client.unused_addresses]
    if len(given) > _MAX_LISTED:
        given[_MAX_LISTED - 1 :] = [f"{len(given) - _MAX_LISTED + 1} more"]
    if given:
        noun = "address" if len(given) == 1 else "addresses"
        yield f"was given the {noun} {words.listed(given)}, and did not come back there to write or fetch"


def _groups(client: RecentClient, now: float, scope: str, has_absent: bool) -> Iterator[str]:
    for use in client.groups:
        clauses = list(_group(use, client, now, scope, has_absent))
        if clauses and len(client.groups) > 1:
            clauses[0] = f"in {words.name(use.group)}, {clauses[0]}"
        yield from clauses


def _subscription(use: GroupUse, client: RecentClient) -> Iterator[str]:
    """Yields nothing in the usual case, in which the client and its group use just the topics that it has read."""
    fetched = {read.topic for read in client.reads}
    known = fetched.union(lookup.topic for lookup in client.lookups)
    if use.others_subscribed:
        others = words.names(use.others_subscribed)
        yield f"subscribed to {_looked_up(use.subscribed, client.lookups)}, and other members to {others}"
    elif use.subscribed and known.difference(use.subscribed) and not use.pattern:
        yield f"last subscribed only to {_looked_up(use.subscribed, client.lookups)}"
    elif unread := [topic for topic in use.subscribed if topic not in fetched]:
        yield f"subscribed to {_looked_up(unread, client.lookups)}"
    if use.pattern:
        yield f"subscribed to the pattern {words.name(use.pattern)}"


def _group(use: GroupUse, client: RecentClient, now: float, scope: str, has_absent: bool) -> Iterator[str]:
    if use.standing == "unknown":
        return
    yield from _subscription(use, client)
    if use.standing != "assign" and not use.assignments and use.seconds:
        if use.standing == "left" or client.left_at is not None:
            before = "" if _has_gaps(client, scope) else f", before it had partitions{scope}"
            yield f"left after {words.whole_seconds(use.seconds)}{before}"
        elif not _has_gaps(client, scope):
            yield f"has had no partitions{scope} since it began to join, {words.whole_seconds(use.seconds)} ago"
        return
    yield from _assignment(use, client)
    if use.assignments >= _MANY_ASSIGNMENTS * client.clients:
        yield f"got {_count(use.assignments, 'assignment', has_absent)}"
    if use.rebalanced_at is not None:
        yield f"its last rebalance was {words.whole_seconds(now - use.rebalanced_at)} ago"
    yield from _commits(use._replace(uncommitted=None) if has_absent else use, client)
    yield from _standing(use, client, scope)


def _assignment(use: GroupUse, client: RecentClient) -> Iterator[str]:
    if use.assigned is None:
        return
    if not use.assigned:
        yield (
            "was assigned no partitions"
            if client.is_complete and not client.reads
            else "was last assigned no partitions"
        )
        return
    fetched = {read.topic: read.partitions for read in client.reads}
    held = [f"{_numbers(numbers)} of {words.name(topic)}" for topic, numbers in use.assigned.items()]
    text = words.listed(held) if len(held) <= _MAX_LISTED else f"partitions of {len(held)} topics"
    if not fetched:
        yield f"was assigned {text}" + (", and did not fetch" if client.is_complete and not client.fetched_at else "")
    elif fetched != use.assigned:
        yield f"was last assigned {text}"


def _commits(use: GroupUse, client: RecentClient) -> Iterator[str]:
    offsets = [offset for by_number in use.committed.values() for offset in by_number.values()]
    if use.is_transactional:
        is_producer = bool(offsets) and client.transactions is not None
        yield f"sent offsets for group {words.name(use.group)}" if is_producer else "a producer sent its offsets"
    elif offsets:
        text = f"committed offset {offsets[0]}" if len(offsets) == 1 else f"committed in {len(offsets)} partitions"
        if not client.reads:
            text += f" of {words.names(use.committed)}"
        elif use.uncommitted:
            text += f", {words.count(use.uncommitted, 'offset')} before the end of what it was sent"
        elif use.uncommitted == 0:
            text += ", the end of what it was sent"
        yield text
    elif client.is_complete and len(client.groups) == 1:  # of several groups, this one may have been sent nothing
        has_records = any(read.sent.least and read.origins != ["shared"] for read in client.reads)
        yield from ["committed nothing"] if has_records else []


def _standing(use: GroupUse, client: RecentClient, scope: str) -> Iterator[str]:
    if use.standing == "left":
        yield "left the group" + (", but is still connected" if client.left_at is None else "")
    elif client.left_at is not None and _has_gaps(client, scope):
        return  # a coordinator that has restarted may have seen it leave
    elif use.standing == "gone":
        has_left = client.left_at is not None
        yield f"disconnected without leaving the group{scope}" if has_left else "was removed from the group"
    elif use.standing != "assign" and client.left_at is not None:
        yield f"disconnected without leaving the group{scope or ', which still counts it as a member'}"
    elif use.standing == "awaited":
        yield "the rebalance waits for it"


def _looked_up(topics: Sequence[str], lookups: Sequence[Lookup]) -> str:
    """Returns the names of topics, and says which of them the client has not found."""
    missed = {lookup.topic: lookup.exists for lookup in lookups if not lookup.found}
    parts = [words.names(found)] if (found := [topic for topic in topics if topic not in missed]) else []
    if absent := [topic for topic in topics if missed.get(topic) is False]:
        parts.append(f"{words.names(absent)} (no such topic)")
    if late := [topic for topic in topics if missed.get(topic)]:
        parts.append(f"{words.names(late)} (created only after its last lookup)")
    return words.listed(parts)


def _lookups(client: RecentClient) -> Iterator[str]:
    named = {topic for use in client.groups for topic in (*use.subscribed, *use.committed)}
    named.update(lookup.topic for lookup in client.time_lookups)
    if topics := [lookup.topic for lookup in client.lookups if lookup.topic not in named]:
        has_worked = client.reads or client.groups or client.has_sent_more_than_lookups
        has_only_looked = client.is_complete and not has_worked
        yield f"looked up {_looked_up(topics, client.lookups)}{', and sent no records' if has_only_looked else ''}"


def _requests(client: RecentClient) -> Iterator[str]:
    sent = [f"{api} for {words.names(topics)}" if topics else api for api, topics in client.requests.items()]
    if len(sent) > _MAX_LISTED:
        sent[_MAX_LISTED - 1 :] = [f"{len(sent) - _MAX_LISTED + 1} other kinds of request"]
    if sent:
        yield f"sent {words.listed(sent)}"


def _failures(client: RecentClient) -> Iterator[str]:
    """Leaves out the retriable errors of the requests that precede writing or reading, if the client got that far."""
    lasting = [
        error
        for error in client.errors
        if not (error.is_retriable and error.api in _PREPARING and client.has_moved_records)
    ]
    # A sample names the topic of an error that the handler has recorded without one.
    errors = {(error.api, error.error): error for error in sorted(lasting, key=lambda error: bool(error.topic))}
    if errors:
        yield f"got {words.listed([_failure(error) for error in errors.values()][-_MAX_LISTED:])}"


def _failure(failure: Failure) -> str:
    topic = f" of {words.name(failure.topic)}" if failure.topic else ""
    return f"{failure.error} for {failure.api}{topic}{' (retriable)' if failure.is_retriable else ''}"
