"""Repeats a share group from the golden directories, and compares our records with those that Kafka wrote."""

from pykbroker.broker.coordinator.log_records import decode_batches
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.ids import Uuid
from tests.broker.coordinator.group.consumer.plays import topics_image
from tests.broker.coordinator.group.consumer.test_golden import TOPICS
from tests.broker.coordinator.group.plays import TP
from tests.broker.coordinator.group.replayed import replayed
from tests.broker.coordinator.group.share.plays import SharePlay, beat, initializes, joins
from tests.broker.coordinator.group.test_service import offset_logs

GROUP = "group-share"
TOPIC = "default.config_topic-1"
WITH_TIME = "ShareGroupTargetAssignmentMetadataKey"
IDS = {"plain": Uuid.parse("KLiMdXdjT0CQooTdz7jjKQ"), TOPIC: Uuid.parse("m7llS0eOTqug9hz6n__dSA")}


def share_records(log: bytes) -> list[tuple[str, bytes, bytes | None]]:
    """Returns the encoded keys and values of the share group records, without the assignment timestamp."""
    found = []
    for entry in decode_batches("group", log):
        record = entry.content
        if not isinstance(record, CoordinatorRecord) or not type(record.key).__name__.startswith("ShareGroup"):
            continue
        name = type(record.key).__name__
        value = None if record.value is None else bytes(record.value.encode(record.version))
        if value is not None and name == WITH_TIME:
            value = value.replace(record.value.assignment_timestamp.to_bytes(8, "big"), b"")
        found.append((name, bytes(record.key.encode(0)), value))
    return found


def test_record_bytes_match_those_written_by_kafka() -> None:
    kafkas = [row for _, log in offset_logs("clean", release="") for row in share_records(log)]
    assert len(kafkas) == 16
    (_, key, _) = kafkas[0]
    member_id = key[-22:].decode()
    play = SharePlay()
    play.image = topics_image(TOPICS, ids=IDS)
    who = {"member_id": member_id, "group_id": GROUP}
    name = "consumer-group-share-2"
    play << joins(name, TOPIC, host="127.0.0.1", **who) << initializes
    play << beat(name, 2, host="127.0.0.1", **who) << beat(name, -1, **who)
    assert share_records(b"".join(play.log.batches[TP])) == kafkas


def test_group_written_by_kafka_accepts_a_new_member() -> None:
    """Its partitions are already initialized, so the new member gets them immediately."""
    play = SharePlay()
    play.image = topics_image(TOPICS, ids=IDS)
    for _, log in offset_logs("clean", release=""):
        if share_records(log):
            play.log.append_log(TP, log)
    play.reload()
    group = play.shard.groups.get(GROUP)
    assert group is not None
    before = group.epochs.group
    play << joins("x", TOPIC, group_id=GROUP)
    answer = play.take("x").response
    assert answer.member_epoch == before + 1
    assert [row.topic_id for row in answer.assignment.topic_partitions] == [IDS[TOPIC]]
    assert replayed(play.log, TP, play.new_shard).groups.get(GROUP) is not None
