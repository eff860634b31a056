"""kafka-python with classic groups: rebalances, committed offsets and the admin calls."""

import threading
import time

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.structs import OffsetAndMetadata


def fill(bootstrap: str, topic: str, count: int, partitions: int) -> None:
    with KafkaAdminClient(bootstrap_servers=bootstrap) as admin:
        admin.create_topics({topic: {"num_partitions": partitions, "replication_factor": 1}})
    with KafkaProducer(bootstrap_servers=bootstrap) as producer:
        for i in range(count):
            producer.send(topic, b"%d" % i, partition=i % partitions)
        producer.flush()


def member(bootstrap: str, topic: str, group: str, **options: object) -> KafkaConsumer:
    return KafkaConsumer(
        topic,
        bootstrap_servers=bootstrap,
        group_id=group,
        auto_offset_reset="earliest",
        heartbeat_interval_ms=300,
        **options,
    )


def drain(consumer: KafkaConsumer, count: int, seconds: float = 60) -> list[bytes]:
    values: list[bytes] = []
    deadline = time.monotonic() + seconds
    while len(values) < count and time.monotonic() < deadline:
        for batch in consumer.poll(timeout_ms=300).values():
            values += [record.value for record in batch]
    return values


def test_group_resumes_at_its_committed_offsets(bootstrap: str, topic: str, group: str) -> None:
    fill(bootstrap, topic, 100, 2)
    consumer = member(bootstrap, topic, group, enable_auto_commit=False, max_poll_records=10)
    first = drain(consumer, 40)
    consumer.commit()
    consumer.close()
    consumer = member(bootstrap, topic, group, enable_auto_commit=False)
    rest = drain(consumer, 100 - len(first))
    consumer.close()
    assert sorted(first + rest, key=int) == [b"%d" % i for i in range(100)]


def share(bootstrap: str, topic: str, group: str) -> list[set[TopicPartition]]:
    """Runs two members until each has two partitions, or for 50 seconds. Returns their assignments."""
    assignments: list[set[TopicPartition]] = [set(), set()]
    stable = threading.Event()
    failures: list[BaseException] = []

    def work(index: int) -> None:
        try:
            consumer = member(bootstrap, topic, group)
            deadline = time.monotonic() + 50
            while time.monotonic() < deadline and not stable.is_set():
                consumer.poll(timeout_ms=200)
                assignments[index] = set(consumer.assignment())
                if len(assignments[0]) == len(assignments[1]) == 2 and not assignments[0] & assignments[1]:
                    stable.set()
            consumer.close()
        except BaseException as error:
            failures.append(error)
            stable.set()

    threads = [threading.Thread(target=work, args=(i,), daemon=True) for i in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)
    assert not failures
    return assignments


def test_two_members_share_the_partitions(bootstrap: str, topic: str, group: str) -> None:
    """Tries up to four groups: kafka-python 3.0.12 loses its assignment in about one of 20 rebalances, on Kafka too."""
    fill(bootstrap, topic, 40, 4)
    for attempt in range(4):
        assignments = share(bootstrap, topic, f"{group}-{attempt}")
        if len(assignments[0]) == len(assignments[1]) == 2:
            break
    assert assignments[0] | assignments[1] == {TopicPartition(topic, p) for p in range(4)}
    assert not assignments[0] & assignments[1]


def test_committed_offsets_and_metadata_are_kept(bootstrap: str, topic: str, group: str) -> None:
    fill(bootstrap, topic, 10, 1)
    partition = TopicPartition(topic, 0)
    consumer = KafkaConsumer(bootstrap_servers=bootstrap, group_id=group, enable_auto_commit=False)
    consumer.assign([partition])
    consumer.commit({partition: OffsetAndMetadata(7, "a note", -1)})
    consumer.close()
    with KafkaAdminClient(bootstrap_servers=bootstrap) as admin:
        listed = admin.list_group_offsets(group)
        offsets = listed.get(group, listed) if isinstance(listed, dict) else listed
        assert offsets[partition].offset == 7
        assert offsets[partition].metadata == "a note"


def test_groups_are_listed_described_and_deleted(bootstrap: str, topic: str, group: str) -> None:
    fill(bootstrap, topic, 10, 1)
    consumer = member(bootstrap, topic, group, client_id="the-client")
    assert drain(consumer, 10)
    with KafkaAdminClient(bootstrap_servers=bootstrap) as admin:
        assert group in str(admin.list_groups())
        described = str(admin.describe_groups([group]))
        assert "the-client" in described
        assert "Stable" in described or "STABLE" in described
        consumer.close()
        admin.delete_groups([group])
        assert group not in str(admin.list_groups())
