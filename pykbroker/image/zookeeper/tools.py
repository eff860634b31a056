"""ZooKeeper's command-line tools, as far as health checks and init steps use them."""

import json
import os
import shlex
import sys
import time
from collections.abc import Callable
from contextlib import suppress

from pykbroker.broker.config.errors import ConfigError
from pykbroker.image.zookeeper import settings
from pykbroker.image.zookeeper.link import (
    CLIENT_PORT,
    RETRY_SECONDS,
    Message,
    NotOurs,
    connect,
    four_letter_command,
    parse_connect,
)
from pykbroker.system.terminal import standard_input

_SHELL_TIMEOUT_SECONDS = 30.0
_CONNECTED = "\nWATCHER::\n\nWatchedEvent state:SyncConnected type:None path:null"


def main(script: str, arguments: list[str]) -> int:
    """Runs zookeeper-shell, zkCli, zkServer or `cub zk-ready`, and returns the exit code."""
    tool = {"zookeeper-shell": _shell, "zkCli": _cli, "zkServer": _server, "cub": _zk_ready}[script.removesuffix(".sh")]
    try:
        return tool(_without_tls_file(arguments))
    except (OSError, ValueError, ConfigError) as error:
        print(f"{script}: {error}", file=sys.stderr)
        return 1


def brokers(connect: str, timeout_s: float) -> list[str]:
    """Returns HOST:PORT of each broker at a --zookeeper address, and waits until there is one. Raises OSError.

    The address is that of a PLAINTEXT listener, if the broker has one.
    """

    def addresses() -> list[str]:
        known = _describe(connect)["brokers"].values()
        if not known:
            raise OSError(f"no broker has joined {connect}")
        return [min(listeners, key=lambda each: each["protocol"] != "PLAINTEXT")["bound"] for listeners in known]

    try:
        return _retry(addresses, timeout_s)
    except NotOurs as error:
        raise OSError(f"{error}: use --bootstrap-server, or give the ZooKeeper service this image too") from error
    except ValueError as error:
        raise OSError(f"--zookeeper {connect}: {error}") from error


def endpoints(connect: str) -> list[str]:
    """Returns PROTOCOL://HOST:PORT of each advertised listener of the brokers. Raises OSError, ValueError."""
    known = _describe(connect)["brokers"].values()
    return [f"{each['protocol']}://{each['host']}:{each['port']}" for listeners in known for each in listeners]


def _retry[T](attempt: Callable[[], T], timeout_s: float) -> T:
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            return attempt()
        except OSError as error:
            if isinstance(error, NotOurs) or time.monotonic() >= deadline:
                raise
        time.sleep(RETRY_SECONDS)


def _describe(where: str, subpath: str = "") -> Message:
    addresses, chroot = parse_connect(where)
    with connect(addresses) as link:
        link.send(action="describe", chroot="/" + f"{chroot}{subpath}".strip("/"))
        return link.receive()


def _without_tls_file(arguments: list[str]) -> list[str]:
    if "-zk-tls-config-file" not in arguments:
        return arguments
    index = arguments.index("-zk-tls-config-file")
    return arguments[:index] + arguments[index + 2 :]


def _zk_ready(arguments: list[str]) -> int:
    if len(arguments) != 3 or not arguments[2].isdecimal():
        raise ValueError("usage: cub zk-ready HOST:PORT SECONDS")
    addresses, _ = parse_connect(arguments[1])

    def check() -> None:
        for address in addresses:
            try:
                _mode(address)
            except OSError as error:
                failure = error
            else:
                return
        raise OSError(f"ZooKeeper at {arguments[1]} is not ready: {failure.strerror or failure}")

    _retry(check, int(arguments[2]))
    return 0


def _mode(address: tuple[str, int]) -> str:
    """Returns the "Mode:" line of a server that is ready. Raises OSError."""
    for line in four_letter_command(address, b"srvr").splitlines():
        if line.startswith("Mode: "):
            return line
    raise OSError("it is not serving requests")


def _server(arguments: list[str]) -> int:
    action, file = [*arguments, "", ""][:2]
    if action == "start-foreground":
        from pykbroker.image.zookeeper import server

        return server.main_with_file(file) if file else server.main(os.environ)
    if action != "status":
        raise ValueError("this image supports only `status` and `start-foreground`")
    host, port = (settings.from_file(file) if file else settings.from_environment(os.environ)).client_addresses[0]
    print(f"Client port found: {port}. Client address: {host or 'localhost'}. Client SSL: false.")
    for each in filter(None, [host, "localhost"]):  # the server uses loopback if it cannot bind its address
        with suppress(OSError, UnicodeError):  # reported below
            print(_mode((each, port)))
            return 0
    print("Error contacting service. It is probably not running.")
    return 1


def _cli(arguments: list[str]) -> int:
    options = {"-server": f"localhost:{CLIENT_PORT}"}
    while arguments[:1] in (["-server"], ["-timeout"]) and len(arguments) > 1:
        options[arguments[0]], arguments = arguments[1], arguments[2:]
    return _shell([options["-server"], *arguments])


def _shell(arguments: list[str]) -> int:
    """Runs the command in `arguments`, or else the commands on standard input."""
    if not arguments:
        raise ValueError("usage: zookeeper-shell HOST:PORT [ls PATH | get PATH]")
    where, *command = arguments
    print(f"Connecting to {where}")
    _retry(lambda: _describe(where), _SHELL_TIMEOUT_SECONDS)
    print(_CONNECTED, flush=True)
    code = 0
    for words in [" ".join(command).split()] if command else map(shlex.split, standard_input()):
        if words == ["quit"]:
            break
        if words:
            code = _run_command(where, words)
    return code


def _run_command(where: str, words: list[str]) -> int:
    if len(words) != 2 or words[0] not in ("ls", "get"):
        raise ValueError("the ZooKeeper stand-in stores no znodes, and supports only `ls PATH` and `get PATH`")
    path = words[1].rstrip("/")
    # The path may begin with a cluster's chroot path.
    cut = min((index for name in ("/brokers/", "/cluster/") if (index := f"{path}/".find(name)) >= 0), default=0)
    nodes = _nodes(_describe(where, path[:cut]))
    node = path[cut:]
    if node not in nodes:
        if not node.startswith(("/brokers/ids/", "/cluster/")):
            raise ValueError(f"the ZooKeeper stand-in has only /brokers/ids and /cluster/id, not {path}")
        print(f"Node does not exist: {path}", file=sys.stderr)
        return 1
    children = sorted(name.rpartition("/")[2] for name in nodes if name and name.rpartition("/")[0] == node)
    print(f"[{', '.join(children)}]" if words[0] == "ls" else json.dumps(nodes[node], separators=(",", ":")))
    return 0


def _nodes(cluster: Message) -> dict[str, object]:
    """Returns the znodes that Kafka would have written, by path."""
    nodes: dict[str, object] = dict.fromkeys(("", "/brokers", "/brokers/ids", "/cluster", "/zookeeper"))
    if cluster["cluster_id"]:
        nodes["/cluster/id"] = {"version": "1", "id": cluster["cluster_id"]}
    for broker_id, listeners in cluster["brokers"].items():
        nodes[f"/brokers/ids/{broker_id}"] = {
            "listener_security_protocol_map": {each["name"]: each["protocol"] for each in listeners},
            "endpoints": [f"{each['name']}://{each['host']}:{each['port']}" for each in listeners],
            "host": listeners[0]["host"],
            "port": listeners[0]["port"],
            "version": 5,
        }
    return nodes
