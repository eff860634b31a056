"""Runs the broker, ZooKeeper or the schema registry in this process, as the script's name and the environment ask."""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Thread
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from argparse import Namespace

    from .settings import Node


def main(script: str, arguments: list[str]) -> int:
    """Starts the service. `script` is the name of the link to tools/image/run that was called."""
    # PID 1 ignores signals without a handler, and the services install their handlers only later.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    from . import schema_registry

    if script.startswith("kafka-server-start"):
        options = _server_options(script, arguments)
        return _run_broker(options.file, options.override, [])
    if schema_registry.is_wanted(os.environ):
        return schema_registry.main(os.environ)
    if script == "run":
        return _run_broker(None, [], arguments, is_cluster_id_checked=True)
    options = _server_options(script, arguments)
    file = "/etc/kafka/kafka.properties" if script == "launch" else None
    return _run_broker(options.file or file, options.override, [])


def _server_options(script: str, arguments: list[str]) -> "Namespace":
    """Parses the arguments of Kafka's start scripts. With -daemon, only a child process returns."""
    from pykbroker.cli.parser import Parser

    parser = Parser(script, "Starts the service. Environment variables override the file.")
    parser.add_argument("-daemon", action="store_true", help="run in the background")
    parser.add_argument("file", nargs="?", metavar="FILE", help="read settings from this properties file")
    parser.add_argument("--override", action="append", default=[], metavar="NAME=VALUE", help="override a setting")
    options = parser.parse_args(arguments)
    if options.daemon and sys.platform != "win32" and os.fork():
        sys.exit(0)
    return options


def _run_broker(
    file: str | None, overrides: list[str], options: list[str], *, is_cluster_id_checked: bool = False
) -> int:
    """Runs `pykbroker serve` with the image's settings and the extra `options`."""
    from pykbroker.cli import main as cli
    from pykbroker.config.errors import ConfigError
    from pykbroker.system.exit_codes import MISUSED

    from .settings import prepare

    if not is_cluster_id_checked and (cluster_id := os.environ.pop("CLUSTER_ID", "")):
        # An earlier command may have formatted the directory with another id, which then takes precedence.
        os.environ["KAFKA_CLUSTER_ID"] = cluster_id
    try:
        node = prepare(os.environ, file, overrides)
    except ConfigError as error:
        print(f"pykbroker: {error}", file=sys.stderr)
        return MISUSED
    with _printed_when_ready(_ready_lines(node)):
        return cli.main(["serve", *node.options, *options])


def _ready_lines(node: "Node") -> str:
    """Returns the Kafka log lines that tools wait for to detect readiness."""
    lines = []
    if node.is_broker:
        lines.append(f"[BrokerLifecycleManager id={node.id}] Transitioning from RECOVERY to RUNNING.")
    if node.has_zookeeper:
        lines.append(f"[KafkaServer id={node.id}] started (kafka.server.KafkaServer)")
    lines.append(f"[KafkaRaftServer nodeId={node.id}] Kafka Server started (kafka.server.KafkaRaftServer)")
    return "".join(f"{line}\n" for line in lines)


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
    sys.exit(main(sys.argv[1], sys.argv[2:]))
