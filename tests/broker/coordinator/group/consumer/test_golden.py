"""Repeats a consumer group from the golden directories, and compares our records with those that Kafka wrote."""

from typing import Any

from pykbroker.broker.coordinator.log_records import decode_batches
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.ids import Uuid
from pykbroker.protocol.message import Struct
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, beat, joins, topics_image
from tests.broker.coordinator.group.plays import TP
from tests.broker.coordinator.group.test_service import offset_logs

GROUP = "group-new"
TOPICS = {"plain": 2, "default.config_topic-1": 3}
IDS = {"plain": Uuid.parse("KLiMdXdjT0CQooTdz7jjKQ"), "default.config_topic-1": Uuid.parse("m7llS0eOTqug9hz6n__dSA")}


def plain(value: Any) -> Any:
    """Converts a record to plain data for comparison: sorts lists, and drops the assignment timestamp."""
    if isinstance(value, Struct):
        rows = {name: plain(getattr(value, name)) for name in value.__slots__}
        return {name: row for name, row in rows.items() if name not in ("assignment_timestamp", "unknown_tags")}
    if isinstance(value, list):
        return sorted(map(plain, value), key=str)
    return value


def consumer_records(log: bytes) -> list[tuple[str, Any, Any]]:
    found = []
    for entry in decode_batches("group", log):
        record = entry.content
        if isinstance(record, CoordinatorRecord) and type(record.key).__name__.startswith("ConsumerGroup"):
            found.append((type(record.key).__name__, plain(record.key), plain(record.value)))
    return found


def test_records_match_those_written_by_kafka() -> None:
    kafkas = [row for _, log in offset_logs("clean", release="") for row in consumer_records(log)]
    (member_id,) = {row[1]["member_id"] for row in kafkas if "member_id" in row[1]}
    play = ConsumerPlay()
    play.image = topics_image(TOPICS, ids=IDS)
    who = {"member_id": member_id, "group_id": GROUP}
    play << joins("consumer-group-new-1", *TOPICS, rebalance_timeout_ms=300_000, host="127.0.0.1", **who)
    play << beat("consumer-group-new-1", -1, **who)
    assert consumer_records(b"".join(play.log.batches[TP])) == kafkas
