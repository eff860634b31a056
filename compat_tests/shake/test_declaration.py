"""The verdicts that pytest reports for real losses, whatever the topics are called and the test's source says."""

import json

import pytest

from compat_tests.shake.shaking import TIMEOUT, run

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(TIMEOUT)]
MODULE = """
import pytest
from confluent_kafka import KafkaException, Producer

DECLARED = pytest.param("declared", marks=pytest.mark.kafka(service={"writes": ["bills"]}))

@pytest.mark.kafka(topics=["bills", "deadlines"])
@pytest.mark.parametrize("_", ["inferred", DECLARED])
def test_bill(kafka, _):
    "An unexpected error must not lose a bill."
    producer = Producer(kafka.client_config())
    for topic in ("bills", "deadlines"):
        producer.produce(topic, "1")
        producer.flush()
    del producer
    assert kafka.records("bills")

def test_raises(kafka):
    producer, errors = Producer(kafka.client_config()), []
    producer.produce("bills", "1", on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise RuntimeError("no bill") from KafkaException(errors[0])
"""


@pytest.mark.full
def test_neither_a_docstring_nor_a_topic_name_lets_a_dropped_record_pass(tmp_path):
    (tmp_path / "test_bill.py").write_text(MODULE, encoding="utf-8")
    run(tmp_path, "pytest", "--kafka-shake", "--kafka-shake-only=write-failed", "--kafka-shake-report=r.json", expect=1)
    tests = json.loads((tmp_path / "r.json").read_bytes())["tests"]
    assert [test["verdict"] for test in tests] == ["warned", "broke", "unstable"]
    assert "never written" in tests[0]["findings"][0]["text"]
    assert "never written" in tests[2]["reasons"]["doubts"][0]
