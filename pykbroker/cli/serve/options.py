"""The options of `pykbroker serve`, which `up`, `run` and other commands share in part."""

import re
from argparse import ArgumentTypeError
from typing import TYPE_CHECKING

from pykbroker import __version__
from pykbroker.cli.common.parser import Parser
from pykbroker.cli.serve.directories import (
    data_dir,
    expand_home,
    shared_directory,
    shown,
)
from pykbroker.protocol import LATEST_KAFKA

if TYPE_CHECKING:
    from pykbroker.cli.serve.users import User

DEFAULT_PORT = 9092


def add_options(result: Parser, *, is_background: bool = False) -> None:
    """Adds the options that `serve` and `up` share."""
    result.add_argument(
        "--port", type=parse_port, help=f"listen on this port, 0 for a free one (default: {DEFAULT_PORT})"
    )
    result.add_argument("--host", type=_host, help="listen on this address, 0.0.0.0 for all (default: localhost)")
    result.add_hint(
        "that is for clients; the broker's own address is --host and --port",
        "--bootstrap-server",
        "--bootstrap-servers",
    )
    usual = shown(shared_directory(is_cluster=False)).replace("%", "%%")
    if is_background:
        default = f".pykbroker/data in the project's folder; without a project, {usual}"
    else:
        default = f"{usual}, or the project's .pykbroker/data once `pykbroker up` has created that"
    storage = result.add_mutually_exclusive_group()
    storage.add_argument(
        "--data-dir",
        metavar="DIR",
        type=data_dir,
        help=f"store data in DIR; separate several with commas (default: {default})",
    )
    storage.add_argument(
        "--ephemeral", action="store_true", help="store data in a temporary directory, deleted on exit"
    )
    if not is_background:
        storage.add_argument("--snapshot", metavar="FILE", help="serve a temporary copy of this snapshot on free ports")
    result.add_argument(
        "--config",
        "-c",
        metavar="FILE",
        type=expand_home,
        help="read settings from FILE, e.g. Kafka's server.properties",
    )
    add_set_option(result)
    add_kafka_options(result)
    result.add_argument(
        "--upgrade-features",
        action="store_true",
        help="raise the feature levels of data from an earlier release or --kafka-version; cannot be undone",
    )
    result.add_argument(
        "--tls", action="store_true", help="enable TLS, with a certificate generated in the data directory"
    )
    result.add_argument(
        "--user",
        metavar="NAME:PASSWORD",
        action="append",
        default=[],
        dest="users",
        type=_user,
        help="require SASL and add this user; may be repeated; NAME:@FILE reads the password from a file",
    )
    result.add_argument(
        "--brokers", metavar="N", type=int, help="run N brokers on consecutive ports, starting at --port"
    )
    result.add_argument(
        "--http-port",
        metavar="PORT",
        type=_port_or_off,
        help="serve the page and metrics on this port, 0 for a free one, or off (default: 9080)",
    )
    result.add_argument(
        "--registry-port",
        metavar="PORT",
        type=parse_port,
        help="also serve the schema registry on this port, such as 8081 (default: only at /registry on the HTTP port)",
    )
    add_project_options(result)
    add_topic_option(result)
    add_schemas_option(result)
    result.add_argument(
        "--http-host",
        metavar="HOST",
        type=lambda text: _host(text, "--http-"),
        default="localhost",
        help="listen for HTTP on this address (default: localhost)",
    )
    result.add_argument(
        "--http-token",
        metavar="TOKEN",
        help="require this token for HTTP; @FILE reads it from a file (default: $PYKBROKER_HTTP_TOKEN)",
    )
    if not is_background:
        result.add_argument("--stop-with-stdin", action="store_true", help="stop when standard input ends")
    add_log_level_option(result, "info")
    result.add_argument(
        "--log-format",
        choices=("text", "json"),
        default="text",
        metavar="FORMAT",
        help="write the log to standard error as text or json (default: text)",
    )
    result.add_argument("--version", action="version", version=f"pykbroker {__version__}")


def add_set_option(command: Parser) -> None:
    command.add_argument(
        "--set",
        metavar="NAME=VALUE",
        action="append_by_name",
        default=[],
        dest="settings",
        help="override a broker setting; may be repeated",
    )


def add_kafka_options(command: Parser) -> None:
    command.add_argument(
        "--kafka-version",
        metavar="VERSION",
        type=_kafka_version,
        help=f"behave like this Kafka release, such as 2.8, 3.9 or 3.9-zookeeper (default: {LATEST_KAFKA})",
    )
    command.add_argument(
        "--kafka-timing",
        action="store_true",
        help="use Kafka's waits for groups, fetches and transactions instead of pykbroker's shorter ones",
    )


def add_project_options(command: Parser, purpose: str = "start from") -> None:
    choice = command.add_mutually_exclusive_group()
    choice.add_argument(
        "--project",
        metavar="FILE",
        type=expand_home,
        default=True,
        help=f"{purpose} this project (default: the pykbroker.toml here or above, in this repository)",
    )
    choice.add_argument("--no-project", action="store_false", dest="project", help="ignore pykbroker.toml")


def add_topic_option(command: Parser) -> None:
    command.add_argument(
        "--topic",
        metavar="NAME[:PARTITIONS]",
        action="append_by_name",
        default=[],
        dest="topics",
        type=_topics,
        help="create this topic first; may be repeated",
    )


def add_schemas_option(command: Parser) -> None:
    command.add_argument(
        "--schemas",
        metavar="DIR",
        type=_schema_folder,
        help="register the .avsc, .json and .proto files in DIR at the start, each under its name without the suffix",
    )


def add_log_level_option(command: Parser, default: str) -> None:
    command.add_argument(
        "--log-level",
        choices=("debug", "info", "warning", "error"),
        default=default,
        metavar="LEVEL",
        help=f"log at debug, info, warning or error (default: {default})",
    )


def _host(text: str, prefix: str = "--") -> str:
    """Parses a host option. An IPv6 address may have brackets."""
    host, colon, port = text.rpartition(":")
    if colon and port.isdigit() and (":" not in host or (host.startswith("[") and host.endswith("]"))):
        raise ArgumentTypeError(f"the port has an option of its own: {prefix}host {host} {prefix}port {port}")
    return text[1:-1] if text.startswith("[") and text.endswith("]") else text


def _kafka_version(text: str) -> str:
    from pykbroker.protocol.releases.release import release_of

    try:
        return str(release_of(text))
    except ValueError as error:
        raise ArgumentTypeError(f"{text!r}: {error}") from None


def _schema_folder(text: str) -> str:
    if not text.strip():  # reject an empty path, as from an unset shell variable, or it would mean the current folder
        raise ArgumentTypeError("the path is empty: give the folder that has the schema files")
    return expand_home(text)


def _topics(text: str) -> list[tuple[str, int | None]]:
    """Parses NAME or NAME:PARTITIONS, or several of them with commas between."""
    topics = []
    for entry in text.split(","):
        if not (match := re.fullmatch(r"\s*([^\s:]+)\s*(?::\s*([0-9]{1,10})\s*)?", entry)):
            raise ArgumentTypeError(f"{entry!r} is not NAME or NAME:PARTITIONS, such as orders:3")
        topics.append((match[1], int(match[2]) if match[2] else None))
    return topics


def _user(text: str) -> User:
    from pykbroker.cli.serve.users import user

    return user(text)


def _port_or_off(text: str) -> int | str:
    return "off" if text.strip().lower() == "off" else parse_port(text)


def parse_port(text: str) -> int:
    if not (text.isascii() and text.isdigit() and int(text) <= 65535):
        raise ArgumentTypeError(f"{text} is not a port, a number from 0 to 65535")
    return int(text)
