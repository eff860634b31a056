"""One bounded step of a search. Partitions take turns by timestamp, first in each broker and then among the brokers."""

import heapq
from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker, probe
from pykbroker.log.unified_log import UnifiedLog
from pykbroker.pending import Turn
from pykbroker.serde.position import OffsetChanges, Position, parse
from pykbroker.web.api.endpoint import Site
from pykbroker.web.api.records.sieve import Sieve, Wanted
from pykbroker.web.api.records.walk import WHOLE, FoundRecord, Mark, Walk

STEP = 64 << 20  # in the sieve's measure of work
_ANSWER = 1 << 20  # bytes of records after which a step ends


class NoSuchTopic(LookupError):
    def __init__(self, topic: str) -> None:
        super().__init__(f"there is no topic {topic!r}")


class Search(NamedTuple):
    """`at`: the arguments of moments.parse()."""

    topic: str
    partition: int | None = None
    key: bytes | None = None
    text: str = ""
    at: tuple[str, float, int, OffsetChanges] | None = None
    low: dict[int, int] | None = None
    high: dict[int, int] | None = None
    oldest_first: bool = False
    limit: int = 50
    cut: int = WHOLE
    work: int = STEP


class Bounds(NamedTuple):
    """Of a partition's log, and of the part of it that is to be searched."""

    start: int
    low: int
    high: int
    end: int


class Share(NamedTuple):
    """What one broker found in the partitions that it leads."""

    topic_id: str
    partitions: int
    bounds: dict[int, Bounds]
    marks: list[Mark]
    is_complete: bool


class Step(NamedTuple):
    """This step has searched from `low` to before `high`, by partition. `start` and `end` are those of the logs.

    `left`: offsets that the search still has before it. `older`: offsets below `low`.
    `absent`: partitions whose leader could not be asked.
    """

    topic_id: str
    records: list[FoundRecord]
    low: dict[int, int]
    high: dict[int, int]
    start: dict[int, int]
    end: dict[int, int]
    searched: int
    left: int
    older: int
    absent: list[int]


async def step(site: Site, search: Search) -> Step:
    """Raises LookupError, ValueError, KafkaError."""
    answers = await site.brokers.ask_all(search_here, search)
    shares = [one for one in answers.values() if one is not None]
    if not shares:
        raise NoSuchTopic(search.topic) if answers else BrokerUnavailable("no broker serves at the moment")
    bounds = {number: one for share in shares for number, one in share.bounds.items()}
    begun = {number: one.low if search.oldest_first else one.high for number, one in bounds.items()}
    reached, records = dict(begun), []
    for mark in _merged(shares, search):
        reached[mark.partition] = mark.reached
        if mark.record is not None:
            records.append(mark.record)
            if len(records) == search.limit:
                break
    low, high = (begun, reached) if search.oldest_first else (reached, begun)
    searched = sum(high.values()) - sum(low.values())
    return Step(
        shares[0].topic_id,
        records,
        low,
        high,
        {number: one.start for number, one in bounds.items()},
        {number: one.end for number, one in bounds.items()},
        searched,
        left=sum(one.high - one.low for one in bounds.values()) - searched,
        older=sum(low[number] - one.start for number, one in bounds.items()),
        absent=[number for number in _numbers(search, shares[0].partitions) if number not in bounds],
    )


def _merged(shares: list[Share], search: Search) -> Iterator[Mark]:
    """Ends where one broker has stopped, because its next record may come before those of the others."""
    # During an election two brokers may both answer for a partition.
    leaders = {number: share for share in shares for number in share.bounds}
    lists = [[mark for mark in share.marks if leaders[mark.partition] is share] for share in shares]
    stops = [marks[-1] for marks, share in zip(lists, shares, strict=True) if marks and not share.is_complete]
    for mark in heapq.merge(*lists, key=lambda one: (one.timestamp, one.partition), reverse=not search.oldest_first):
        yield mark
        if mark in stops:
            return


@probe
async def search_here(inside: LocalBroker, search: Search) -> Share | None:
    topic = inside.broker.image.topics.get(search.topic)
    if topic is None:
        return None
    wanted, position = Wanted(search.key, search.text), parse(*search.at) if search.at else Position("start")
    turn, bounds, walks = Turn(inside.broker.clock.monotonic), {}, {}
    try:
        for number in _numbers(search, len(topic.partitions)):
            partition = inside.broker.replicas.find(search.topic, number)
            if partition is not None and partition.is_leader:
                _, low, high, _ = bounds[number] = _bounds(partition.log, search, position)
                if low < high:
                    sieve = Sieve(wanted, low, high, oldest_first=search.oldest_first)
                    walks[number] = Walk(partition.log, sieve, search.cut)
            if turn.is_over:
                await turn.pass_on()
        marks = await _take_turns(walks, search, turn)
    except OSError as error:  # as when the topic is deleted meanwhile
        raise LookupError(f"{search.topic} cannot be read: {error.strerror or error}") from error
    return Share(str(topic.id), len(topic.partitions), bounds, marks, all(one.is_over for one in walks.values()))


def _numbers(search: Search, partitions: int) -> range:
    if search.partition is None:
        return range(partitions)
    if not 0 <= search.partition < partitions:
        raise ValueError(f"{search.topic} has no partition {search.partition}: its last is {partitions - 1}")
    return range(search.partition, search.partition + 1)


def _bounds(log: UnifiedLog, search: Search, position: Position) -> Bounds:
    number, start, end = log.topic_partition.partition, log.log_start_offset, log.high_watermark
    if search.low and number in search.low:
        low = search.low[number]
    elif position.kind == "time":
        found = log.offset_for_timestamp(position.number)
        low = end if found is None else found.offset
    else:
        low = position.within(start, end)
    high = max(start, min((search.high or {}).get(number, end), end))
    return Bounds(start, max(start, min(low, high)), high, end)


async def _take_turns(walks: dict[int, Walk], search: Search, turn: Turn) -> list[Mark]:
    sign = 1 if search.oldest_first else -1
    queue: list[tuple[int, int]] = []

    async def line_up(number: int) -> None:
        if not walks[number].is_over:
            heapq.heappush(queue, (sign * walks[number].next_timestamp(), sign * number))
        if turn.is_over:
            await turn.pass_on()

    for number in walks:
        await line_up(number)
    marks: list[Mark] = []
    missing, work, room = search.limit, search.work, _ANSWER
    while queue and missing and room > 0:
        number = abs(heapq.heappop(queue)[1])
        walk = walks[number]
        if work <= 0 and not walk.has_records:
            if marks:
                break
            continue  # a step must get on, even if that is by a record out of its turn
        before = walk.sieve.work
        mark = await walk.advance(missing)
        work -= walk.sieve.work - before
        if mark is not None:
            marks.append(mark)
            if mark.record is not None:
                missing, room = missing - 1, room - _size(mark.record)
        await line_up(number)
    return marks


def _size(record: FoundRecord) -> int:
    return sum(len(one.data) for one in (record.key, record.value, *(value for _, value in record.headers)) if one)
