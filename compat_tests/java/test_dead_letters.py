"""Dead letter queues of share groups, with Java's share consumer, `kafka-configs` and the console consumer."""

from pathlib import Path

import pytest
from kafka import KafkaProducer

from compat_tests.java.test_java_tools import CONSUMER
from compat_tests.java.tools import CONFIGS, ToolShell, run, run_in_shared_jvm

TOPICS = "org.apache.kafka.tools.TopicCommand"
WORKER = Path(__file__).with_name("ShareWorker.java")
SETTINGS = {
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": "2",
    "errors.deadletterqueue.copy.record.enable": "true",
}
# How the worker acknowledges each record, by partition. The action is the record's value.
WISHES = (("accept", "reject", "release", "accept"), ("reject", "reject"))
DELIVERIES = 7  # the released record is delivered twice
REJECTED = "Offset rejected by client."
TOO_OFTEN = "Offset delivery count exceeded the threshold."

pytestmark = [pytest.mark.java, pytest.mark.since_4_4]


def set_up(bootstrap: str, group: str, queue: str) -> None:
    """Configures the group to start at the earliest offset and to use the dead letter queue."""
    settings = {**SETTINGS, "errors.deadletterqueue.topic.name": queue}
    config = ",".join(f"{name}={value}" for name, value in settings.items())
    who = ("--entity-type", "groups", "--entity-name", group)
    run_in_shared_jvm(CONFIGS, "--bootstrap-server", bootstrap, "--alter", *who, "--add-config", config)


def work(bootstrap: str, topic: str, group: str, deliveries: int) -> list[str]:
    """Runs a share consumer. Returns the action, partition, offset and delivery count of each delivery."""
    output = run(str(WORKER), bootstrap, topic, group, str(deliveries))
    return sorted(line for line in output.splitlines() if line.split(" ")[0] in ("accept", "reject", "release"))


def letters(bootstrap: str, queue: str, count: int) -> list[str]:
    """Returns the console consumer's line for each dead letter: partition, headers, key and value."""
    shown = ("print.partition=true", "print.headers=true", "print.key=true", "headers.separator=|", "null.literal=none")
    properties = [part for each in shown for part in ("--formatter-property", each)]
    limits = ("--from-beginning", "--max-messages", str(count), "--timeout-ms", "30000")
    output = run(CONSUMER, "--bootstrap-server", bootstrap, "--topic", queue, *limits, *properties)
    return sorted(line for line in output.splitlines() if line.startswith("Partition:"))


def test_rejected_and_exhausted_records_reach_the_dead_letter_queue(bootstrap: str, topic: str, group: str) -> None:
    queue = f"dlq.{topic}"
    server = ("--bootstrap-server", bootstrap)
    with ToolShell() as shell:
        shell.run(TOPICS, *server, "--create", "--topic", topic, "--partitions", "2")
        enabled = ("--config", "errors.deadletterqueue.group.enable=true")
        shell.run(TOPICS, *server, "--create", "--topic", queue, "--partitions", "2", *enabled)
    set_up(bootstrap, group, queue)
    with KafkaProducer(bootstrap_servers=bootstrap) as producer:
        for partition, wishes in enumerate(WISHES):
            for wish in wishes:
                producer.send(topic, wish.encode(), key=b"key", headers=[("own", b"1")], partition=partition).get(60)

    assert work(bootstrap, topic, group, DELIVERIES) == [
        "accept 0 0 1",
        "accept 0 3 1",
        "reject 0 1 1",
        "reject 1 0 1",
        "reject 1 1 1",
        "release 0 2 1",
        "release 0 2 2",
    ]

    expected = [(0, 1, 1, REJECTED, "reject"), (0, 2, 2, TOO_OFTEN, "release")]
    expected += [(1, offset, 1, REJECTED, "reject") for offset in (0, 1)]
    assert letters(bootstrap, queue, len(expected)) == [
        f"Partition:{partition}\t__dlq.errors.topic:{topic}|__dlq.errors.partition:{partition}|"
        f"__dlq.errors.offset:{offset}|__dlq.errors.group:{group}|__dlq.errors.delivery.count:{count}|"
        f"__dlq.errors.message:{message}\tkey\t{value}"
        for partition, offset, count, message, value in expected
    ]
