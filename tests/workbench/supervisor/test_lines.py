"""Splitting and labelling the output lines of a broker process."""

import json

from pykbroker.workbench.supervisor.lines import MAX_LINE, Lines, marked, ready_address


def test_bytes_are_split_into_complete_lines() -> None:
    lines = Lines()
    assert lines.feed(b"a\nb") == ["a"]
    assert lines.feed(b"c\r\n\nd") == ["bc", ""]
    assert lines.end() == ["d"]
    assert lines.end() == []


def test_an_overlong_line_is_emitted_without_its_newline() -> None:
    lines = Lines()
    assert lines.feed(b"x" * MAX_LINE) == []
    assert lines.feed(b"y") == ["x" * MAX_LINE + "y"]
    assert lines.end() == []


def test_invalid_utf_8_is_replaced() -> None:
    assert Lines().feed(b"\xff\n") == ["\ufffd"]


def test_the_broker_number_is_a_prefix_or_a_json_field() -> None:
    assert marked("a line", 2, as_json=False) == "[2] a line"
    assert json.loads(marked('{"level": "info"}', 2, as_json=True)) == {"broker": 2, "level": "info"}
    assert marked("Traceback", 2, as_json=True) == "[2] Traceback"


def test_the_address_is_parsed_from_the_ready_line() -> None:
    assert ready_address("pykbroker ready: [::1]:9092\n") == "[::1]:9092"
    assert ready_address("pykbroker is ready") is None
