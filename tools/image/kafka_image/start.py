"""Runs the broker in this process, and prints the Kafka log lines that tools wait for to detect readiness."""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Thread


def main(arguments: list[str]) -> int:
    """Runs `pykbroker serve` with the image's settings and the extra options in `arguments`."""
    # PID 1 ignores signals without a handler, and the broker installs its handlers only later.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    from pykbroker.cli import main as cli
    from pykbroker.config.errors import ConfigError
    from pykbroker.system.exit_codes import MISUSED

    from .settings import prepare

    try:
        node = prepare(os.environ)
    except ConfigError as error:
        print(f"pykbroker: {error}", file=sys.stderr)
        return MISUSED
    lines = f"[KafkaRaftServer nodeId={node.id}] Kafka Server started\n"
    if node.is_broker:
        lines = f"[BrokerLifecycleManager id={node.id}] Transitioning from RECOVERY to RUNNING.\n{lines}"
    with _printed_when_ready(lines):
        return cli.main(["serve", *node.options, *arguments])


@contextmanager
def _printed_when_ready(lines: str) -> Iterator[None]:
    """Forwards standard output, and inserts `lines` after the "pykbroker ready:" line."""
    output = os.dup(1)
    reading, writing = os.pipe()
    os.dup2(writing, 1)
    os.close(writing)

    def pass_on() -> None:
        with open(reading, "rb") as pipe:
            for line in pipe:
                os.write(output, line + lines.encode() if line.startswith(b"pykbroker ready: ") else line)

    thread = Thread(target=pass_on, name="standard output", daemon=True)
    thread.start()
    try:
        yield
    finally:
        os.dup2(output, 1)
        thread.join(1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
