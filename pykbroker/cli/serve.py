"""pykbroker serve: one broker in this process, until SIGTERM or Ctrl-C."""

import gc
import os
import re
import stat
import sys
from argparse import ArgumentTypeError, Namespace
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

from pykbroker import __version__
from pykbroker.cli.directories import (
    cluster_directory,
    data_dir,
    expand_home,
    need_home,
    own_for_start,
    remove_client_files,
    shared_directory,
    shown,
    with_home,
    without_comma,
)
from pykbroker.cli.parser import Parser
from pykbroker.config.directories import all_directories, log_directories
from pykbroker.system.exit_codes import MISUSED
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.cli.own_broker import BeforeReady, OwnBroker
    from pykbroker.cli.users import User
    from pykbroker.config.broker_config import BrokerConfig
    from pykbroker.config.sources.setting import Setting
    from pykbroker.node.secured import Secured
    from pykbroker.project.model import Project
    from pykbroker.web.port import Page

DEFAULT_PORT = 9092
# A start creates some 60,000 objects and hardly any garbage. Collecting meanwhile would take a tenth of its time.
STARTUP_GC_THRESHOLDS = (100_000, 4, 100)

DESCRIPTION = """\
Runs a Kafka broker. Without options: localhost:9092, data in the user's data directory,
or in the project's folder .pykbroker once `pykbroker up` has created that."""
EPILOG = """\
examples:
  pykbroker                               serve localhost:9092 and keep the data
  pykbroker --ephemeral --port 0          use temporary data and a free port, printed as
                                          "pykbroker ready: HOST:PORT"
  pykbroker --config server.properties    use an existing Kafka configuration
  pykbroker --set log.retention.hours=1   override one Kafka setting
  pykbroker --host 0.0.0.0                accept other machines, without authentication
  pykbroker --brokers 3                   run three brokers on ports 9092, 9093 and 9094
  pykbroker --tls --user alice:secret     enable TLS and SASL, and write client config files

Settings have Kafka's names. Precedence, highest first: --set, other options, the environment
(KAFKA_LOG_RETENTION_HOURS=1), the --config file, pykbroker.toml. An empty data directory is
formatted with a new cluster id, or with the environment variable CLUSTER_ID. Unless
advertised.listeners is set, the broker advertises the address that the client connected to.
`pykbroker help` lists the manual."""


def parser() -> Parser:
    result = Parser("pykbroker serve", DESCRIPTION, EPILOG)
    add_options(result)
    return result


def add_options(result: Parser, *, has_stdin: bool = True) -> None:
    """Adds the options that `serve` and `up` share."""
    # `up` sets these: what it remembers about this start, and the ports for --brokers N --port 0.
    result.set_defaults(remembered=None, kept_ports=())
    result.add_argument(
        "--port", type=parse_port, help=f"listen on this port, 0 for a free one (default: {DEFAULT_PORT})"
    )
    result.add_argument("--host", type=_host, help="listen on this address, 0.0.0.0 for all (default: localhost)")
    usual = shown(default_data_directory()).replace("%", "%%")
    storage = result.add_mutually_exclusive_group()
    storage.add_argument(
        "--data-dir",
        metavar="DIR",
        type=data_dir,
        help=f"store data in DIR; separate several with commas (default: {usual})",
    )
    storage.add_argument(
        "--ephemeral", action="store_true", help="store data in a temporary directory, deleted on exit"
    )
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
        help="raise the feature levels that an earlier --kafka-version has left in the data; cannot be undone",
    )
    result.added_in("0.6", "--upgrade-features")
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
    result.added_in("0.5", "--topic")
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
    if has_stdin:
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
        help="behave like this Kafka release, such as 2.8, 3.9 or 3.9-zookeeper (default: 4.4)",
    )
    command.add_argument(
        "--kafka-timing", action="store_true", help="use Kafka's group timings instead of pykbroker's shorter ones"
    )
    command.added_in("0.5", "--kafka-version", "--kafka-timing")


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
    command.added_in("0.5", "--project", "--no-project")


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


def main(arguments: list[str]) -> int:
    """Runs the command and returns the exit code: 0 graceful shutdown, 1 failure, 2 could not start."""
    return start(parser().parse_args(arguments))


def start(options: Namespace) -> int:
    """Runs the broker with the parsed options, and returns the exit code."""
    options.settings = [*_kafka_settings(options), *options.settings]
    gc.set_threshold(*STARTUP_GC_THRESHOLDS)
    from pykbroker.config.errors import ConfigError
    from pykbroker.node.shared_server import StartError
    from pykbroker.observability.line_writer import say
    from pykbroker.observability.log_setup import configure

    configure(options.log_level, as_json=options.log_format == "json")
    try:
        return _run(options) if options.brokers is None else _run_cluster(options)
    except (ConfigError, StartError) as error:
        from pykbroker.discovery.projects import with_port_holder

        say(f"pykbroker: {with_port_holder(str(error))}", sys.stderr)
        return MISUSED


def _read_project(options: Namespace) -> "Project | None":
    """Finds and reads the project, and logs its path. Raises ConfigError."""
    from pykbroker.project.location import find_project

    if (path := find_project(options.project)) is None:
        return None
    from logging import getLogger

    from pykbroker.project.reader import read_project

    project = read_project(path)
    getLogger("pykbroker.project").info("Using the project %s", path)
    return project


def _kafka_settings(options: Namespace) -> list[str]:
    from pykbroker.config.known_names import KAFKA_TIMING, KAFKA_VERSION

    version = [f"{KAFKA_VERSION}={options.kafka_version}"] if options.kafka_version else []
    return [*version, f"{KAFKA_TIMING}=true"] if options.kafka_timing else version


def _run(options: Namespace) -> int:
    """Runs a single node and returns the exit code. Raises ConfigError or StartError."""
    from pykbroker.cli.run_broker import occupied, run, secured_by
    from pykbroker.config.sources.environment import cluster_id

    project, secured = _read_project(options), secured_by(options)
    config = _project_config(options, project, "PLAINTEXT" if secured is None else secured.protocol)
    _refuse_cluster(config)
    before_ready = _before_ready(options, project, config)
    if config.release is not None:
        from pykbroker.cli.banner import log_release

        log_release(config.release)
    if options.stop_with_stdin:
        _prepare_stdin()
    with occupied(options, project, [] if options.ephemeral else all_directories(config)) as publish:

        def on_ready(host: str, port: int, page: "Page | None" = None, registry_url: str | None = None) -> None:
            announce = partial(_announce, config, host, port, page=page, registry_url=registry_url)
            finish = partial(publish, [host_and_port(host, port)], page, registry_url)
            announce(is_ephemeral=options.ephemeral, secured=secured, publish=finish)

        return run(
            config,
            ephemeral=options.ephemeral,
            cluster_id=cluster_id(os.environ, () if options.ephemeral else log_directories(config)),
            stop_with_stdin=options.stop_with_stdin,
            prepare=None if secured is None else secured.prepare,
            make_node=lambda stored: _with_http(options, stored, secured, before_ready),
            on_ready=on_ready,
        )


def data_directories(options: Namespace, project: "Project | None") -> list[str]:
    """Returns the directories that a start would use, which are none with --ephemeral. Raises ConfigError."""
    if options.ephemeral:
        return []
    if options.brokers is not None:
        return [cluster_directory(options, project)]
    options = Namespace(**{**vars(options), "settings": [*_kafka_settings(options), *options.settings]})
    return all_directories(_project_config(options, project))


def _project_config(options: Namespace, project: "Project | None", protocol: str = "PLAINTEXT") -> "BrokerConfig":
    settings = () if project is None else project.as_settings()
    return load_config(options, os.environ, protocol, settings, own_for_start(options, project))


def _before_ready(options: Namespace, project: "Project | None", config: "BrokerConfig") -> "BeforeReady | None":
    """Checks the first topics, schemas and records. A controller takes only a project's settings."""
    from pykbroker.config.errors import ConfigError

    is_shared = any(name.startswith("controller.quorum.") for name in config.texts)
    if options.upgrade_features and set(config.process_roles) != {"broker", "controller"}:
        raise ConfigError("--upgrade-features needs a node that is both broker and controller, or --brokers N")
    if "broker" in config.process_roles:
        from pykbroker.cli.own_broker import BeforeReady, start_step

        step = start_step(options, project, lambda: config, is_shared=is_shared)
        return BeforeReady(step, upgrades_features=options.upgrade_features)
    for flag, value in (("--schemas", options.schemas), ("--topic", options.topics)):
        if value:
            raise ConfigError(f"{flag} needs a broker, and process.roles makes this node a controller only")
    return None


def _with_http(
    options: Namespace, config: "BrokerConfig", secured: "Secured | None", before_ready: "BeforeReady | None"
) -> "OwnBroker | None":
    """Returns the broker with its HTTP port, or None for a controller-only node. Raises ConfigError or StartError."""
    from pykbroker.cli.http_port import open_port
    from pykbroker.config.errors import ConfigError

    if "broker" in config.process_roles:
        from pykbroker.cli.own_broker import OwnBroker

        return OwnBroker(config, open_port(options, config), secured, before_ready)
    for flag, port in (("--http-port", options.http_port), ("--registry-port", options.registry_port)):
        if isinstance(port, int):
            raise ConfigError(f"{flag} needs a broker, and process.roles makes this node a controller only")
    return None


def _prepare_stdin() -> None:
    """Prepares --stop-with-stdin. Raises ConfigError unless standard input is a pipe, socket or terminal."""
    from pykbroker.config.errors import ConfigError
    from pykbroker.system import CAN_AWAIT_PIPES

    mode = os.fstat(sys.stdin.fileno()).st_mode
    if not (stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode) or sys.stdin.isatty()):
        raise ConfigError("--stop-with-stdin: standard input must be a pipe, a socket or a terminal")
    if not CAN_AWAIT_PIPES and sys.stdin.fileno() == 0:
        move_stdin()


def move_stdin() -> int:
    """Moves standard input to a new file descriptor and returns it.

    On Windows, a pending read of descriptor 0 can block the loading of a DLL.
    """
    pipe = os.dup(0)
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    sys.stdin = os.fdopen(pipe, encoding="utf-8", closefd=False)
    return pipe


def _refuse_cluster(config: "BrokerConfig") -> None:
    """Raises StartError if --brokers created a directory, because its broker-N folders would look like partitions."""
    from pykbroker.node.shared_server import StartError

    for directory in log_directories(config):
        if os.path.exists(os.path.join(directory, "broker-1", "meta.properties")):
            raise StartError(
                f"{directory} holds a cluster: start it with --brokers and the number of its brokers, "
                "or choose another directory"
            )


def _run_cluster(options: Namespace) -> int:
    """Runs --brokers N and returns the exit code. Raises ConfigError or StartError."""
    from pykbroker.cli.run_supervisor import run

    if options.stop_with_stdin:
        _prepare_stdin()
    return run(options, DEFAULT_PORT, _read_project(options))


def load_config(
    options: Namespace,
    environ: Mapping[str, str],
    protocol: str = "PLAINTEXT",
    project: "Sequence[Setting]" = (),
    own: str | None = None,
) -> "BrokerConfig":
    """Loads the config from all sources. Raises ConfigError.

    `protocol` is for the listener of --host and --port. `own` replaces the default data directory.
    """
    from pykbroker.config.parse import load

    overrides = [*_listener(options, environ, protocol, project), *_overrides(options)]
    config = with_home(load(options.config, environ, overrides, project=project))
    if not options.ephemeral and "log.dirs" not in config.texts and "log.dir" not in config.texts:
        return config.with_overrides({"log.dirs": need_home(without_comma(own) if own else default_data_directory())})
    return config


def _overrides(options: Namespace) -> list[str]:
    data = [] if options.data_dir is None else [f"log.dirs={options.data_dir}"]
    return [*data, *options.settings]


def _listener(options: Namespace, environ: Mapping[str, str], protocol: str, project: "Sequence[Setting]") -> list[str]:
    """Returns the settings for --port, --host, --tls and --user: one listener that replaces all configured ones."""
    if options.port is None and options.host is None and protocol == "PLAINTEXT":
        return []
    written = _written(options.config, environ, options.settings, project)
    host = "localhost" if options.host is None else options.host
    port = DEFAULT_PORT if options.port is None else options.port
    result = []
    if written is not None:
        from pykbroker.config.listeners import client_listeners, security_protocols

        if options.port is None:
            port = next((endpoint.port for endpoint in client_listeners(written)), port)
        protocols = security_protocols(written)
        if protocols.get(protocol) != protocol:
            known = ",".join(f"{name}:{value}" for name, value in {**protocols, protocol: protocol}.items())
            result.append(f"listener.security.protocol.map={known}")
    listener = f"{protocol}://{host_and_port(host, port)}"
    if protocol != "PLAINTEXT":
        result.append(f"security.inter.broker.protocol={protocol}")
        if written is not None and "listeners" in written.texts:
            _warn_listeners_ignored(written.texts["listeners"], listener)
    return [*result, f"listeners={listener}"]


def _warn_listeners_ignored(written: str, listener: str) -> None:
    from logging import getLogger

    message = "listeners=%s is ignored with --tls and --user, which open only %s; change it with --host and --port"
    getLogger("pykbroker.config").warning(message, written, listener)


def _written(
    file: str | None, environ: Mapping[str, str], settings: Sequence[str], project: "Sequence[Setting]"
) -> "BrokerConfig | None":
    """Returns the config without --host and --port. None if it is invalid, or if no file or variable has settings."""
    from pykbroker.config.errors import ConfigError
    from pykbroker.config.parse import load
    from pykbroker.config.sources.environment import is_setting

    if file is None and not project and not any(map(is_setting, environ)):
        return None
    from logging import getLogger

    log = getLogger("pykbroker.config")
    log.disabled = True  # warnings are logged later, when the full config is loaded
    try:
        return load(file, environ, settings, project=project)
    except ConfigError:
        return None
    finally:
        log.disabled = False


def default_data_directory() -> str:
    return shared_directory(is_cluster=False)


def _announce(
    config: "BrokerConfig",
    host: str,
    port: int,
    *,
    is_ephemeral: bool = False,
    secured: "Secured | None" = None,
    page: "Page | None" = None,
    registry_url: str | None = None,
    publish: Callable[[], None] = lambda: None,
) -> None:
    from pykbroker.observability.line_writer import say

    address = host_and_port(host, port)
    for_clients: list[str] = []
    if secured is not None:
        from pykbroker.node.client_files import write_client_files

        for_clients = write_client_files(secured, address)
    if secured is None and not is_ephemeral:
        remove_client_files(log_directories(config)[0])
    publish()  # after the client files, because `up` then returns
    say(f"pykbroker ready: {address}", sys.stdout)
    from pykbroker.cli.banner import greet, kafka_name, log_build, log_directories_in_use

    directories = None if is_ephemeral else all_directories(config)
    if sys.stderr.isatty():
        title = f"{kafka_name(config.release)} compatible broker"
        greet(title, address, directories, for_clients, page, registry_url)
    else:
        log_build()
        log_directories_in_use(directories)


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


def _user(text: str) -> "User":
    from pykbroker.cli.users import user

    return user(text)


def _port_or_off(text: str) -> int | str:
    return "off" if text.strip().lower() == "off" else parse_port(text)


def parse_port(text: str) -> int:
    if not (text.isascii() and text.isdigit() and int(text) <= 65535):
        raise ArgumentTypeError(f"{text} is not a port, a number from 0 to 65535")
    return int(text)
