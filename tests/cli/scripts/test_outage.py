"""The console consumer of a group during an outage or after a deletion, on a simulated clock."""

import io
from argparse import Namespace
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import DEFAULT, Mock

import pytest

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.scripts import console_consumer
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.errors import BrokerError, ConnectionFailed

DOWN = ConnectionFailed("localhost:9092", "connection refused")


class Cluster:
    """Stands for the Consumer and the clock. It has one record before an outage of `seconds`, and one after it."""

    deferred = failing = ()

    def __init__(self, seconds, error=DOWN, interrupt_at=None):
        settings = {"isolation.level": "", "auto.offset.reset": "", "enable.auto.commit": "true", "group.id": "g"}
        self.client = Client(["localhost:9092"], settings | {"allow.auto.create.topics": "true"})  # it never connects
        self.client.metadata = lambda *_, **__: SimpleNamespace(topics=[SimpleNamespace(error_code=0)])
        self.now, self.end, self.error, self.interrupt_at = 0, 1 + seconds, error, interrupt_at
        self.positions, self.committed, self.joined_at = {}, 0, None

    def run(self, monkeypatch, timeout_ms=-1):
        monkeypatch.setattr(console_consumer, "time", self)
        monkeypatch.setattr(console_consumer, "Consumer", lambda *_, **__: self)
        options = Namespace(topic="t", include=None, partition=None, max_messages=2, timeout_ms=timeout_ms)
        console_consumer._Printer(self.client, options, lambda offset: b"%d\n" % offset).run()

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds

    @property
    def needs_join(self):
        """The heartbeats give up after a minute of the outage."""
        return self.joined_at is None or self.joined_at < 61 <= min(self.now, self.end)

    def join(self, *_, **__):
        self.joined_at = self.now = 0 if self.joined_at is None else max(self.now, self.end)
        self.positions = {"t": self.committed}

    def poll(self, *_):
        self.now += 1
        if self.now == self.interrupt_at:
            raise KeyboardInterrupt
        if 1 < self.now < self.end:
            return []
        self.positions["t"] += 1
        return [self.positions["t"] - 1]

    def commit(self, positions):
        if positions.get("t", self.committed) != self.committed:
            if self.now < self.end:
                self.now = min(self.end, self.now + self.client.retry_seconds * self.error.is_retriable)
            if self.now < self.end:
                raise self.error
            self.committed = positions["t"]

    def subscribe(self, *_):
        pass

    leave = close = subscribe


@pytest.mark.parametrize(("seconds", "timeout_ms"), [(30, -1), (100, -1), (3600, -1), (200, 300_000)])
def test_each_record_is_printed_once_and_committed(monkeypatch, capsys, seconds, timeout_ms):
    cluster = Cluster(seconds)
    cluster.run(monkeypatch, timeout_ms)
    output, errors = capsys.readouterr()
    assert (output, cluster.committed) == ("0\n1\n", 2)
    assert errors.count("not committed yet") == 1


@pytest.mark.parametrize(
    ("error", "timeout_ms"),
    [(DOWN, 10_000), (DOWN, 100_000), (BrokerError(ErrorCode.GROUP_AUTHORIZATION_FAILED), -1)],
)
def test_a_commit_that_cannot_be_made_up_for_fails_the_consumer(monkeypatch, error, timeout_ms):
    cluster = Cluster(3600, error)
    with pytest.raises(Failure, match="not committed") if error is DOWN else pytest.raises(BrokerError):
        cluster.run(monkeypatch, timeout_ms)
    assert cluster.now < 130


def test_after_ctrl_c_a_failing_commit_gets_one_more_attempt(monkeypatch):
    cluster = Cluster(3600, interrupt_at=20)
    with pytest.raises(Failure, match="not committed"):
        cluster.run(monkeypatch)
    assert cluster.now == 20


@pytest.mark.parametrize(
    ("step", "is_pipe_closed", "committed"), [("writelines", False, 0), ("flush", False, 1), ("flush", True, 0)]
)
def test_ctrl_c_during_the_output_commits_only_what_is_printed(monkeypatch, step, is_pipe_closed, committed):
    pipe = io.BytesIO()
    output = Mock(wraps=io.BufferedWriter(pipe))
    getattr(output, step).side_effect = [KeyboardInterrupt, BrokenPipeError if is_pipe_closed else DEFAULT]
    monkeypatch.setattr(console_consumer, "sys", SimpleNamespace(stdout=SimpleNamespace(buffer=output)))
    cluster = Cluster(0)
    with nullcontext() if is_pipe_closed else pytest.raises(KeyboardInterrupt):
        cluster.run(monkeypatch)
    assert cluster.committed == pipe.getvalue().count(b"\n") == committed


class Deletion(Cluster):
    """The topic `gone` is deleted after its record is read. The second record arrives after a join at `join_at`."""

    GONE, KEPT = TopicPartition("gone", 0), TopicPartition("kept", 0)

    def __init__(self, join_at):
        super().__init__(0)
        self.join_at, self.committed = join_at, {}
        gone = SimpleNamespace(name="gone", error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions=[])
        topics = {"gone": gone, "kept": SimpleNamespace(name="kept", error_code=0, partitions=[0])}
        self.client.metadata = lambda names, **_: SimpleNamespace(topics=[topics.get(name, gone) for name in names])

    @property
    def needs_join(self):
        return self.joined_at is None or self.joined_at < self.join_at <= self.now

    def join(self, *_, **__):
        self.joined_at, self.positions = self.now, dict(self.committed)

    def poll(self, *_):
        self.now += 1
        if self.now == 1:
            self.positions = {self.GONE: 1, self.KEPT: 7}
        elif self.joined_at:
            self.positions[self.KEPT] += 1
        else:
            return []
        return [self.positions[self.KEPT]]

    def commit(self, positions):
        if self.GONE in positions:
            self.now += self.client.retry_seconds
            raise BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        self.committed |= positions


@pytest.mark.parametrize("join_at", [3, 8])
def test_a_deleted_topic_neither_delays_nor_ends_the_consumer(monkeypatch, capsys, join_at):
    cluster = Deletion(join_at)
    cluster.run(monkeypatch)
    output, errors = capsys.readouterr()
    assert (output, cluster.committed, cluster.now) == ("7\n8\n", {cluster.KEPT: 8}, join_at + 1)
    assert "gone-0 is not committed" in errors
