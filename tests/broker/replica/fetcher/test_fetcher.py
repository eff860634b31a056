"""The replica fetcher sends the same requests as an Apache Kafka follower, and handles a Kafka leader's responses."""

from collections.abc import Iterator, Sequence
from copy import copy
from logging import INFO
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.directory.checkpoints import RECOVERY_POINT
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.replica.fetcher.fetcher import Fetcher, FetcherSettings, LeaderRequest
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.topic_stats import TopicStats
from pykbroker.clock import ManualClock
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header, decode_response_header
from pykbroker.protocol.messages.fetch import (
    EpochEndOffset,
    FetchableTopicResponse,
    FetchRequest,
    FetchResponse,
    PartitionData,
)
from pykbroker.protocol.messages.list_offsets import (
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pykbroker.protocol.sentinels import EARLIEST, LATEST
from tests.support.golden_data import golden_lines
from tests.support.memory_replicas import UnsyncedFiles, partition_image
from tests.support.topic_logs import NOW, topic_config
from tests.support.topic_logs import batch as build

LEADER = 9


def batch(timestamps: Sequence[int] = (NOW,), base_offset: int = 0, leader_epoch: int = 0) -> bytearray:
    return build(timestamps, base_offset=base_offset, leader_epoch=leader_epoch)


class Throttle:
    def __init__(self) -> None:
        self.throttled: set[Partition] = set()
        self.exceeded = False
        self.recorded = 0

    def is_throttled(self, partition: Partition) -> bool:
        return partition in self.throttled

    def is_exceeded(self) -> bool:
        return self.exceeded

    def record(self, count: int) -> None:
        self.recorded += count


class FetcherEnvironment:
    """Implements fetcher.Environment, with one fetcher and the logs that it writes to."""

    def __init__(self, folder: Path, node_id: int = 1) -> None:
        self.node_id = node_id
        self.broker_epoch = 7
        self.metadata_version = 30
        self.clock = ManualClock()
        self.settings = FetcherSettings()
        self.truncation = self.logs = LogManager([str(folder / "data")], clock=self.clock, files=UnsyncedFiles())
        self.logs.open(node_id=node_id, cluster_id=None, new_cluster_id=lambda: str(Uuid.random()))
        self.logs.load(lambda topic: topic_config())
        self.follower_throttle = Throttle()
        self.fetcher = Fetcher(LEADER, 0, self)
        self.failed: list[Partition] = []
        self.fetcher.on_failed = self.failed.append
        self.now = 100.0

    def partition(self, name: str, index: int = 0, topic_id: Uuid | None = None, epoch: int = 5) -> Partition:
        tp = TopicPartition(name, index)
        log = self.logs.create(tp, topic_id or Uuid.random(), topic_config())
        assert log.topic_id is not None
        image = partition_image(LEADER, epoch)._replace(replicas=(LEADER, self.node_id), isr=(LEADER,))
        partition = Partition(tp, log.topic_id, self.node_id, log, image, TopicStats())
        assert partition.apply(image)
        return partition

    def follow(self, name: str = "t", *batches: bytearray, **fields: Any) -> Partition:
        partition = self.partition(name, **fields)
        for one in batches:
            append_as_follower(partition.log, one, 0)
        self.fetcher.add(partition)
        return partition

    def ask(self) -> FetchRequest:
        asked = self.fetcher.next_request(self.now)
        assert asked is not None
        assert isinstance(asked.request, FetchRequest)
        return asked.request

    def answer(self, *rows: tuple[Partition, PartitionData], session_id: int = 77, error_code: int = 0) -> None:
        topics = []
        for partition, row in rows:
            row.partition_index = partition.topic_partition.partition
            topics.append(FetchableTopicResponse(topic_id=partition.topic_id, partitions=[row]))
        response = FetchResponse(session_id=session_id, error_code=error_code, responses=topics)
        self.fetcher.on_response(response, self.now)


@pytest.fixture
def env(tmp_path: Path) -> Iterator[FetcherEnvironment]:
    env = FetcherEnvironment(tmp_path)
    yield env
    env.logs.release()


def requested(request: FetchRequest) -> list[tuple[int, int, int]]:
    """Returns (partition, offset, last fetched epoch) for each partition in the request."""
    return [
        (row.partition, row.fetch_offset, row.last_fetched_epoch) for one in request.topics for row in one.partitions
    ]


def row(records: bytes | bytearray = b"", high_watermark: int = 0, **fields: Any) -> PartitionData:
    fields.setdefault("log_start_offset", 0)
    return PartitionData(high_watermark=high_watermark, records=records, **fields)


# Recorded Apache Kafka traffic


def conversation(name: str, follower: int) -> Iterator[tuple[int, bytes, bytes]]:
    """Yields (connection, request frame, response frame) for each recorded fetch of one Kafka follower."""
    requests: dict[int, bytes] = {}
    leader = str(3 - follower)
    lines = golden_lines(f"conversations/{name}.jsonl.gz")
    next(lines)
    for line in lines:
        if line["key"] == ApiKey.FETCH and line.get("to", leader) == leader:
            if line["dir"] == ">":
                requests[line["conn"]] = bytes.fromhex(line["hex"])
            elif line["conn"] in requests:
                yield line["conn"], requests.pop(line["conn"]), bytes.fromhex(line["hex"])


@pytest.mark.parametrize(
    ("name", "follower", "count"),
    [
        ("kraft-interbroker-1", 2, 40),
        ("kraft-interbroker-2", 1, 40),
        ("kraft-4.4-interbroker", 1, 19),
        ("kraft-4.4-interbroker", 2, 20),
    ],
)
def test_requests_match_those_of_a_kafka_follower(name: str, follower: int, count: int, tmp_path: Path) -> None:
    """Given the same partitions and responses, every request is identical to Kafka's, byte for byte."""
    env = FetcherEnvironment(tmp_path, node_id=follower)
    connection, compared = None, 0
    for at, frame, answer in conversation(name, follower):
        header = decode_request_header(frame)
        position = header.body_position
        expected, _ = FetchRequest.decode(frame, header.api_version, position)
        if at != connection:
            connection = at
            env.fetcher = Fetcher(LEADER, 0, env)
        env.broker_epoch = expected.replica_state.replica_epoch
        take_over_assignment(env, expected)
        asked = env.fetcher.next_request(env.now)
        assert asked is not None
        assert (asked.api_key, asked.version) == (ApiKey.FETCH, header.api_version)
        assert bytes(asked.request.encode(asked.version)).hex() == frame[position:].hex(), (asked.request, expected)
        _, position = decode_response_header(answer, ApiKey.FETCH, asked.version)
        env.fetcher.on_response(FetchResponse.decode(answer, asked.version, position)[0], env.now)
        env.now += 10  # past any backoff
        compared += 1
    assert compared >= count
    assert not env.failed
    env.logs.release()


def take_over_assignment(env: FetcherEnvironment, expected: FetchRequest) -> None:
    """Applies the metadata changes that the recorded broker must have seen before it sent `expected`."""
    followers = env.fetcher.followers
    for topic in expected.forgotten_topics_data:
        env.fetcher.remove([(topic.topic_id, index) for index in topic.partitions])
    for topic in expected.topics:
        for wanted in topic.partitions:
            key = (topic.topic_id, wanted.partition)
            known = followers.get(key)
            if known is not None and known.leader_epoch == wanted.current_leader_epoch:
                continue
            name = topic.topic_id.hex()
            partition = env.partition(name, wanted.partition, topic.topic_id, wanted.current_leader_epoch)
            log = partition.log
            if log.log_end_offset != wanted.fetch_offset or log.leader_epochs.latest_epoch() is None:
                log.truncate_fully_and_start_at(wanted.fetch_offset)
                log.log_start_offset = wanted.log_start_offset
                log.leader_epochs.assign(wanted.last_fetched_epoch, wanted.log_start_offset)
                log.update_high_watermark(wanted.fetch_offset)
            env.fetcher.add(partition)


# Sessions


def test_incremental_requests_list_only_changed_partitions(env: FetcherEnvironment) -> None:
    first, second = env.follow("a"), env.follow("b")
    request = env.ask()
    assert (request.session_id, request.session_epoch, requested(request)) == (0, 0, [(0, 0, -1), (0, 0, -1)])
    assert (request.replica_state.replica_id, request.replica_state.replica_epoch, request.replica_id) == (1, 7, -1)
    env.answer((first, row(batch(leader_epoch=3))), (second, row()))
    request = env.ask()
    assert (request.session_id, request.session_epoch, requested(request)) == (77, 1, [(0, 1, 3)])
    env.answer()
    request = env.ask()
    assert (request.session_epoch, request.topics) == (2, [])
    env.answer()
    env.fetcher.remove([(second.topic_id, 0)])
    request = env.ask()
    assert [(one.topic_id, one.partitions) for one in request.forgotten_topics_data] == [(second.topic_id, [0])]


@pytest.mark.parametrize(
    ("code", "session"), [(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0), (ErrorCode.INVALID_FETCH_SESSION_EPOCH, 77)]
)
def test_a_lost_session_is_reopened(env: FetcherEnvironment, code: int, session: int) -> None:
    """The retry is immediate, and it closes the old session if the leader may still have it."""
    partition = env.follow()
    env.ask()
    env.answer((partition, row()))
    env.ask()
    env.answer(session_id=0, error_code=code)
    request = env.ask()
    assert (request.session_id, request.session_epoch, requested(request)) == (session, 0, [(0, 0, -1)])
    env.answer(session_id=0, error_code=code)
    assert env.fetcher.next_request(env.now) is None, "it is not the session"
    assert env.fetcher.next_time(env.now) == env.now + 1


def test_a_top_level_error_causes_a_backoff(env: FetcherEnvironment) -> None:
    partition = env.follow()
    env.ask()
    env.answer((partition, row()))
    env.ask()
    env.answer(session_id=0, error_code=ErrorCode.UNKNOWN_SERVER_ERROR)
    assert env.fetcher.next_request(env.now) is None
    env.now += 1
    assert requested(env.ask()) == [(0, 0, -1)]


def test_a_failed_request_causes_a_backoff_and_a_full_fetch(env: FetcherEnvironment) -> None:
    env.follow()
    env.ask()
    env.fetcher.on_failure("gone", env.now)
    assert env.fetcher.next_request(env.now) is None
    assert env.fetcher.next_time(env.now) == env.now + 1
    env.now += 1
    assert requested(env.ask()) == [(0, 0, -1)]


def test_only_one_request_is_in_flight(env: FetcherEnvironment) -> None:
    env.follow()
    env.ask()
    assert env.fetcher.next_request(env.now) is None
    env.follow("u")
    assert env.fetcher.next_request(env.now) is None, "it waits for the answer under way"


def test_a_response_for_a_removed_partition_is_ignored(env: FetcherEnvironment) -> None:
    partition, other = env.follow("a"), env.follow("b")
    env.ask()
    env.fetcher.remove([(partition.topic_id, 0)])
    env.answer((partition, row(batch())), (other, row(batch())))
    assert (partition.log.log_end_offset, other.log.log_end_offset) == (0, 1)


def test_a_response_from_before_the_partition_was_readded_is_ignored(env: FetcherEnvironment) -> None:
    partition = env.follow()
    env.ask()
    append_as_follower(partition.log, batch(leader_epoch=4), 0)
    partition.apply(partition.image._replace(leader_epoch=6))
    env.fetcher.add(partition)
    env.answer((partition, row(batch(leader_epoch=5))))
    assert partition.log.log_end_offset == 1
    assert requested(env.ask()) == [(0, 1, 4)]


# A leader that does not know of its election yet


def backoff_after(env: FetcherEnvironment, partition: Partition, code: int = ErrorCode.UNKNOWN_LEADER_EPOCH) -> int:
    """Fails a fetch of the only partition, and waits until it is due again. Returns that wait in milliseconds."""
    start = env.now
    env.ask()
    env.answer((partition, row(error_code=code)))
    assert env.ask().forgotten_topics_data
    env.answer(session_id=0)
    assert env.fetcher.next_request(env.now) is None
    env.now = env.fetcher.next_time(env.now)
    return round((env.now - start) * 1000)


@pytest.mark.parametrize("code", [ErrorCode.UNKNOWN_LEADER_EPOCH, ErrorCode.NOT_LEADER_OR_FOLLOWER])
def test_the_backoff_for_a_leader_that_is_behind_doubles_without_log_lines(
    env: FetcherEnvironment, code: int, caplog: pytest.LogCaptureFixture
) -> None:
    partition = env.follow()
    caplog.clear()
    with caplog.at_level(INFO):
        backoffs = [backoff_after(env, partition, code) for _ in range(9)]
    assert backoffs == [10, 20, 40, 80, 160, 320, 640, 1000, 1000]
    assert not caplog.records


def test_a_success_or_a_new_leader_epoch_resets_the_backoff(env: FetcherEnvironment) -> None:
    partition = env.follow()
    assert [backoff_after(env, partition) for _ in range(2)] == [10, 20]
    env.ask()
    env.answer((partition, row()))
    assert [backoff_after(env, partition) for _ in range(2)] == [10, 20]
    partition.apply(partition.image._replace(leader_epoch=6))
    env.fetcher.add(partition)
    assert backoff_after(env, partition) == 10


def test_another_error_gets_the_full_backoff(env: FetcherEnvironment) -> None:
    partition = env.follow()
    assert backoff_after(env, partition) == 10
    assert backoff_after(env, partition, ErrorCode.KAFKA_STORAGE_ERROR) == 1000


def test_a_long_poll_ends_with_the_short_backoff_and_the_partition_rejoins_the_session(env: FetcherEnvironment) -> None:
    env.now = 0.0  # avoids rounding errors
    late, other = env.follow("a"), env.follow("b")
    env.ask()
    env.answer((late, row(error_code=ErrorCode.UNKNOWN_LEADER_EPOCH)), (other, row()))
    request = env.ask()
    assert (request.max_wait_ms, request.session_epoch, request.topics) == (10, 1, [])
    assert [topic.topic_id for topic in request.forgotten_topics_data] == [late.topic_id]
    env.now = 0.0095
    env.answer((other, row(batch())))
    assert env.ask().max_wait_ms == 1, "a wait of 0 would be a busy loop"
    env.now += 0.001
    env.answer()
    request = env.ask()
    assert (request.max_wait_ms, request.session_id, request.session_epoch) == (500, 77, 3)
    assert [topic.topic_id for topic in request.topics] == [late.topic_id]
    env.answer((late, row(batch())))
    assert late.log.log_end_offset == 1


def test_a_leader_that_stays_behind_gets_the_usual_long_polls_again(env: FetcherEnvironment) -> None:
    late, other = env.follow("a"), env.follow("b")
    env.ask()
    env.answer((late, row()), (other, row()))
    waits = []
    for _ in range(40):
        request = env.ask()
        if (late.topic_id, 0) in env.fetcher.session.partitions:
            env.answer((late, row(error_code=ErrorCode.UNKNOWN_LEADER_EPOCH)))
        else:
            waits.append(request.max_wait_ms)
            env.now += request.max_wait_ms / 1000 + 0.0001
            env.answer()
    assert waits[:8] == pytest.approx([10, 20, 40, 80, 160, 320, 500, 140], abs=1)
    assert set(waits[8:]) == {500}


def test_a_fixed_backoff_is_not_shortened_and_ends_no_long_poll(env: FetcherEnvironment) -> None:
    env.settings = FetcherSettings(backoff=0.2, is_backoff_adaptive=False)
    partition = env.follow()
    assert [backoff_after(env, partition) for _ in range(2)] == [200, 200]
    other = env.follow("other")
    env.ask()
    env.answer((partition, row(error_code=ErrorCode.UNKNOWN_LEADER_EPOCH)), (other, row()))
    assert env.ask().max_wait_ms == 500


# OFFSET_OUT_OF_RANGE


def looked_up(env: FetcherEnvironment, timestamp: int) -> LeaderRequest:
    asked = env.fetcher.next_request(env.now)
    assert asked is not None
    assert isinstance(asked.request, ListOffsetsRequest)
    assert (asked.request.replica_id, asked.version) == (1, 11)
    wanted = asked.request.topics[0].partitions[0]
    assert (wanted.timestamp, wanted.current_leader_epoch) == (timestamp, 5)
    return asked


def respond_with_offset(env: FetcherEnvironment, offset: int, error_code: int = 0) -> None:
    rows = [ListOffsetsPartitionResponse(partition_index=0, offset=offset, error_code=error_code)]
    env.fetcher.on_response(ListOffsetsResponse(topics=[ListOffsetsTopicResponse("t", rows)]), env.now)


def out_of_range(env: FetcherEnvironment, *batches: bytearray) -> Partition:
    partition = env.follow("t", *batches)
    env.ask()
    env.answer((partition, row(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)))
    return partition


def test_the_log_is_truncated_to_a_shorter_leader_log(env: FetcherEnvironment) -> None:
    partition = out_of_range(env, batch((1, 2)), batch((3, 4), base_offset=2))
    looked_up(env, LATEST)
    respond_with_offset(env, 2)
    assert partition.log.log_end_offset == 2
    assert requested(env.ask()) == [(0, 2, 0)]


@pytest.mark.parametrize(("start", "expected"), [(50, 50), (1, 2)])
def test_the_log_restarts_if_the_leaders_log_starts_after_its_end(
    env: FetcherEnvironment, start: int, expected: int
) -> None:
    """If the leader's log starts before our log end, fetching continues at the current offset."""
    partition = out_of_range(env, batch((1, 2)))
    looked_up(env, LATEST)
    respond_with_offset(env, 90)
    looked_up(env, EARLIEST)
    respond_with_offset(env, start)
    assert partition.log.log_end_offset == expected
    follower = env.fetcher.followers[partition.topic_id, 0]
    assert (follower.fetch_offset, follower.lag, follower.lookup) == (expected, 90 - expected, None)


def test_a_list_offsets_error_is_retried_unless_the_epoch_is_fenced(env: FetcherEnvironment) -> None:
    out_of_range(env)
    looked_up(env, LATEST)
    respond_with_offset(env, -1, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    request = env.fetcher.next_request(env.now)
    assert request is not None
    assert isinstance(request.request, FetchRequest)
    assert request.request.forgotten_topics_data, "it leaves the session meanwhile"
    env.answer(session_id=0)
    assert env.fetcher.next_request(env.now) is None
    env.now += 1
    looked_up(env, LATEST)
    respond_with_offset(env, -1, ErrorCode.FENCED_LEADER_EPOCH)
    assert [str(one.topic_partition) for one in env.failed] == ["t-0"]


# Throttles and errors


def test_a_lagging_throttled_replica_is_not_fetched_over_the_quota(env: FetcherEnvironment) -> None:
    slow, other = env.follow("a"), env.follow("b")
    env.follower_throttle.throttled.add(slow)
    env.ask()
    data = batch()
    env.answer((slow, row(data, 10)), (other, row(data, 10)))
    assert env.follower_throttle.recorded == len(data)
    env.follower_throttle.exceeded = True
    request = env.ask()
    assert [one.topic_id for one in request.forgotten_topics_data] == [slow.topic_id]
    env.answer()
    env.follower_throttle.exceeded = False
    assert [one.topic_id for one in env.ask().topics] == [slow.topic_id]


def test_a_caught_up_replica_is_not_throttled(env: FetcherEnvironment) -> None:
    """Throttling it would push it out of the ISR."""
    partition = env.follow()
    env.follower_throttle.throttled.add(partition)
    env.ask()
    env.answer((partition, row(batch(), 1)))
    env.follower_throttle.exceeded = True
    assert requested(env.ask()) == [(0, 1, 0)]


def test_the_throttle_is_rechecked_when_all_partitions_are_throttled(env: FetcherEnvironment) -> None:
    partition = env.follow()
    env.follower_throttle.throttled.add(partition)
    env.follower_throttle.exceeded = True
    assert env.fetcher.next_request(env.now) is None
    assert env.fetcher.next_time(env.now) == env.now + 1
    env.follower_throttle.exceeded = False
    assert requested(env.ask()) == [(0, 0, -1)]


def test_a_failed_partition_is_removed_from_the_session(env: FetcherEnvironment) -> None:
    partition, other = env.follow("a"), env.follow("b")
    env.ask()
    env.answer((partition, row(error_code=ErrorCode.FENCED_LEADER_EPOCH)), (other, row()))
    assert env.failed == [partition]
    request = env.ask()
    assert [one.topic_id for one in request.forgotten_topics_data] == [partition.topic_id]


def test_fenced_partitions_are_logged_in_one_info_line(
    env: FetcherEnvironment, caplog: pytest.LogCaptureFixture
) -> None:
    """Leaders move during every graceful shutdown, so this is not a warning."""
    partitions = [env.follow(f"t{number}") for number in range(7)]
    env.ask()
    caplog.clear()
    with caplog.at_level(INFO):
        env.answer(*((one, row(error_code=ErrorCode.FENCED_LEADER_EPOCH)) for one in partitions))
    assert [(record.levelno, record.getMessage()) for record in caplog.records] == [
        (
            INFO,
            f"<Fetcher 0 of leader {LEADER}>: t0-0, t1-0, t2-0, t3-0, t4-0 and 2 more: stopped fetching until the "
            "leader epoch changes (fenced, waiting for new metadata)",
        )
    ]
    assert env.failed == partitions


def test_a_diverging_log_is_truncated_and_fetched_again(env: FetcherEnvironment) -> None:
    partition = env.follow("t", batch((1, 2), leader_epoch=1), batch((3,), base_offset=2, leader_epoch=2))
    assert requested(env.ask()) == [(0, 3, 2)]
    env.answer((partition, row(diverging_epoch=EpochEndOffset(epoch=1, end_offset=2))))
    assert partition.log.log_end_offset == 2
    assert requested(env.ask()) == [(0, 2, 1)]


def test_a_response_that_truncates_many_logs_writes_one_checkpoint(
    env: FetcherEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The checkpoint lists every log of the directory, and a leader's crash may truncate thousands."""
    partitions = [env.follow(name, batch((1, 2), leader_epoch=1), batch((3,), 2, 2)) for name in ("t", "u", "v")]
    for partition in partitions:
        partition.log.flush()
    env.logs.checkpoint_recovery_points()
    checkpoints = env.logs.directories[0].checkpoints
    written, write = [], checkpoints.write
    monkeypatch.setattr(checkpoints, "write", lambda name, logs: (written.append(name), write(name, logs)))
    env.ask()
    cut = row(diverging_epoch=EpochEndOffset(epoch=1, end_offset=2))
    env.answer(*((partition, copy(cut)) for partition in partitions))
    assert written == [RECOVERY_POINT]
    # It is written before the next append. Otherwise recovery after a crash would treat new records as synced.
    assert checkpoints.read(RECOVERY_POINT) == {partition.topic_partition: 2 for partition in partitions}


def test_a_closed_fetcher_sends_no_requests(env: FetcherEnvironment) -> None:
    env.follow()
    env.fetcher.close()
    assert env.fetcher.next_request(env.now) is None
    assert not env.fetcher.followers
