"""Large request frames of every API, in the order in which the flood test and its benchmark send them."""

import struct
from collections.abc import Callable, Iterator

from pykbroker.broker.dispatch.served import SERVED, TELEMETRY
from pykbroker.broker.dispatch.session import MAX_CONTROL_REQUEST_BYTES
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.damage import MAX_ELEMENTS
from pykbroker.protocol.enums import CoordinatorType
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest, CreateTopicsResponse
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from tests.flood.requests import ClusterContents, Shape, large_request

TOPICS, FULL_TOPICS = 300, 3000
MAX_CREATED_TOPICS = 4900  # topics; each takes two of the 10,000 records that one controller operation may write
ROWS = 5000
NEIGHBOURS_TOPIC = "small"
# These APIs change the cluster's membership, and have no arrays.
LEFT_OUT = {"AddRaftVoter", "RemoveRaftVoter", "UnregisterBroker", "UnregisterController"}
# These APIs get at most one array's worth of entries. Produce allows no more, and a coordinator that handles each entry
# separately would take minutes for a million.
ROW_BY_ROW = {
    "Produce",
    "AlterShareGroupOffsets",
    "DeleteShareGroupState",
    "DescribeShareGroupOffsets",
    "InitializeShareGroupState",
    "ReadShareGroupState",
    "ReadShareGroupStateSummary",
    "WriteShareGroupState",
}
# These APIs delete what the others use, so they go last.
LAST = ["DeleteRecords", "OffsetDelete", "DeleteGroups", "DeleteTopics"]
# Many topics with one partition each, one with many, many with many, and many unknown ones.
SHAPES: list[Callable[[int], Shape]] = [
    Shape,
    lambda rows: Shape(1, rows),
    lambda rows: Shape(max(rows // 100, 1), 100),
    lambda rows: Shape(rows, new="nobody"),
]


def framed(request: Message, version: int) -> bytes:
    out = bytearray(4)
    encode_request_header(out, request.API_KEY, version, 1, "flood")
    request.encode_into(out, version)
    struct.pack_into(">i", out, 0, len(out) - 4)
    return bytes(out)


def apis() -> dict[str, int]:
    """Returns the highest version of each API, by name."""
    versions = {API_TABLE[key].name: API_TABLE[key].max_version for key in (*SERVED, *TELEMETRY)}
    names = [name for name in versions if name not in LEFT_OUT and name not in LAST] + LAST
    return {name: versions[name] for name in names}


def topics_request(topics: int) -> CreateTopicsRequest:
    """Creates the neighbour's topic, `topics` topics of one partition, and one topic of `topics` partitions."""
    names = [NEIGHBOURS_TOPIC, "t0", "wide", *(f"t{number}" for number in range(1, topics))]
    wanted = [
        CreatableTopic(name=name, num_partitions=topics if name == "wide" else 1, replication_factor=1)
        for name in names
    ]
    return CreateTopicsRequest(topics=wanted, timeout_ms=30_000)


def coordinator_requests() -> list[FindCoordinatorRequest]:
    """Each creates the internal topic of one kind of coordinator."""
    return [
        FindCoordinatorRequest(key_type=kind, coordinator_keys=["t:AAAAAAAAAAAAAAAAAAAAAA:0"])
        for kind in CoordinatorType
    ]


def contents_of(created: CreateTopicsResponse) -> ClusterContents:
    topics = {row.name: row.topic_id for row in created.topics if row.name != NEIGHBOURS_TOPIC}
    return ClusterContents(topics, [f"g{number}" for number in range(ROWS)])


def frames(api: str, version: int, contents: ClusterContents, is_full: bool) -> Iterator[bytes]:
    """Yields requests of ROWS entries or, if `is_full`, of the largest size that the broker accepts."""
    if api == "CreateTopics":
        yield framed(
            large_request(api, version, contents, Shape(MAX_CREATED_TOPICS if is_full else TOPICS, new="new")), version
        )
    if api == "DeleteTopics":  # each topic once
        yield framed(large_request(api, version, contents, Shape(len(contents.topics))), version)
    if api != "CreateTopics" or is_full:
        for shape in SHAPES:
            yield _large_frame(api, version, contents, shape, is_full)


def _large_frame(
    api: str, version: int, contents: ClusterContents, shape: Callable[[int], Shape], is_full: bool
) -> bytes:
    def frame(rows: int) -> bytes:
        return framed(large_request(api, version, contents, shape(rows)), version)

    if not is_full:
        return frame(ROWS)
    few, more = len(frame(1000)), len(frame(2000))
    fitting = int(0.97 * 1000 * (MAX_CONTROL_REQUEST_BYTES - few) / max(more - few, 1))
    most = MAX_ELEMENTS - 1 if api in ROW_BY_ROW or shape is not SHAPES[2] else 100 * (MAX_ELEMENTS - 1)
    rows = min(fitting, most)
    while len(data := frame(rows)) > MAX_CONTROL_REQUEST_BYTES:  # later names are longer
        rows = int(0.97 * rows * MAX_CONTROL_REQUEST_BYTES / len(data))
    return data
