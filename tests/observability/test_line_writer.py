"""Lines for a pipe that nobody reads: who logs goes on, and who reads again is told what is missing."""

import os
import sys
import time
from collections.abc import Iterator
from contextlib import suppress

import pytest

from pykbroker.observability import line_writer
from pykbroker.observability.line_writer import LineWriter, say

SECONDS = 30


@pytest.fixture
def pipe(monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[int, int]]:
    """Its two ends, while an event loop runs."""
    monkeypatch.setattr(LineWriter, "may_block", False)
    ends = os.pipe()
    yield ends
    for end in ends:
        with suppress(OSError):
            os.close(end)


def read_until(end: int, text: bytes) -> bytes:
    data = b""
    while text not in data:
        data += os.read(end, 65536)
    return data


@pytest.mark.slow
def test_whoever_reads_again_gets_whole_lines_in_order_and_the_count_of_the_others(
    pipe: tuple[int, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(line_writer, "MAX_QUEUED_BYTES", 300_000)
    writer = LineWriter(pipe[1], is_slow=True)
    monkeypatch.setattr(line_writer.LOG, "warning", lambda text, *values: writer.put((text % values).encode() + b"\n"))
    # More than a pipe holds: the thread waits with the first line.
    lines = [b"x" * 200_000 + b"\n", *(b"%d\n" % number for number in range(100_000))]
    for line in lines:
        writer.put(line)
    told = read_until(pipe[0], b"the output was not being read\n").splitlines(keepends=True)
    written, notice = told[:-1], told[-1]
    assert len(written) > 10_000
    assert written == lines[: len(written)]
    assert notice == b"%d lines of the log were lost: the output was not being read\n" % (len(lines) - len(written))
    writer.put(b"again\n")
    assert read_until(pipe[0], b"\n") == b"again\n"


def test_the_end_waits_for_a_reader_but_not_for_ever(pipe: tuple[int, int]) -> None:
    writer = LineWriter(pipe[1], is_slow=True)
    writer.put(b"a line\n")
    writer.flush(time.monotonic() + SECONDS)
    assert os.read(pipe[0], 100) == b"a line\n"
    writer.put(b"x" * 500_000)
    writer.flush(time.monotonic() + 0.01)
    assert len(read_until(pipe[0], b"x")) < 500_000


def test_a_reader_that_has_gone_is_no_error(pipe: tuple[int, int]) -> None:
    os.close(pipe[0])
    writer = LineWriter(pipe[1], is_slow=True)
    for _ in range(3):
        writer.put(b"a line\n")
        writer.flush(time.monotonic() + SECONDS)


def test_a_descriptor_that_others_have_made_non_blocking_loses_nothing(pipe: tuple[int, int]) -> None:
    os.set_blocking(pipe[1], False)
    writer = LineWriter(pipe[1], is_slow=True)
    writer.put(b"x" * 200_000 + b"\n")
    assert len(read_until(pipe[0], b"\n")) == 200_001


@pytest.mark.linux
def test_lines_for_a_file_on_a_full_disk_are_told_of_when_there_is_room(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    with open("/dev/full", "wb") as full, open(os.devnull, "wb") as null:
        writer = LineWriter(full.fileno(), is_slow=False)
        writer.put(b"one\n")
        writer.put(b"two\n")
        assert caplog.messages == []
        monkeypatch.setattr(writer, "_descriptor", null.fileno())
        writer.put(b"three\n")
    assert caplog.messages == ["2 lines of the log were lost: No space left on device"]


def test_standard_error_that_was_closed_takes_nothing() -> None:
    say("a line", None)


def test_a_test_in_memory_reads_what_was_said(capsys: pytest.CaptureFixture[str]) -> None:
    say("a line", sys.stderr)
    assert capsys.readouterr().err == "a line\n"
