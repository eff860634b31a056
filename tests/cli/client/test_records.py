"""The search for the last records, --repeat and --rate, and a group member whose output is blocked."""

import io
from argparse import ArgumentTypeError
from contextlib import closing
from itertools import repeat
from types import SimpleNamespace

import pytest

from pykbroker.cli.client import values
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records import pacing
from pykbroker.cli.client.records.last import starts_of_last
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.main import main
from pykbroker.ids import TopicPartition
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import group_member, offsets
from pykbroker.workbench.serde.record import NewRecord
from tests.support.waiting import eventually


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as broker:
        yield broker


@pytest.mark.parametrize("step", [1, 2, 1000])
def test_the_search_for_the_last_records_reads_little_more_than_it_needs(step):
    key, end, passed = TopicPartition("t", 0), 10**9, []

    def read(starts, ends):
        window = range(starts[key], ends[key])
        passed.append(len(window))
        return (SimpleNamespace(topic="t", partition=0, offset=offset) for offset in window if offset % step == 0)

    assert starts_of_last(10, {key: 0}, {key: end}, read) == {key: end - 10 * step}
    assert sum(passed) <= 5 * 10 * step


class Clock:
    time = 0.0

    def sleep(self, seconds):
        self.time += seconds + 0.003  # a process wakes up late

    def times(self, records, rate):
        return [self.time for _ in pacing.paced(records, rate, lambda: self.time, self.sleep)]


@pytest.mark.parametrize("rate", [0.25, 10, 5000])
def test_records_keep_the_pace_although_wake_ups_are_late(rate):
    assert Clock().times(range(500), rate) == pytest.approx([number / rate for number in range(500)], abs=0.0031)


def test_a_pause_in_the_input_causes_no_burst():
    clock = Clock()

    def records():
        yield 0
        clock.time = 60
        yield from range(3)

    assert clock.times(records(), 1) == pytest.approx([0, 60, 61, 62], abs=0.1)


@pytest.mark.parametrize("text", ["0", "0.0", "-1", "nan", "inf", "", "1/s"])
def test_a_rate_must_be_a_positive_number(text):
    with pytest.raises(ArgumentTypeError):
        values.rate(text)


def test_repeating_endless_input_fails_before_the_first_record(monkeypatch):
    monkeypatch.setattr(pacing, "_MAX_REPEATED_BYTES", 1 << 20)
    with pytest.raises(Failure, match="holds up to 1 MiB"):
        next(pacing.repeated(repeat(NewRecord(bytes(1000))), 2))


def test_only_a_time_of_day_that_is_still_to_come_gets_a_warning_as_an_end(monkeypatch, capsys):
    noon = values.position("2026-03-01T12:00").number / 1000
    monkeypatch.setattr(values, "time", SimpleNamespace(time=lambda: noon))
    for text in ("11:00", "today 13:00", "yesterday 13:00", "5m", "-1", "2027-01-01", "13:00"):
        values.last_position(text)
    [warning] = capsys.readouterr().err.splitlines()
    assert "write 'today 13:00'" in warning


@pytest.mark.slow
def test_produce_repeats_standard_input(kit, tmp_path, monkeypatch):
    (tmp_path / "lines").write_text("a:1\nb:\n")
    with (tmp_path / "lines").open() as lines:
        monkeypatch.setattr("sys.stdin", lines)
        assert main(["produce", "again", "-b", kit.bootstrap_servers, "-K:", "-Z", "-Hh=v", "--repeat", "3"]) == 0
    written = [(record.key, record.value, len(record.headers)) for record in kit.records("again")]
    assert written == [(b"a", b"1", 1), (b"b", None, 1)] * 3


@pytest.mark.slow
def test_a_paced_record_is_written_before_the_next_is_due(kit, tmp_path, monkeypatch, capsys):
    topic, pauses, paced = kit.create_topic(), [], pacing.paced

    def sleep(seconds):
        pauses.append(seconds)
        kit.wait_for_records(topic, len(pauses))
        if len(pauses) == 2:
            raise KeyboardInterrupt

    monkeypatch.setattr(pacing, "paced", lambda records, rate: paced(records, rate, lambda: sum(pauses), sleep))
    (tmp_path / "lines").write_text("a\nb\nc\n")
    assert main(["produce", topic, str(tmp_path / "lines"), "-b", kit.bootstrap_servers, "--rate", "0.5"]) == 130
    assert pauses == [2, 2]
    assert "Stopped; 2 records written" in capsys.readouterr().err


@pytest.mark.slow
def test_a_member_with_blocked_output_commits_what_is_written_and_lets_its_group_rebalance(kit, monkeypatch, capsys):
    monkeypatch.setattr(group_member, "MAX_PROCESSING_SECONDS", 0.01)
    topic = kit.create_topic()
    key = TopicPartition(topic, 0)
    for _ in range(5):
        kit.produce(topic, "x" * 5000)

    class Pager(io.BytesIO):
        def write(self, data):
            if self.tell() == 10_000:  # it blocks until another member has the partition
                with closing(group_member.GroupMember(kafka, "g", [topic])) as other:
                    assert other.join() == {key: 2}
            return super().write(data)

    def write_values(output):
        records = eventually(reader.poll)
        return reader.write_out(records, [record.value for record in records], output)

    with Kafka([kit.bootstrap_servers], {}, 60) as kafka:
        kafka.settings = {**kafka.settings, "heartbeat.interval.ms": "10", "session.timeout.ms": "600000"}
        with closing(Reader(kafka, {key: 5}, "read_committed")) as reader:
            reader.subscribe("g", [key])
            assert write_values(Pager()) == 3
            assert offsets.committed(kafka, "g") == {key: 2}
            assert "Left the group g" in capsys.readouterr().err
            assert not reader.is_done
            assert write_values(io.BytesIO()) == 3
            assert offsets.committed(kafka, "g") == {key: 5}
