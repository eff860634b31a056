"""No output passes a control character or a direction mark to the terminal."""

import json
import logging

import pytest

from pykbroker.broker.observability.log_setup import JsonFormatter
from pykbroker.cli.common.output import as_json
from pykbroker.cli.main import main
from pykbroker.cli.offline import wire

INTERPRETED = "\x1b\x7f\x85\x9b\u061c\u200e\u200f\u2028\u202e\u2066\u2069"


def as_log_line(text):
    return JsonFormatter().format(logging.LogRecord("a", logging.INFO, "", 0, text, None, None))


@pytest.mark.parametrize(
    "write",
    [
        lambda text: as_json({"message": text}),
        as_log_line,
        lambda text: wire.process("{}", lambda _: {"message": text}),
    ],
    ids=["--json", "log", "wire"],
)
def test_json_is_escaped_and_keeps_its_meaning(write):
    line = write(f"é\\{INTERPRETED}")
    assert line.isprintable()
    assert "é" in line
    assert json.loads(line)["message"] == f"é\\{INTERPRETED}"


def test_argument_in_an_error_message_is_escaped(capsys):
    with pytest.raises(SystemExit):
        main(["save", "a", "b", "--", INTERPRETED])
    message = capsys.readouterr().err.removesuffix("\n")
    assert message.isprintable()
    assert r"arguments: \x1b\x7f" in message
