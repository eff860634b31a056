"""fill() writes a long file in rounds of one batch for each partition, and the kit still shows the file's order."""

import json

import pytest

from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records import sending


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setattr(sending, "_SMALL_ROUNDS", 5)
    monkeypatch.setattr(sending, "MAX_BATCH_BYTES", 16_000)
    path = tmp_path / "rows.jsonl"
    path.write_text("".join(json.dumps({"n": n, "key": n * n % 17}) + "\n" for n in range(1000)))
    return path


def watch_writes(monkeypatch):
    """Returns a list that gets the positions of each batch's records."""
    batches, send = [], sending._send_to_leader

    def watched(cluster, target, batch):
        batches.append(batch.indexes)
        return send(cluster, target, batch)

    monkeypatch.setattr(sending, "_send_to_leader", watched)
    return batches


@pytest.mark.parametrize("key", [None, "key"])
@pytest.mark.parametrize("brokers", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_records_are_returned_in_the_order_of_the_file(file, key, brokers):
    with KafkaBroker(brokers=brokers) as kafka:
        topic = kafka.create_topic(partitions=3)
        kafka.produce(topic, b'{"n": -1}', partition=2)
        kafka.fill(topic, file, key)
        kafka.produce(topic, b'{"n": 1000}', partition=0)
        assert [record.json["n"] for record in kafka.records(topic)] == list(range(-1, 1001))


def test_only_the_first_batches_end_at_each_change_of_partition(kafka, file, monkeypatch):
    topic, batches = kafka.create_topic(partitions=3), watch_writes(monkeypatch)
    kafka.fill(topic, file)
    assert batches[:4] == [[0], [1], [2], [3]]
    assert len(batches) < 20


def test_the_first_rejected_line_is_named_although_an_earlier_batch_has_a_later_one(kafka, file):
    topic = kafka.create_topic(partitions=3, settings={"cleanup.policy": "compact"})
    # Records without a key take the partitions in turn.
    keys = [None if n in (50, 51, 52) else n for n in range(100)]
    for _ in range(3):  # each partition gets the first of them once
        file.write_text("".join(json.dumps({"key": key}) + "\n" for key in [*keys, None]))
        with pytest.raises(KafkaError, match=r"line 51: .* 0 records written"):
            kafka.fill(topic, file, "key")
    assert kafka.records(topic) == []
