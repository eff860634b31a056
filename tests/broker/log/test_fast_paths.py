"""After any history, the tail positions and `gapless_from` agree with what reading the segments finds."""

from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from hypothesis import example, given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.tail_positions import CAPACITY
from pykbroker.broker.log.unified_log import UnifiedLog
from tests.broker.log.cleaner.cleaners import clean, end_transaction, put_transactional
from tests.support.topic_logs import NOW, append, batch, open_log

STEPS = "produce", "write", "follow", "follow a gap", "follow compacted", "commit", "roll", "cut", "clean", "restart"
HISTORIES = st.lists(st.tuples(st.sampled_from(STEPS), st.integers(1, 4)), min_size=4, max_size=14)
PRODUCER_IDS = count()


def opened(folder: Path) -> UnifiedLog:
    return open_log(folder, cleanup_policy=["compact"], index_interval_bytes=200)


def take(log: UnifiedLog, step: str, number: int) -> UnifiedLog:
    end, times = log.log_end_offset, [NOW] * number
    match step:
        case "produce":
            append(log, batch(times), origin="client")
        case "write":
            append(log, batch(times) + batch())
        case "follow":
            append_as_follower(log, batch(times, base_offset=end) + batch(base_offset=end + number), NOW)
        case "follow a gap":
            append_as_follower(log, batch(base_offset=end + number), NOW)
        case "follow compacted":
            append_as_follower(log, batch(base_offset=end, last_offset=end + number), NOW)
        case "commit":
            put_transactional(log, producer_id := next(PRODUCER_IDS), (b"k", b"v"))
            end_transaction(log, producer_id, commit=True)
        case "roll":
            log.roll(NOW)
        case "cut":
            log.truncate_to(max(end - number, 0))
        case "clean":
            log.update_high_watermark(end)
            log.roll(NOW)
            clean(log)
        case "restart":
            log.close()
            return opened(Path(log.directory))
    return log


def check_positions(log: UnifiedLog) -> None:
    for segment in log.segments:
        for offset in range(segment.base_offset, log.last_offset_of(segment) + 2):
            found = segment.find(offset)
            assert segment.locate(offset) == (found and (found.position, found.size))


def check_gapless(log: UnifiedLog) -> None:
    headers = [each.header for segment in log.segments for each in segment.batches(0)]
    whole = [each for each in headers if not each.is_control and each.record_count == each.last_offset_delta + 1]
    with_record = {offset for header in whole for offset in range(header.base_offset, header.next_offset)}
    assert with_record >= set(range(log.gapless_from, log.log_end_offset))


@settings(max_examples=40, deadline=None)
@given(HISTORIES)
@example([("produce", 1), ("produce", 2), ("clean", 1), ("produce", 1)])
@example([("write", 1), ("write", 2), ("cut", 4), ("produce", 4), ("commit", 1), ("follow a gap", 1)])
def test_fast_paths_agree_with_the_segments(history: list[tuple[str, int]]) -> None:
    with TemporaryDirectory() as folder:
        log = opened(Path(folder, "t-0"))
        for step, number in history:
            log = take(log, step, number)
            check_positions(log)
            check_gapless(log)


def test_positions_agree_after_the_oldest_are_forgotten(tmp_path: Path) -> None:
    log = opened(tmp_path / "t-0")
    for number in range(CAPACITY + 5):
        take(log, "produce", number % 2 + 1)
    check_positions(log)
    assert log.gapless_from == 0
