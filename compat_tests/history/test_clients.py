"""The history clients restart after Kafka errors, and report all other failures."""

import threading
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer, TopicPartition

from compat_tests.history import clients
from compat_tests.history.clients import Client, PassiveClient, Subscribed, Writer, bounded
from compat_tests.history.events import History


class Refused(Writer):
    """A writer whose first two producers time out. The third ends the run."""

    def new_producer(self) -> Producer:
        if self.incarnations < 3:
            raise KafkaException(KafkaError(KafkaError._TIMED_OUT))
        self.ends.set()
        return Producer({"bootstrap.servers": "127.0.0.1:1", "log_level": 0})


class Unflushed(Client):
    def turn(self) -> bool:
        return True

    def close(self) -> None:
        raise AssertionError("not all is acknowledged")


def make(kind: type[Client]) -> Client:
    return kind(History(), "127.0.0.1:1", "topic", 1, "one", "0")


def test_client_restarts_if_it_cannot_open() -> None:
    client = make(Refused)
    client.start()
    client.stop()
    assert client.incarnations == 3


def test_failure_while_closing_is_reported() -> None:
    client = make(Unflushed)
    client.start()
    with pytest.raises(AssertionError, match="not all is acknowledged"):
        client.stop()


class ScriptedConsumer:
    """Returns a record of partition 0 for each offset in `steps`, and calls the callback for each name."""

    def __init__(self, steps):
        self.steps = iter(steps)

    def subscribe(self, _topics, **callbacks):
        self.callbacks = callbacks

    def poll(self, _seconds):
        step = next(self.steps)
        if isinstance(step, str):
            name, partition = step.split()
            return self.callbacks[name](self, [TopicPartition("topic", int(partition))])
        fields = {"error": None, "topic": "topic", "partition": 0, "offset": step, "value": b"%d" % step}
        return SimpleNamespace(**{name: lambda value=value: value for name, value in fields.items()})


@pytest.mark.parametrize(
    ("steps", "offsets"),
    [
        pytest.param([0, 1, "on_assign 1", 1, 2], [0, 1, 2], id="the last record before a callback"),
        pytest.param([0, 1, 1, 2], [0, 1, 1, 2], id="no callback"),
        pytest.param([0, 1, "on_assign 1", 0, 1], [0, 1, 0, 1], id="a rewind"),
        pytest.param([0, 1, "on_assign 1", 1, 1], [0, 1, 1], id="a third delivery"),
        pytest.param([0, "on_revoke 0", "on_assign 0", 0], [0, 0], id="a new assignment"),
    ],
)
def test_a_member_ignores_only_the_repeat_that_librdkafka_causes(monkeypatch, steps, offsets):
    steps = ["on_assign 0", *steps]
    monkeypatch.setattr(clients, "Consumer", lambda _settings: ScriptedConsumer(steps))
    member = Subscribed(make(PassiveClient), "topic", "group", {})
    assert [record.offset for _ in steps for record in member.poll(1)] == offsets


def test_bounded_times_out_a_call_that_hangs(monkeypatch: pytest.MonkeyPatch) -> None:
    """send_offsets_to_transaction can hang (librdkafka#5511)."""
    monkeypatch.setattr(clients, "SECONDS", 0)
    monkeypatch.setattr(clients, "MARGIN", 0.05)
    ends = threading.Event()
    with pytest.raises(KafkaException) as raised:
        bounded(ends.wait)
    ends.set()
    assert raised.value.args[0].code() == KafkaError._TIMED_OUT


def test_bounded_raises_the_error_of_the_call() -> None:
    def fenced() -> None:
        raise KafkaException(KafkaError(KafkaError._FENCED))

    with pytest.raises(KafkaException) as raised:
        bounded(fenced)
    assert raised.value.args[0].code() == KafkaError._FENCED
