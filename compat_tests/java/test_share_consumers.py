"""Java's share consumers in several processes of one group: Kafka's performance and verification tools, unchanged."""

import json
import re
import subprocess
import threading
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from kafka import KafkaProducer

from compat_tests.java.tools import command, run
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from tests.support.brokers import pykbroker
from tests.support.raw_client import RawClient

pytestmark = pytest.mark.java

SHARE_PERFORMANCE = "org.apache.kafka.tools.ShareConsumerPerformance"
VERIFIABLE = "org.apache.kafka.tools.VerifiableShareConsumer"
RECORDS = 10_000
GROUP = 32  # ConfigResource type

Key = tuple[int, int]  # partition, offset


def fill(bootstrap: str, topic: str, group: str, records: int) -> None:
    """Creates and fills a topic with two partitions, and sets the group to start at the earliest offset."""
    with RawClient(bootstrap) as client:
        creatable = CreatableTopic(name=topic, num_partitions=2, replication_factor=1)
        (row,) = client.ask(CreateTopicsRequest(topics=[creatable], timeout_ms=10_000), 7).topics
        assert row.error_code == 0, row
        config = AlterableConfig(name="share.auto.offset.reset", config_operation=0, value="earliest")
        resource = AlterConfigsResource(resource_type=GROUP, resource_name=group, configs=[config])
        (row,) = client.ask(IncrementalAlterConfigsRequest(resources=[resource]), 1).responses
        assert row.error_code == 0, row
    produce(bootstrap, topic, records)


def produce(bootstrap: str, topic: str, records: int) -> None:
    with KafkaProducer(bootstrap_servers=bootstrap, linger_ms=5) as producer:
        for number in range(records):
            producer.send(topic, b"%d" % number, partition=number % 2)
        producer.flush()


class Members:
    """VerifiableShareConsumer processes, and the records that they report.

    `acknowledged` has every acknowledgement, and `confirmed` only the successful ones. If a broker dies, the outcome of
    the others is unknown.
    """

    def __init__(self, bootstrap: str, topic: str, group: str, count: int = 2) -> None:
        arguments = ("--bootstrap-server", bootstrap, "--topic", topic, "--group-id", group, "--verbose")
        self._received: Counter[Key] = Counter()
        self._acknowledged: Counter[Key] = Counter()
        self._confirmed: set[Key] = set()
        self._changed = threading.Condition()
        self._processes = [
            subprocess.Popen(
                command(VERIFIABLE, *arguments), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
            )
            for _ in range(count)
        ]
        self._threads = [threading.Thread(target=self._read, args=(one,)) for one in self._processes]
        for thread in self._threads:
            thread.start()

    def _read(self, process: subprocess.Popen[str]) -> None:
        assert process.stdout is not None
        with process.stdout:
            for line in process.stdout:
                if line.startswith("{"):
                    with self._changed:
                        self._note(json.loads(line))
                        self._changed.notify_all()

    def _note(self, event: dict[str, Any]) -> None:
        if event["name"] == "record_data":
            self._received[event["partition"], event["offset"]] += 1
        elif event["name"] == "offsets_acknowledged":
            for row in event["partitions"]:
                keys = [(row["partition"], offset) for offset in row["offsets"]]
                self._acknowledged.update(keys)
                if event["success"]:
                    self._confirmed.update(keys)

    @property
    def received(self) -> Counter[Key]:
        with self._changed:
            return Counter(self._received)

    @property
    def acknowledged(self) -> Counter[Key]:
        with self._changed:
            return Counter(self._acknowledged)

    @property
    def confirmed(self) -> set[Key]:
        with self._changed:
            return set(self._confirmed)

    def await_acknowledged(self, count: int) -> None:
        """Waits until `count` distinct records are acknowledged."""
        with self._changed:
            assert self._changed.wait_for(lambda: len(self._acknowledged) >= count, 90), (
                f"{len(self._acknowledged)} of {count} records are acknowledged, {len(self._received)} received"
            )

    def stop(self, *, at_once: bool = False) -> None:
        """Stops the consumers. `at_once` uses SIGKILL, because closing waits 30 s for brokers that have died."""
        for process in self._processes:
            if at_once:
                process.kill()
            else:
                process.terminate()
        for process, thread in zip(self._processes, self._threads, strict=True):
            process.wait(30)
            thread.join(30)


def test_performance_tool_consumes_all_records(bootstrap: str, topic: str, group: str) -> None:
    fill(bootstrap, topic, group, RECORDS)
    arguments = ("--group", group, "--num-records", str(RECORDS), "--timeout", "30000")
    output = run(SHARE_PERFORMANCE, "--bootstrap-server", bootstrap, "--topic", topic, *arguments)
    counts = [int(count) for count in re.findall(r", (\d+), \d+\s*$", output, re.MULTILINE)]
    assert counts, output
    assert counts[0] >= RECORDS


def test_each_record_is_acknowledged_by_one_of_the_members(bootstrap: str, topic: str, group: str) -> None:
    fill(bootstrap, topic, group, RECORDS)
    members = Members(bootstrap, topic, group)
    try:
        members.await_acknowledged(RECORDS)
    finally:
        members.stop()
    assert len(members.received) == RECORDS
    assert set(members.acknowledged.values()) == {1}, "a record was acknowledged twice"


@pytest.mark.full
@pytest.mark.own_broker
def test_share_state_survives_a_broker_kill(tmp_path: Path, unique: Callable[[str], str]) -> None:
    """Every record is delivered, and none is redelivered after a confirmed acknowledgement."""
    topic, group = unique("topic"), unique("share")
    with pykbroker(tmp_path / "data") as broker:
        fill(broker.bootstrap, topic, group, RECORDS)
        members = Members(broker.bootstrap, topic, group)
        try:
            for part in (4, 2):
                members.await_acknowledged(RECORDS // part)
                broker.kill()
                before, seen = members.confirmed, members.received
                broker.start()
            produce(broker.bootstrap, topic, RECORDS)
            members.await_acknowledged(2 * RECORDS)
        finally:
            members.stop()
    again = [key for key, count in members.received.items() if key in before and count > seen[key]]
    assert not again, f"acknowledged, and delivered once more: {sorted(again)[:10]}"
    assert set(members.received) == set(members.acknowledged)
    assert len(members.acknowledged) == 2 * RECORDS
