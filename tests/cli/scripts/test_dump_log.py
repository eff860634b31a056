"""Both dump commands on damaged segments and on a running broker's indexes.

The script prints at least the batches that Kafka 4.4 or release 0.9.1 prints, and has the exit codes of 0.9.1.
"""

from pathlib import Path

import pytest

from pykbroker.broker.log.inspection.batches import ByteFile
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from tests.support.topic_logs import batch

SIZE = len(batch())
OFFSET, LENGTH, MAGIC, VALUE = 6, 8, 16, 80
NAME = "00000000000000000000"


def segment(folder, edits, count=10, tail=b""):
    """Writes a segment. Each edit is (number of a batch, position in that batch, new bytes)."""
    data = bytearray().join(batch(base_offset=offset) for offset in range(count))
    for number, position, new in edits:
        start = number * SIZE + position
        data[start : start + len(new)] = new
    path = folder / f"{NAME}.log"
    path.write_bytes(data + tail)
    return path


def values(*numbers):
    return [(number, VALUE, b"X") for number in numbers]


@pytest.fixture
def run(capsys):
    return lambda *words: (main(list(map(str, words))), *capsys.readouterr())


@pytest.mark.parametrize(
    ("edits", "tail", "batches", "invalid", "code"),
    [
        (values(2, 3, 4, 5), b"", 10, 4, 0),
        (values(8, 9), b"text" * 20, 10, 2, 0),
        (values(9), bytes(13), 10, 1, 0),
        ([(3, OFFSET, b"\7")], b"", 10, 0, 0),
        ([(3, OFFSET + 1, b"\0"), (4, OFFSET + 1, b"\0")], b"", 10, 0, 0),
        ([(3, LENGTH, (2 * SIZE - 12).to_bytes(4))], b"", 9, 1, 0),
        ([(3, LENGTH, (SIZE - 17).to_bytes(4))], b"", 10, 1, 0),
        ([(3, LENGTH, (SIZE - 7).to_bytes(4))], b"", 10, 1, 0),
        ([*values(2), (3, 0, bytes(SIZE))], b"", 9, 1, 0),
        ([(3, 0, bytes(SIZE))], b"", 3, 0, 1),
        ([(3, MAGIC, b"\7")], b"", 10, 0, 1),
        ([*values(2), (3, MAGIC, b"\x09")], b"", 10, 1, 0),
    ],
)
def test_the_script_prints_the_batches_after_damage(run, tmp_path, edits, tail, batches, invalid, code):
    actual, output, errors = run("kafka-dump-log", "--files", segment(tmp_path, edits, tail=tail))
    assert (output.count("baseOffset"), output.count("isvalid: false")) == (batches, invalid)
    assert "is damaged at byte" in errors
    assert (f"Found {len(tail)} invalid bytes" in output) == bool(tail)
    assert actual == code


def test_a_tail_with_an_impossible_length_fails(run, tmp_path):
    code, output, _ = run("kafka-dump-log", "--files", segment(tmp_path, [], tail=bytes(14)))
    assert (code, output.count("baseOffset")) == (1, 10)


def test_unreadable_records_within_a_damaged_range_hide_no_later_batch(run, tmp_path):
    path = segment(tmp_path, [*values(2), (3, 61, b"\x7f"), (4, MAGIC, b"\7")])
    code, output, _ = run("kafka-dump-log", "--print-data-log", "--files", path)
    assert (code, output.count("baseOffset"), output.count("payload: "), output.count("magic: 7")) == (0, 10, 9, 1)


def test_the_script_prints_the_edited_values(run, tmp_path):
    code, output, _ = run("kafka-dump-log", "--print-data-log", "--files", segment(tmp_path, values(2, 3, 4, 5)))
    assert (code, output.count("payload: "), output.count("vXv")) == (0, 10, 4)


@pytest.mark.parametrize(
    ("edits", "rows"),
    [
        (values(2, 3, 4, 5), "bbDDDDbbbb"),
        (values(8, 9), "bbbbbbbbDD"),
        ([(3, OFFSET, b"\7")], "bbbbDbbbbbb"),
        ([(3, OFFSET, b"\7"), (6, 0, bytes(SIZE))], "bbbbDbbD"),
        ([(3, LENGTH, (SIZE - 20).to_bytes(4))], "bbbDbbbbbb"),
    ],
)
def test_our_command_has_a_row_for_each_batch_of_a_damaged_range(run, tmp_path, edits, rows):
    code, output, _ = run("dump-log", segment(tmp_path, edits))
    assert (code, "".join(line[0] for line in output.splitlines()[1:])) == (1, rows)


@pytest.mark.parametrize("suffix", [".log", ".index"])
@pytest.mark.parametrize("is_nested", [False, True])
def test_the_script_reads_a_hostile_file_in_linear_time(run, tmp_path, monkeypatch, suffix, is_nested):
    count, requested, read = 300, [], ByteFile.read
    nested = [(number, LENGTH, ((count - number) * SIZE - 13).to_bytes(4)) for number in range(count)]
    path = segment(tmp_path, nested if is_nested else values(*range(count)), count)
    path.with_suffix(".index").write_bytes((1).to_bytes(4) + SIZE.to_bytes(4))

    def counting_read(file, position, length):
        requested.append(len(data := read(file, position, length)))
        return data

    monkeypatch.setattr(ByteFile, "read", counting_read)
    assert f"{path} is damaged" in run("kafka-dump-log", "--files", path.with_suffix(suffix))[2]
    assert sum(requested) < 25 * count * SIZE  # an unlimited search reads the nested file 150 times


def test_an_index_is_not_blamed_for_a_damaged_batch(run, tmp_path):
    index = segment(tmp_path, values(1, 2)).with_suffix(".index")
    index.write_bytes((2).to_bytes(4) + (2 * SIZE).to_bytes(4))
    assert f"{index} is damaged" not in run("kafka-dump-log", "--files", index)[2]


@pytest.mark.slow
def test_an_index_gets_a_warning_only_while_it_may_lack_entries(run, tmp_path):
    stem = tmp_path / "t-0" / NAME
    indexes = [Path(f"{stem}.index"), Path(f"{stem}.timeindex")]

    def is_warned():
        commands = [("kafka-dump-log", "--files"), ("dump-log",)]
        [result] = {"may lack its newest" in run(*command, index)[2] for command in commands for index in indexes}
        return result

    def produce(count):
        for _ in range(count):
            kafka.produce("t", b"v" * 1600)

    with KafkaBroker(settings={"log.dirs": tmp_path}) as kafka:
        kafka.create_topic("t")
        produce(3)
        assert not is_warned()
        produce(1)  # each third batch gets an entry, and the first entry is written immediately
        assert not is_warned()
        produce(8)
        assert (is_warned(), indexes[0].stat().st_size) == (True, 8)
        kafka.stop(1)
        assert (is_warned(), indexes[0].stat().st_size) == (False, 3 * 8)
        kafka.start(1)
        assert not is_warned()
        produce(4)
        assert is_warned()


def test_the_script_says_that_it_omits_the_batches_after_unreadable_records(run, tmp_path):
    path = segment(tmp_path, [(3, 61, b"\x7f")])  # the length of the first record
    code, output, errors = run("kafka-dump-log", "--files", path, "--print-data-log")
    assert (code, output.count("baseOffset")) == (1, 4)
    assert "The rest is omitted. `pykbroker dump-log` continues" in errors
