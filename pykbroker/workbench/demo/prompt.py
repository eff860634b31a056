"""Runs the demo: startup, the prompt and shutdown.

If the commands come from a pipe, the demo ends with the input, with exit code 1 if any command has failed.
"""

import os
import re
import shutil
import stat
import sys
import textwrap
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import closing

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.common.output import is_coloured
from pykbroker.system.browser import open_browser
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.demo import commands
from pykbroker.workbench.demo.cluster import DemoError, started
from pykbroker.workbench.demo.stage import Stage

_MAX_WIDTH = 100


def run(options: Namespace) -> int:
    _say("Starting three brokers and a shop…")
    try:
        with started(options.port, options.http_port) as cluster, closing(Stage(cluster)) as stage:
            stage.open()
            _greet(stage, opens_browser=not options.no_browser)
            code = _command_loop(stage)
            _say("Closing the shop and removing its data…")
    except (DemoError, ClientError, Failure) as error:
        print(f"pykbroker demo: {error}", file=sys.stderr)
        return 1
    return code


def _greet(stage: Stage, *, opens_browser: bool) -> None:
    _say(
        "",
        "The shop writes orders into the topic orders. Billing, inventory and shipping each read all of them, at their "
        "own pace. Unlike a queue such as RabbitMQ's, a topic keeps what was read, for any number of readers, and each "
        "of its partitions keeps its order. The topic products has the price list, with an Avro schema.",
        "",
        f"  Page     {stage.cluster.page}",
        f"  Brokers  {stage.servers}",
        "",
        *commands.SUGGESTIONS,
    )
    if opens_browser and os.isatty(0) and sys.stdout.isatty():
        # Some browsers return only when they are closed.
        threading.Thread(target=open_browser, args=[stage.cluster.page], daemon=True).start()


def _command_loop(stage: Stage) -> int:
    """Runs commands until `quit` or the end of input. Returns 1 if a piped command has failed, otherwise 0."""
    has_failed = False
    try:
        for typed in filter(None, map(commands.split, _lines())):
            if not os.isatty(0):
                _say(f"demo> {' '.join(typed)}")
            if typed in commands.ENDINGS:
                break
            if stage.cluster.process.poll() is not None:
                raise DemoError("The brokers' process has ended.")
            try:
                for paragraph in commands.answer(stage, typed):
                    _say(paragraph)
            except DemoError as error:
                _say(str(error))
                has_failed = True
    except KeyboardInterrupt:
        _say("")
    return int(has_failed and not os.isatty(0))


def _lines() -> Iterator[str]:
    # Standard input is missing, or is the null device (a character device that is not a terminal).
    if sys.stdin is None or (stat.S_ISCHR(os.fstat(0).st_mode) and not os.isatty(0)):
        _say("", "There is no input to read commands from. The shop runs until Ctrl-C.")
        while True:
            time.sleep(3600)
    while True:
        print("\ndemo> " if os.isatty(0) else "\n", end="", flush=True)
        if not (line := sys.stdin.buffer.readline()):
            return
        # Commands are ASCII, so without its zero bytes UTF-16 reads like UTF-8.
        yield line.replace(b"\0", b"").decode(errors="replace")


def _say(*paragraphs: str) -> None:
    """Prints paragraphs. On a terminal they are wrapped, and text in backticks is bold."""
    width = min(shutil.get_terminal_size().columns - 1, _MAX_WIDTH)
    for text in paragraphs:
        if sys.stdout.isatty():
            text = textwrap.fill(text, max(width, 20), break_long_words=False, break_on_hyphens=False)
        print(re.sub(r"`([^`]+)`", "\x1b[1m\\1\x1b[0m", text) if is_coloured(sys.stdout) else text, flush=True)
