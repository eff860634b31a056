"""Finds the partitions with records or an error in a sampled Fetch response.

That takes a fraction of the time for decoding the response, in which most partitions usually have neither.
"""

import re
from functools import lru_cache
from struct import Struct
from typing import NamedTuple

from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.arrays import read_tags
from pykbroker.protocol.fast_fetch import FLEXIBLE_FROM, TOPIC_IDS_FROM
from pykbroker.protocol.headers import decode_response_header
from pykbroker.protocol.primitives import read_compact_string, read_length
from pykbroker.workbench.diagnostics.requests import SampledResponse

_TOP = Struct(">4xh4x")  # the error code, between the throttle time and the session id
_PARTITION = Struct(">ih24xB")  # index, error code, and the first byte of the count of aborted transactions
_ABORTED_BYTES = 16
_READ_REPLICA_BYTES = 4
# Matches partitions without an error, aborted transactions, records and tags.
_QUIET = re.compile(rb"(?:.{4}\0\0.{24}[\0\1].{4}[\0\1]\0)*", re.DOTALL).match
_QUIET_BYTES = 37

Outcome = tuple[int, int, int]  # partition, error code, bytes of records


class Outcomes(NamedTuple):
    """`topics` has the name, the id and the partitions with records or an error. A version has names or ids."""

    error_code: int
    topics: list[tuple[str, Uuid, list[Outcome]]]

    @property
    def has_errors(self) -> bool:
        return bool(self.error_code) or any(code for _, _, entries in self.topics for _, code, _ in entries)


@lru_cache(maxsize=1)  # The result is cached, because several rules read the same response.
def outcomes(sampled: SampledResponse) -> Outcomes | None:
    """Returns None if the response is large or absent."""
    version = sampled.sampled_request.version
    if version >= FLEXIBLE_FROM:
        frame = sampled.sampled_request.response_frame
        return (
            read_outcomes(frame, version, decode_response_header(frame, sampled.key, version, 4)[1]) if frame else None
        )
    if (response := sampled.response) is None:
        return None
    topics = []
    for topic in response.responses:
        entries = [(entry.partition_index, entry.error_code, len(entry.records or b"")) for entry in topic.partitions]
        if news := [entry for entry in entries if any(entry[1:])]:
            topics.append((topic.topic, topic.topic_id, news))
    return Outcomes(response.error_code, topics)


def read_outcomes(frame: bytes, version: int, pos: int) -> Outcomes:
    """Reads a response body of a flexible version. This broker has encoded it, so it is well-formed."""
    result = Outcomes(_TOP.unpack_from(frame, pos)[0], [])
    count, pos = read_length(frame, pos + _TOP.size)
    for _ in range(count - 1):
        if version >= TOPIC_IDS_FROM:
            name, topic_id, pos = "", Uuid(frame[pos : pos + 16]), pos + 16
        else:
            (name, pos), topic_id = read_compact_string(frame, pos), ZERO_UUID
        entries, pos = _read_partitions(frame, pos)
        if entries:
            result.topics.append((name, topic_id, entries))
        pos = read_tags(frame, pos)[1] if frame[pos] else pos + 1
    return result


def _read_partitions(frame: bytes, pos: int) -> tuple[list[Outcome], int]:
    entries = []
    count, pos = read_length(frame, pos)
    left = count - 1  # Compact counts and lengths are one too high, and 0 is null.
    while left:
        if (quiet := _QUIET(frame, pos, pos + left * _QUIET_BYTES)) and quiet.end() > pos:
            left -= (quiet.end() - pos) // _QUIET_BYTES
            pos = quiet.end()
            continue
        left -= 1
        index, code, aborted = _PARTITION.unpack_from(frame, pos)
        pos += _PARTITION.size
        if aborted > 1:
            aborted, pos = read_length(frame, pos - 1)
            for _ in range(aborted - 1):
                pos = read_tags(frame, pos + _ABORTED_BYTES)[1]
        pos += _READ_REPLICA_BYTES
        length, pos = read_length(frame, pos) if frame[pos] > 1 else (1, pos + 1)
        if code or length > 1:
            entries.append((index, code, length - 1))
        pos += length - 1
        pos = read_tags(frame, pos)[1] if frame[pos] else pos + 1
    return entries, pos
