"""Runs the broker, ZooKeeper or the schema registry in this process, as the script's name and the environment ask.

Once clients can connect, a broker logs `Transitioning from RECOVERY to RUNNING` and `Kafka Server started`. With
zookeeper.connect it also logs `[KafkaServer id=N] started`. kafka-server-start accepts -daemon and --override.
"""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from threading import Thread
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from argparse import Namespace

    from pykbroker.image.readvertise import Listener
    from pykbroker.image.settings import Node


def main(script: str, arguments: list[str]) -> int:
    """Starts the service. `script` is the name of the link to tools/image/run that was called."""
    # PID 1 ignores signals without a handler, and the services install their handlers only later.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.system.exit_codes import MISUSED

    try:
        return _run_service(script, arguments)
    except ConfigError as error:
        print(f"pykbroker: {error}", file=sys.stderr)
        return MISUSED


def _run_service(script: str, arguments: list[str]) -> int:
    from pykbroker.image import role

    if script.startswith("zookeeper-server-start"):
        return _run_zookeeper(_server_options(script, arguments).file)
    named = role.BROKER if script.startswith(("kafka-server-start", "start-kafka")) else role.named(os.environ)
    chosen = named or role.guess(os.environ)
    if chosen == role.REGISTRY:
        from pykbroker.image.schema_registry import server

        return server.main(os.environ)
    if chosen == role.ZOOKEEPER:
        return _run_zookeeper(None)
    return _run_broker(script, arguments, is_guessed=named is None)


def _run_zookeeper(file: str | None) -> int:
    from pykbroker.image.settings import is_stock_file
    from pykbroker.image.zookeeper import server

    return server.main_with_file(file) if file and not is_stock_file(file) else server.main(os.environ)


def _server_options(script: str, arguments: list[str]) -> Namespace:
    """Parses the arguments of Kafka's start scripts. With -daemon, only a child process returns."""
    from pykbroker.cli.common.parser import Parser

    parser = Parser(script, "Starts the service. Environment variables override the file.", is_kafkas=True)
    parser.add_argument("-daemon", action="store_true", help="run in the background")
    parser.add_argument("file", nargs="?", metavar="FILE", help="read settings from this properties file")
    parser.add_argument("--override", action="append", default=[], metavar="NAME=VALUE", help="override a setting")
    options = parser.parse_args(arguments)
    if options.daemon and sys.platform != "win32" and os.fork():  # the platform is named for the type checker
        sys.exit(0)
    return options


def _run_broker(script: str, arguments: list[str], *, is_guessed: bool) -> int:
    """Runs `pykbroker serve` with the image's settings. Raises ConfigError."""
    from pykbroker.broker.config.sources.hosts import OWN_NETWORK_VARIABLE
    from pykbroker.cli import main as cli
    from pykbroker.cli.background.presence import Presence
    from pykbroker.image.own_name import is_on_host_network
    from pykbroker.image.settings import prepare

    original = dict(os.environ)
    # The image's own command takes the options of `pykbroker serve`. The other scripts take Kafka's.
    is_own_command = script == "run"
    options = _server_options(script, [] if is_own_command else arguments)
    if not is_own_command and (cluster_id := os.environ.pop("CLUSTER_ID", "")):
        # An earlier command may have formatted the directory with another id, which then takes precedence.
        os.environ["KAFKA_CLUSTER_ID"] = cluster_id
    file = "/etc/kafka/kafka.properties" if script == "launch" else options.file
    further = arguments if is_own_command else []
    node = prepare(os.environ, file, options.override, has_options=bool(further))
    if not is_on_host_network():
        os.environ[OWN_NETWORK_VARIABLE] = "yes"
        if node.is_broker and not any(option.startswith("--http") for option in (*node.options, *further)):
            advice = "To open it through a published port, set PYKBROKER_HTTP_TOKEN"
            print(f"pykbroker: the page is reachable only inside this container. {advice}", file=sys.stderr)
    if is_guessed and is_own_command and node.may_be_zookeeper:
        from pykbroker.image.zookeeper.server import serve_in_background

        serve_in_background()
    changes = _accept_new_addresses(node) if node.is_broker and node.has_zookeeper and not further else None
    Presence.is_image = True
    with _announced_when_ready(node):
        exit_code = cli.main(["serve", *node.options, *further])
    if exit_code == 0 and changes is not None and changes.value is not None:
        # An earlier --override would take precedence over the variable.
        changes.restart(original, [] if is_own_command else ["--override", f"advertised.listeners={changes.value}"])
    return exit_code


def _accept_new_addresses(node: Node) -> Listener:
    from pykbroker.image.readvertise import Listener
    from pykbroker.image.settings import advertising
    from pykbroker.image.zookeeper.member import IS_READY

    return Listener(node.id, IS_READY, partial(advertising, node, dict(os.environ)))


def _ready_lines(node: Node) -> str:
    """Returns the Kafka log lines that tools wait for to detect readiness."""
    lines = []
    if node.is_broker:
        lines.append(f"[BrokerLifecycleManager id={node.id}] Transitioning from RECOVERY to RUNNING.")
    if node.has_zookeeper:
        lines.append(f"[KafkaServer id={node.id}] started (kafka.server.KafkaServer)")
    lines.append(f"[KafkaRaftServer nodeId={node.id}] Kafka Server started (kafka.server.KafkaRaftServer)")
    return "".join(f"{line}\n" for line in lines)


@contextmanager
def _announced_when_ready(node: Node) -> Iterator[None]:
    """Forwards standard output. After the "pykbroker ready:" line, notifies ZooKeeper and inserts Kafka's lines."""
    output = os.dup(1)
    reading, writing = os.pipe()
    os.dup2(writing, 1)
    os.close(writing)

    def pass_on() -> None:
        with open(reading, "rb") as pipe:
            for line in pipe:
                is_ready = line.startswith(b"pykbroker ready: ")
                if is_ready and node.has_zookeeper:
                    from pykbroker.image.zookeeper.member import IS_READY

                    IS_READY.set()
                os.write(output, line + _ready_lines(node).encode() if is_ready else line)

    thread = Thread(target=pass_on, name="standard output", daemon=True)
    thread.start()
    try:
        yield
    finally:
        os.dup2(output, 1)
        thread.join(1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
