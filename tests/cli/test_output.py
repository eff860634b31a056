"""Command output: one JSON object per line, and no traceback on a broken pipe."""

import os
import subprocess
import sys

from pykbroker.cli.common.output import INTERRUPTED, as_json, run_quietly

WRITE = """
import sys
from pykbroker.cli.common.output import run_quietly
def work():
    for _ in range(100_000):
        print("gr\\xfcn " * 20)
    return 0
sys.exit(run_quietly(work))
"""
UNBUFFERED = """
import os, sys
from pykbroker.cli.client.screen import remark
from pykbroker.cli.common.output import run_quietly
def work():
    print("text")
    os.write(1, b"after the text\\n")
    sys.stdout.buffer.write(b"record\\n")
    os.write(1, b"before the record\\n")
    remark("warning")
    return 0
sys.exit(run_quietly(work))
"""


def test_json_is_written_on_one_line() -> None:
    assert as_json({"a": "grün\n", "b": None}) == '{"a":"grün\\n","b":null}'


def test_run_quietly_returns_the_exit_code_or_interrupted() -> None:
    def interrupted() -> int:
        raise KeyboardInterrupt

    assert run_quietly(lambda: 3) == 3
    assert run_quietly(interrupted) == INTERRUPTED


def test_unbuffered_python_collects_records_until_a_remark_but_not_text() -> None:
    output = subprocess.check_output([sys.executable, "-u", "-c", UNBUFFERED], stderr=subprocess.STDOUT, text=True)
    assert output.splitlines() == ["text", "after the text", "before the record", "record", "warning"]


def test_a_broken_pipe_exits_1_without_a_traceback() -> None:
    variables = os.environ | {"PYTHONIOENCODING": "ascii"}
    with subprocess.Popen(
        [sys.executable, "-c", WRITE], stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=variables
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        assert process.stdout.readline().decode().startswith("grün")
        process.stdout.close()
        assert process.wait() == 1
        assert process.stderr.read() == b""
