"""Common mistakes. Each function stages one, or its healthy twin, and confirms the result in the client's output."""

import re
from collections.abc import Callable
from typing import NamedTuple

from compat_tests.diagnostics.every_client.scene import Scene
from tests.support.waiting import eventually

ALL_THREE = ["0", "1", "2"]
FOREVER = 1_000_000


def starts_at_the_end(scene: Scene) -> None:
    scene.create_topic(records=3)
    consumer = scene.consumer(start="latest" if scene.is_wrong else "earliest")
    consumer.wait_for("assigned")
    if scene.is_wrong:
        scene.never_prints(consumer, "got")
    else:
        consumer.wait_for("got", lambda offsets: offsets == ALL_THREE)


def never_commits(scene: Scene) -> None:
    scene.create_topic(records=3)
    first = scene.consumer(commits=not scene.is_wrong)
    first.wait_for("got", lambda offsets: offsets == ALL_THREE)
    if not scene.is_wrong:
        scene.wait_until_committed()
    first.stop()
    scene.write()
    second = scene.consumer(commits=not scene.is_wrong)
    second.wait_for("got", lambda offsets: offsets == ([*ALL_THREE, "3"] if scene.is_wrong else ["3"]))


def stuck_record(scene: Scene) -> None:
    scene.create_topic(records=3)
    consumer = scene.consumer(failures=FOREVER if scene.is_wrong else 2)
    consumer.wait_for("got", lambda offsets: offsets.count("1") >= 3)
    if scene.is_wrong:
        assert "2" not in consumer.wait_for("got", lambda offsets: offsets.count("1") >= 5)
    else:
        consumer.wait_for("got", lambda offsets: "2" in offsets)


def consumer_typo(scene: Scene) -> None:
    scene.create_topic(records=3)
    if scene.is_wrong:
        consumer = scene.consumer(topic=scene.typo)
        eventually(
            lambda: consumer.printed("assigned") or consumer.printed("error") or scene.typo in scene.process.output()
        )
        if scene.library == "kafkajs":
            # Its first run creates the topic and ends with an error. The second run waits silently.
            consumer.wait_for("closed")
            consumer = scene.consumer(topic=scene.typo)
            consumer.wait_for("assigned")
        scene.never_prints(consumer, "got")
    else:
        scene.consumer().wait_for("got", lambda offsets: offsets == ALL_THREE)


def producer_typo(scene: Scene) -> None:
    scene.create_topic()
    consumer = scene.consumer()
    consumer.wait_for("assigned")
    producer = scene.producer(topic=scene.typo if scene.is_wrong else scene.topic)
    if scene.is_wrong:
        # Some libraries let the broker create the topic, and the others fail.
        eventually(lambda: producer.printed("sent") or re.search("(?i)unknown.topic", str(producer.printed("error"))))
        scene.never_prints(consumer, "got")
    else:
        consumer.wait_for("got")


def surplus_member(scene: Scene) -> None:
    scene.create_topic(partitions=1 if scene.is_wrong else 2)
    members = scene.consumer(), scene.consumer()
    scene.wait_for_shares(members, [0, 1] if scene.is_wrong else [1, 1])
    scene.producer()
    eventually(lambda: any(member.printed("got") for member in members))


def killed_member(scene: Scene) -> None:
    scene.create_topic(partitions=2)
    survivor = scene.consumer()
    if scene.is_wrong:
        scene.use_own_process()
    other = scene.consumer()
    scene.wait_for_shares((survivor, other), [1, 1])
    scene.write()
    scene.wait_until_committed()
    (other.process.kill if scene.is_wrong else other.stop)()
    scene.write()
    if scene.is_wrong:
        survivor.wait_for("got", lambda offsets: "1" in offsets)
        scene.write()
        offsets = survivor.wait_for("got", lambda offsets: "2" in offsets)
        assert offsets[:3] == ALL_THREE, "the survivor has read more than its own partition"
    else:
        survivor.wait_for("got", lambda offsets: offsets.count("1") >= 2)


def large_record(scene: Scene) -> None:
    # With the default limit, most libraries would reject the record themselves, which no broker can see.
    scene.create_topic(settings={"max.message.bytes": 2000})
    producer = scene.producer(size=3000 if scene.is_wrong else 1000)
    if scene.is_wrong and scene.library != "kafka-go":  # its default acks=0 hides the error
        producer.wait_for("error", lambda errors: re.search("(?i)large", str(errors)))
    else:
        producer.wait_for("sent")
    eventually(lambda: bool(scene.kafka.records(scene.topic)) != scene.is_wrong)


def wrong_address(scene: Scene) -> None:
    scene.create_topic()
    producer = scene.producer()
    # Sarama starts by listing all topics, after which the rule forgets the lookups of a consumer with the same id.
    eventually(lambda: scene.kafka.requests("Metadata"))
    consumer = scene.consumer()
    if scene.is_wrong:
        refused = r"(?i)connection refused|ECONNREFUSED|could not be established|Connect call failed"
        eventually(lambda: re.search(refused, scene.process.output()))
        scene.never_prints(producer, "sent")
        scene.never_prints(consumer, "assigned")
    else:
        consumer.wait_for("got")


class Mistake(NamedTuple):
    """One of `rules` must report the mistake. `topic` is far from all other names, so that it is not a typo of one."""

    stage: Callable[[Scene], None]
    topic: str
    rules: tuple[str, ...]
    maps_ports: bool = False

    @property
    def name(self) -> str:
        return self.stage.__name__


MISTAKES = (
    Mistake(starts_at_the_end, "orders", ("starts_at_end",)),
    Mistake(never_commits, "invoices", ("no_commits",)),
    Mistake(stuck_record, "refunds", ("stuck_record",)),
    Mistake(consumer_typo, "payments", ("unknown_topic",)),
    Mistake(producer_typo, "shipments", ("misspelt_topic", "unknown_topic")),
    Mistake(surplus_member, "clicks", ("idle_member",)),
    Mistake(killed_member, "bookings", ("dead_member",)),
    Mistake(large_record, "pictures", ("too_large",)),
    Mistake(wrong_address, "letters", ("unreachable_address",), maps_ports=True),
)
