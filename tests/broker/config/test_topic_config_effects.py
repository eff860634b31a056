"""Every topic config of Kafka 4.4.0 has a test that shows its effect, or is listed as having none."""

import re
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import TOPIC
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.broker.log.cleaner.manager import to_clean
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from tests.support.golden_data import golden_path
from tests.support.topic_logs import NOW, append, batch, open_log, topic_config

TESTS = Path(__file__).parents[1]
NOT_HERE = "no effect"
# For each config, the file and function of a test that fails if the config is ignored.
EFFECTS = {
    "cleanup.policy": ("log/test_retention.py", "test_compact_delete_topic_also_applies_retention_ms"),
    "compression.gzip.level": (
        "config/test_topic_config_effects.py",
        "test_higher_compression_level_gives_a_smaller_log",
    ),
    "compression.lz4.level": (
        "config/test_topic_config_effects.py",
        "test_higher_compression_level_gives_a_smaller_log",
    ),
    "compression.type": ("log/test_validator.py", "test_batch_is_recompressed_to_the_topic_compression_type"),
    "compression.zstd.level": (
        "config/test_topic_config_effects.py",
        "test_higher_compression_level_gives_a_smaller_log",
    ),
    "delete.retention.ms": (
        "log/cleaner/test_cleaner.py",
        "test_tombstone_is_kept_until_delete_retention_ms_has_passed",
    ),
    "file.delete.delay.ms": ("log/test_local_log.py", "test_files_are_deleted_after_file_delete_delay_ms"),
    "flush.messages": ("log/test_unified_log.py", "test_log_is_flushed_after_flush_messages"),
    "flush.ms": ("log/test_housekeeping_loop.py", "test_log_is_flushed_after_flush_ms"),
    "index.interval.bytes": ("log/test_segment.py", "test_entry_is_added_once_the_index_interval_is_exceeded"),
    "internal.segment.bytes": ("config/test_dynamic.py", "test_internal_segment_bytes_allows_small_segments"),
    "max.compaction.lag.ms": (
        "log/cleaner/test_manager.py",
        "test_log_is_due_when_its_oldest_dirty_record_exceeds_the_lag",
    ),
    "max.decompressed.message.bytes": ("log/test_validator.py", "test_oversized_compressed_record_is_rejected"),
    "max.message.bytes": ("log/test_validator.py", "test_size_limit_applies_before_and_after_recompression"),
    "message.timestamp.after.max.ms": (
        "config/test_topic_config_effects.py",
        "test_timestamp_outside_the_allowed_range_is_rejected",
    ),
    "message.timestamp.before.max.ms": (
        "config/test_topic_config_effects.py",
        "test_timestamp_outside_the_allowed_range_is_rejected",
    ),
    "message.timestamp.type": ("log/test_validator.py", "test_log_append_time_is_written_into_the_header"),
    "min.cleanable.dirty.ratio": (
        "config/test_topic_config_effects.py",
        "test_min_cleanable_dirty_ratio_decides_whether_a_log_is_due",
    ),
    "min.compaction.lag.ms": (
        "log/cleaner/test_manager.py",
        "test_range_excludes_records_younger_than_min_compaction_lag",
    ),
    "min.insync.replicas": (
        "handlers/broker/test_produce_waiting.py",
        "test_below_min_isr_returns_not_enough_replicas",
    ),
    "preallocate": ("log/test_preallocated.py", "test_file_keeps_its_full_size_until_the_segment_is_sealed"),
    "retention.bytes": ("log/test_retention.py", "test_segments_are_deleted_while_retention_bytes_would_remain"),
    "retention.ms": ("log/test_retention.py", "test_segment_expires_by_its_largest_timestamp"),
    "segment.bytes": ("log/test_segment.py", "test_segment_rolls_when_it_would_exceed_segment_bytes"),
    "segment.index.bytes": ("log/test_segment.py", "test_segment_rolls_when_an_index_is_full"),
    "segment.jitter.ms": ("log/test_segment.py", "test_jitter_rolls_earlier"),
    "segment.ms": ("log/test_segment.py", "test_segment_rolls_when_batch_timestamps_exceed_segment_ms"),
    "unclean.leader.election.enable": ("controller", "unclean"),
    # There is no tiered storage. Enabling it is rejected with Kafka's message, so the related configs have no effect.
    "remote.storage.enable": ("config/test_validate.py", "test_invalid_topic_config_is_rejected"),
    "remote.log.copy.disable": NOT_HERE,
    "remote.log.delete.on.disable": NOT_HERE,
    "local.retention.bytes": NOT_HERE,
    "local.retention.ms": NOT_HERE,
    "remote.copy.lag.bytes": NOT_HERE,
    "remote.copy.lag.ms": NOT_HERE,
    "errors.deadletterqueue.group.enable": (
        "handlers/broker/test_dead_letters.py",
        "test_records_are_archived_even_without_a_usable_dead_letter_topic",
    ),
    "follower.replication.throttled.replicas": (
        "replica/test_replica_throttle.py",
        "test_leader_and_follower_have_separate_lists",
    ),
    "leader.replication.throttled.replicas": (
        "replica/test_replica_throttle.py",
        "test_leader_and_follower_have_separate_lists",
    ),
}


def test_every_topic_config_is_listed() -> None:
    assert set(EFFECTS) == set(TOPIC)
    assert len(EFFECTS) == 38


@pytest.mark.parametrize("name", [name for name, where in EFFECTS.items() if where != NOT_HERE])
def test_listed_test_exists(name: str) -> None:
    place, function = EFFECTS[name]
    files = sorted((TESTS / place).rglob("*.py")) if (TESTS / place).is_dir() else [TESTS / place]
    assert any(re.search(rf"def {function}\b|def test_\w*{function}", file.read_text("utf-8")) for file in files)


@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        ({"segment.bytes": "1048575"}, "segment.bytes: Value must be at least 1048576"),
        ({"segment.index.bytes": "3"}, "segment.index.bytes: Value must be at least 4"),
        ({"segment.ms": "0"}, "segment.ms: Value must be at least 1"),
        ({"segment.jitter.ms": "-1"}, "segment.jitter.ms: Value must be at least 0"),
        ({"index.interval.bytes": "-1"}, "index.interval.bytes: Value must be at least 0"),
        ({"flush.messages": "0"}, "flush.messages: Value must be at least 1"),
        ({"flush.ms": "-1"}, "flush.ms: Value must be at least 0"),
        ({"file.delete.delay.ms": "-1"}, "file.delete.delay.ms: Value must be at least 0"),
        ({"delete.retention.ms": "-1"}, "delete.retention.ms: Value must be at least 0"),
        ({"retention.ms": "-2"}, "retention.ms: Value must be at least -1"),
        ({"min.cleanable.dirty.ratio": "1.5"}, "min.cleanable.dirty.ratio: Value must be no more than 1"),
        ({"max.compaction.lag.ms": "0"}, "max.compaction.lag.ms: Value must be at least 1"),
        ({"cleanup.policy": "shred"}, "cleanup.policy: String must be one of: compact, delete"),
        ({"compression.zstd.level": "23"}, "compression.zstd.level: Value must be no more than 22"),
        ({"local.retention.ms": "-3"}, "local.retention.ms: Value must be at least -2"),
    ],
)
def test_out_of_range_value_is_rejected(overrides: dict[str, str], message: str) -> None:
    ((_, value),) = overrides.items()
    with pytest.raises(KafkaError) as caught:
        validate_topic_overrides(overrides, BrokerConfig())
    assert caught.value.code == ErrorCode.INVALID_CONFIG
    assert caught.value.message == f"Invalid value {value} for configuration {message}"


@pytest.mark.parametrize(
    ("codec", "weak", "strong"),
    [("gzip", 1, 9), ("lz4", 1, 12), ("zstd", 1, 19)],
)
def test_higher_compression_level_gives_a_smaller_log(codec: str, weak: int, strong: int, tmp_path: Path) -> None:
    text = golden_path("README.md").read_bytes() * 3
    sizes = []
    for level in (weak, strong):
        fields: dict[str, Any] = {"compression_type": codec, f"compression_{codec}_level": level}
        log = open_log(tmp_path / f"t-{level}", **fields)
        append(log, batch(value=text), origin="client")
        sizes.append(log.size)
    assert sizes[1] < sizes[0] < len(text)


@pytest.mark.parametrize("name", ["message_timestamp_after_max_ms", "message_timestamp_before_max_ms"])
def test_timestamp_outside_the_allowed_range_is_rejected(name: str, tmp_path: Path) -> None:
    fields: dict[str, Any] = {name: 1000}
    log = open_log(tmp_path / "t-0", **fields)
    sign = 1 if "after" in name else -1
    append(log, batch((NOW + sign * 1000,)), origin="client")
    with pytest.raises(KafkaError) as caught:
        append(log, batch((NOW + sign * 1001,)), origin="client")
    assert caught.value.code == ErrorCode.INVALID_TIMESTAMP
    log.update_config(topic_config())
    append(log, batch((NOW + sign * 1001,)), origin="client")


def test_min_cleanable_dirty_ratio_decides_whether_a_log_is_due(tmp_path: Path) -> None:
    log = open_log(tmp_path / "t-0", cleanup_policy=["compact"], min_cleanable_dirty_ratio=0.4)
    append(log, batch())
    log.roll(NOW)
    append(log, batch())
    log.roll(NOW)
    log.cleaning.first_dirty_offset = 1  # one of two equally large segments is dirty
    assert to_clean(log, NOW).is_due
    log.update_config(topic_config(cleanup_policy=["compact"], min_cleanable_dirty_ratio=0.6))
    assert not to_clean(log, NOW).is_due
