"""Helpers that keep very large requests and responses, and their garbage collection, from stalling the event loop."""

import gc
import threading
from collections.abc import Iterator, Sequence
from copy import copy
from typing import TYPE_CHECKING, Any

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.pending import SLICE, give_way
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Struct

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.offset.commit import AnyCommit
    from pykbroker.broker.services import Services

_SAMPLE = 16
PIECE = 500  # the partitions in each part of a split request; handling them takes a few milliseconds


class GcTuning:
    """Context manager that tunes garbage collection while large requests are in progress.

    Young collections are kept small because they block all threads. Older generations are rarely collected, because
    each pass scans every entry again, at 0.2 s per million.
    """

    __slots__ = ("_large", "_lock", "_thresholds")

    YOUNG = 10_000  # objects per young collection; takes a few milliseconds
    RARELY = 1000  # young collections between two collections of the older generation

    def __init__(self) -> None:
        self._large = 0
        self._thresholds = (0, 0, 0)
        self._lock = threading.RLock()  # test kits run several brokers, each in its own thread

    def __enter__(self) -> None:
        with self._lock:
            self._large += 1
            if self._large == 1:
                self._thresholds = gc.get_threshold()
                gc.set_threshold(min(self._thresholds[0], self.YOUNG), self.RARELY, self.RARELY)

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._large -= 1
            if not self._large:
                gc.set_threshold(*self._thresholds)
                if gc.get_count()[1] > self._thresholds[1]:
                    # The older generation is due. Collect it now, while few objects exist. Otherwise one later
                    # collection scans what many large requests have left.
                    gc.collect(1)


GC_TUNING = GcTuning()


def count_entries(response: Struct) -> int:
    """Estimates the number of structs in a response. Nested arrays are sampled."""
    count = 0
    for name in response.__slots__:
        entries = getattr(response, name)
        if type(entries) is list and entries and isinstance(entries[0], Struct):
            sample = entries[:: max(1, len(entries) // _SAMPLE)]
            count += len(entries) + sum(map(count_entries, sample)) * len(entries) // len(sample)
        elif isinstance(entries, Struct):
            count += count_entries(entries)
    return count


def free_gradually(messages: list[Any]) -> None:
    """Empties `messages`, freeing one entry at a time. Call it in a thread.

    Freeing 100,000 entries in one step would hold the GIL for about 50 ms. Lists inside the messages are not modified.
    """
    while messages:
        current = messages.pop()
        if isinstance(current, Struct):
            for name in current.__slots__:
                value = getattr(current, name)
                if type(value) is list:
                    messages += value
                elif isinstance(value, Struct):
                    messages.append(value)


def empty(*collections: list[Any] | dict[Any, Any]) -> None:
    """Empties lists and dicts in small steps, so that freeing their entries does not hold the GIL for long."""
    for entries in collections:
        while entries:
            if isinstance(entries, list):
                del entries[-SLICE:]
            else:
                entries.popitem()


def in_pieces[T](request: T, topics: Sequence[Any]) -> Iterator[T]:
    """Splits `request` into requests of at most PIECE partitions. A larger topic spans several of them."""
    piece: list[Any] = []
    room = PIECE
    for topic in topics:
        entries = topic.partitions
        for start in range(0, len(entries) or 1, PIECE):
            part = topic if len(entries) <= PIECE else with_entries(topic, partitions=entries[start : start + PIECE])
            size = len(part.partitions) or 1
            if size > room:
                yield with_entries(request, topics=piece)
                piece, room = [], PIECE
            piece.append(part)
            room -= size
    if piece or not topics:
        yield with_entries(request, topics=piece)


def with_entries[T](message: T, **entries: list[Any]) -> T:
    """Returns a shallow copy of `message` with the given arrays replaced."""
    changed = copy(message)
    for name, value in entries.items():
        setattr(changed, name, value)
    return changed


async def require_one_batch(broker: Services, group_id: str, pieces: Sequence[AnyCommit]) -> None:
    """Rejects an offset commit that exceeds one batch of __consumer_offsets, before it is encoded in one pass.

    Raises KafkaError, also if the coordinator is not ready. Map its code with client_error().
    """
    if len(pieces) < 2 or broker.config.offsets_topic_compression_codec:
        return  # the append decides, because the commit is small or only its compressed size counts
    sizes = broker.groups.commit_sizes(group_id, pieces)
    partition = TopicPartition(GROUP_METADATA_TOPIC, broker.groups.partition_for(group_id))
    config = broker.replicas.partition(partition).log.config
    try:
        for size in sizes:
            if size > min(config.max_message_bytes, config.segment_bytes):
                raise KafkaError(ErrorCode.MESSAGE_TOO_LARGE)
            await give_way()
    except ValueError as error:  # a string is too long for its record
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR) from error
