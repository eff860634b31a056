import logging

import pytest

from pykbroker.broker.observability.log_setup import HumanFormatter
from pykbroker.broker.telemetry.client_metrics import MAX_SHOWN, ClientMetrics
from pykbroker.broker.telemetry.otlp import Metric, read_metrics
from pykbroker.ids import Uuid
from tests.support.golden_data import golden_lines

ALICE = Uuid(b"a" * 16)
BOB = Uuid(b"b" * 16)
TOPIC = (("topic", "t"),)


def gauge(name, value, time_ms=1, attributes=()):
    return Metric(name, attributes, value, time_ms, False)


def delta(name, value, time_ms=1, attributes=()):
    return Metric(name, attributes, value, time_ms, True, True)


def total(name, value, time_ms=1, attributes=()):
    return Metric(name, attributes, value, time_ms, True)


@pytest.fixture
def lines(caplog):
    """Returns a function that takes the new log lines as (level, formatted text)."""
    caplog.set_level(logging.DEBUG, "pykbroker.telemetry")

    def written():
        taken = [(record.levelname, HumanFormatter().format(record)) for record in caplog.records]
        caplog.clear()
        return taken

    return written


def test_latest_values_are_kept():
    metrics = ClientMetrics()
    metrics.take("a", ALICE, [gauge("x", 1.0), total("y", 1.0), gauge("x", 5.0, attributes=TOPIC)], 10)
    metrics.take("a", ALICE, [gauge("x", 2.0, 0)], 20)
    metrics.take("b", BOB, [gauge("x", 9.0)], 30)
    assert metrics.of(ALICE) == [total("y", 1.0), gauge("x", 2.0, 20)]
    assert metrics.of(BOB) == [gauge("x", 9.0)]
    metrics.forget(ALICE)
    assert metrics.of(ALICE) == []
    metrics.forget(ALICE)


def test_deltas_are_added_up_and_totals_are_not():
    metrics = ClientMetrics()
    metrics.take("a", ALICE, [delta("sent", 3), delta("sent", 10, attributes=TOPIC), total("all", 3)], 10)
    metrics.take("a", ALICE, [delta("sent", 4, 2), total("all", 7)], 20)
    assert metrics.of(ALICE) == [total("sent", 10, attributes=TOPIC), total("sent", 7, 2), total("all", 7)]


def test_deltas_from_two_java_producer_pushes_are_added_up():
    metrics = ClientMetrics()
    sent = []
    for push in golden_lines("telemetry/pushes.jsonl.gz"):
        if (push["client"], push["client_id"]) == ("java", "writer"):
            metrics.take("writer", ALICE, read_metrics(bytes.fromhex(push["hex"])), 1)
            sent += [row[2] for row in push["rows"] if row[0] == "org.apache.kafka.producer.record.send.total"]
    assert len(sent) == 2
    assert all(sent)
    (total_sent,) = [row for row in metrics.of(ALICE) if row.name == "org.apache.kafka.producer.record.send.total"]
    assert total_sent.value == sum(sent)


def test_first_push_is_logged_at_info_and_later_values_at_debug(lines):
    metrics = ClientMetrics()
    metrics.take("reader (127.0.0.1:5000)", ALICE, [delta("sent", 3), gauge("x", 1.5, attributes=TOPIC)], 10)
    [(level, line)] = lines()
    assert level == "INFO"
    assert line.endswith(
        f"Client reader (127.0.0.1:5000) pushes metrics, 2 in its first push; its instance id is {ALICE}"
    )
    metrics.take("reader (127.0.0.1:5000)", ALICE, [delta("sent", 4), gauge("x", 2.5, attributes=TOPIC)], 20)
    [(level, line)] = lines()
    assert level == "DEBUG"
    assert line.endswith("has pushed sent{}=7, x{topic=t}=2.5")
    metrics.take("reader (127.0.0.1:5000)", ALICE, [], 30)
    assert lines()[0][1].endswith("has pushed nothing")
    metrics.forget(ALICE)
    metrics.take("reader (127.0.0.1:5000)", ALICE, [], 40)
    assert lines()[0][0] == "INFO"


def test_control_characters_from_clients_are_escaped_in_the_log(lines):
    metrics = ClientMetrics()
    forged = "x\n2026-01-01 00:00:00.000 INFO  node: stopped\x1b[2J"
    for now in (1, 2):
        metrics.take(forged, ALICE, [gauge(forged, 1.0, attributes=((forged, forged),))], now)
    written = [line for _, line in lines()]
    assert len(written) == 2
    assert all(line.isprintable() for line in written)


def test_log_line_of_a_large_push_is_truncated(lines):
    metrics = ClientMetrics()
    for now in (1, 2):
        metrics.take("a", ALICE, [gauge(f"m{n}", 1.0) for n in range(MAX_SHOWN + 3)], now)
    assert lines()[-1][1].endswith(f"m{MAX_SHOWN - 1}{{}}=1.0, and 3 more")


def test_least_recently_pushed_values_are_evicted(lines):
    metrics = ClientMetrics(max_values=5)
    metrics.take("a", ALICE, [total(f"a{n}", 1.0) for n in range(3)], 1)
    metrics.take("b", BOB, [total(f"b{n}", 1.0) for n in range(4)], 2)
    assert [row.name for row in metrics.of(ALICE)] == ["a2"]
    metrics.take("a", ALICE, [total("a0", 1.0)], 3)
    assert [row.name for row in metrics.of(BOB)] == ["b1", "b2", "b3"]
    metrics.take("b", BOB, [total(f"c{n}", 1.0) for n in range(8)], 4)
    assert [row.name for row in metrics.of(BOB)] == [f"c{n}" for n in range(3, 8)]
    assert metrics.of(ALICE) == []
    metrics.take("a", ALICE, [], 5)
    assert [level for level, _ in lines()] == ["INFO", "INFO", "DEBUG", "DEBUG", "DEBUG"]


def test_least_recently_active_client_is_evicted():
    metrics = ClientMetrics(max_clients=2, max_values=3)
    metrics.take("a", ALICE, [gauge("x", 1.0)], 1)
    metrics.take("b", BOB, [gauge("x", 1.0)], 2)
    metrics.take("a", ALICE, [gauge("x", 1.0)], 3)
    third = Uuid(b"c" * 16)
    metrics.take("c", third, [gauge("x", 1.0), gauge("y", 1.0)], 4)
    assert [len(metrics.of(client)) for client in (ALICE, BOB, third)] == [1, 0, 2]
