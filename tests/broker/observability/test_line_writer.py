"""Logging to a pipe that is not being read never blocks, and the number of lost lines is reported later."""

import errno
import os
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from unittest.mock import Mock

import pytest

from pykbroker.broker.observability import line_writer
from pykbroker.broker.observability.line_writer import LineWriter, say

SECONDS = 30


@pytest.fixture
def pipe(monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[int, int]]:
    """The two ends of a pipe, with writers in the non-blocking mode that they use while an event loop runs."""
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
def test_resumed_reader_gets_whole_lines_in_order_and_the_lost_count(
    pipe: tuple[int, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(line_writer, "MAX_QUEUED_BYTES", 300_000)
    writer = LineWriter(pipe[1], is_slow=True)
    monkeypatch.setattr(line_writer.LOG, "warning", lambda text, *values: writer.put((text % values).encode() + b"\n"))
    # The first line is larger than the pipe's buffer, so the writer thread blocks on it.
    lines = [b"x" * 200_000 + b"\n", *(b"%d\n" % number for number in range(100_000))]
    for line in lines:
        writer.put(line)
    received = read_until(pipe[0], b"the output was not being read\n").splitlines(keepends=True)
    written, notice = received[:-1], received[-1]
    assert len(written) > 10_000
    assert written == lines[: len(written)]
    assert notice == b"%d lines of the log were lost: the output was not being read\n" % (len(lines) - len(written))
    writer.put(b"again\n")
    assert read_until(pipe[0], b"\n") == b"again\n"


def test_flush_waits_for_the_reader_only_until_its_deadline(pipe: tuple[int, int]) -> None:
    writer = LineWriter(pipe[1], is_slow=True)
    writer.put(b"a line\n")
    writer.flush(time.monotonic() + SECONDS)
    assert os.read(pipe[0], 100) == b"a line\n"
    writer.put(b"x" * 500_000)
    writer.flush(time.monotonic() + 0.01)
    assert len(read_until(pipe[0], b"x")) < 500_000


def test_closed_pipe_is_not_an_error(pipe: tuple[int, int]) -> None:
    os.close(pipe[0])
    writer = LineWriter(pipe[1], is_slow=True)
    for _ in range(3):
        writer.put(b"a line\n")
        writer.flush(time.monotonic() + SECONDS)


def test_non_blocking_descriptor_loses_nothing(pipe: tuple[int, int]) -> None:
    os.set_blocking(pipe[1], False)
    writer = LineWriter(pipe[1], is_slow=True)
    writer.put(b"x" * 200_000 + b"\n")
    assert len(read_until(pipe[0], b"\n")) == 200_001


def test_lines_lost_on_a_full_disk_are_reported_when_there_is_room(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    with open(os.devnull, "wb") as null:
        writer = LineWriter(null.fileno(), is_slow=False)
        with monkeypatch.context() as patch:
            disk_full = OSError(errno.ENOSPC, "No space left on device")
            patch.setattr("pykbroker.system.terminal.write_text", Mock(side_effect=disk_full))
            writer.put(b"one\n")
            writer.put(b"two\n")
        assert caplog.messages == []
        writer.put(b"three\n")
    assert caplog.messages == ["2 lines of the log were lost: No space left on device"]


def test_writing_to_a_closed_stderr_does_nothing() -> None:
    say("a line", None)


def test_line_is_written_to_an_in_memory_stream(capsys: pytest.CaptureFixture[str]) -> None:
    say("a line", sys.stderr)
    assert capsys.readouterr().err == "a line\n"
