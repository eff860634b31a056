"""pykbroker serve: one broker in this process, until SIGTERM or Ctrl-C."""

import gc
import os
import stat
import sys
from argparse import Namespace
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import TYPE_CHECKING

from pykbroker.broker.config.directories import all_directories, log_directories
from pykbroker.cli.common.parser import Parser
from pykbroker.cli.serve.config import Start, project_config, read_start, with_ports
from pykbroker.cli.serve.directories import remove_client_files
from pykbroker.cli.serve.options import DEFAULT_PORT, add_options
from pykbroker.system.exit_codes import MISUSED
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.network.listener import BindError
    from pykbroker.broker.node.secured import Secured
    from pykbroker.cli.background.remembered import Remembered
    from pykbroker.cli.serve.own_broker import BeforeReady, OwnBroker
    from pykbroker.workbench.project.model import Project
    from pykbroker.workbench.web.port import Page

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
`pykbroker help` lists the manual.

Ctrl-C or SIGTERM stops the broker gracefully. A second signal ends it immediately, and the
next start recovers the logs.

exit code: 0 stopped gracefully; 1 the broker has failed; 2 invalid options or settings"""


def parser() -> Parser:
    result = Parser("pykbroker serve", DESCRIPTION, EPILOG)
    add_options(result)
    result.add_hint(
        "pykbroker runs in the foreground; append &, or use `pykbroker up`", "-d", "-daemon", "--daemon", "--detach"
    )
    return result


def main(arguments: list[str]) -> int:
    """Runs the command and returns the exit code: 0 graceful shutdown, 1 failure, 2 could not start."""
    return serve(parser().parse_args(arguments))


def serve(
    options: Namespace,
    remembered: Remembered | None = None,
    on_failure: Callable[[str, BindError | None], None] = lambda *_: None,
) -> int:
    """Runs the broker with the parsed options, and returns the exit code.

    If the start fails, `on_failure` gets the reason before it is printed, and the error of a port that is in use.
    """
    gc.set_threshold(*STARTUP_GC_THRESHOLDS)
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.node.shared_server import StartError
    from pykbroker.broker.observability.line_writer import say
    from pykbroker.broker.observability.log_setup import configure
    from pykbroker.system.installation import guard_imports
    from pykbroker.text.advice import UNKNOWN_ADDRESS, Target, directed, directing

    guard_imports()
    configure(options.log_level, as_json=options.log_format == "json")
    with directing(Target(UNKNOWN_ADDRESS)):
        try:
            with _starting(options, remembered) as start:
                return _run(start) if start.options.brokers is None else _run_cluster(start)
        except (ConfigError, StartError) as error:
            taken = _with_owner(error.taken_port) if isinstance(error, StartError) and error.taken_port else None
            on_failure(reason := directed(str(taken or error)), taken)
            say(f"pykbroker: {reason}", sys.stderr)
            return MISUSED


def _starting(options: Namespace, remembered: Remembered | None) -> AbstractContextManager[Start]:
    if options.snapshot is None:
        return nullcontext(with_ports(read_start(options, remembered)))
    from pykbroker.cli.serve.snapshot import start_of_copy

    return start_of_copy(options)


def _with_owner(taken: BindError) -> BindError:
    """Adds how to stop or use the broker that has the port, if it is one of this user's."""
    from pykbroker.broker.network.listener import BindError
    from pykbroker.cli.background.finding import stop_command
    from pykbroker.system.terminal import for_shell
    from pykbroker.workbench.discovery.projects import broker_with_port

    if (broker := broker_with_port(taken.port)) is None:
        return taken
    if broker.is_container_service:  # stopping it would end the container
        advice = (
            f"that is this container's own broker: use it at {broker.addresses[0]}, "
            "or start a second one with --port 0 --ephemeral"
        )
        return BindError(taken.errno, taken.cause, advice, taken.port, taken.option)
    owner = f"the project in {for_shell(broker.folder)}" if broker.folder else "no project"
    advice = f"stop it with `{stop_command(broker)}`, or choose another port, such as --port 0"
    return BindError(taken.errno, f"{taken.cause}, for {owner}", advice, taken.port, taken.option)


def _run(start: Start) -> int:
    """Runs a single node and returns the exit code. Raises ConfigError or StartError."""
    from pykbroker.broker.config.sources.environment import cluster_id
    from pykbroker.cli.background.presence import Presence, present
    from pykbroker.cli.serve.run_broker import run, secured_by

    options, secured = start.options, secured_by(start.options)
    config = project_config(start, "PLAINTEXT" if secured is None else secured.protocol)
    wanted_id = cluster_id(os.environ, () if options.ephemeral else log_directories(config))
    setup = None
    if not options.ephemeral:
        from pykbroker.cli.serve.node_setup import NodeSetup

        setup = NodeSetup(config, in_image=Presence.is_image, prefers_project=start.is_up_with_project)
        setup.check(wanted_id)
    before_ready = _before_ready(options, start.project, config)
    if config.release is not None:
        from pykbroker.cli.serve.banner import log_release

        log_release(config.release)
    if options.stop_with_stdin:
        _prepare_stdin()
    with (
        present(start, [] if options.ephemeral else all_directories(config)) as presence,
        nullcontext() if setup is None else setup.explaining(),
    ):
        if before_ready is not None:
            before_ready.describe_project(start, lambda: config, presence.holder)

        def make_node(stored: BrokerConfig) -> OwnBroker | None:
            node = _with_http(options, stored, secured, before_ready)
            if node is not None and setup is not None:
                node.on_logs_loaded = setup.on_logs_loaded
            return node

        def on_ready(host: str, port: int, page: Page | None = None, registry_url: str | None = None) -> None:
            if setup is not None:
                setup.on_ready()
            announce = partial(_announce, config, host, port, page=page, registry_url=registry_url)
            finish = partial(presence.publish, [host_and_port(host, port)], page, registry_url, secured)
            announce(is_ephemeral=options.ephemeral, secured=secured, publish=finish)
            if options.snapshot:
                from pykbroker.cli.serve.banner import show_commands

                show_commands(options.snapshot)

        code = run(
            config if setup is None else setup.config,
            ephemeral=options.ephemeral,
            copy=start.copy,
            cluster_id=wanted_id,
            stop_with_stdin=options.stop_with_stdin,
            prepare=None if secured is None else secured.prepare,
            make_node=make_node,
            on_ready=on_ready,
            companions=[presence.watch, *([] if setup is None else [setup.explain_long_wait])],
        )
        if setup is not None and code == 0:
            setup.on_stopped()
        return presence.exits_with(code)


def _before_ready(options: Namespace, project: Project | None, config: BrokerConfig) -> BeforeReady | None:
    """Checks the first topics, schemas and records. A controller takes only a project's settings."""
    from pykbroker.broker.config.errors import ConfigError

    is_shared = any(name.startswith("controller.quorum.") for name in config.texts)
    if options.upgrade_features and set(config.process_roles) != {"broker", "controller"}:
        raise ConfigError("--upgrade-features needs a node that is both broker and controller, or --brokers N")
    if "broker" in config.process_roles:
        from pykbroker.cli.serve.own_broker import BeforeReady, start_step

        step = start_step(options, project, lambda: config, is_shared=is_shared)
        return BeforeReady(step, upgrades_features=options.upgrade_features)
    for flag, value in (("--schemas", options.schemas), ("--topic", options.topics)):
        if value:
            raise ConfigError(f"{flag} needs a broker, and process.roles makes this node a controller only")
    return None


def _with_http(
    options: Namespace, config: BrokerConfig, secured: Secured | None, before_ready: BeforeReady | None
) -> OwnBroker | None:
    """Returns the broker with its HTTP port, or None for a controller-only node. Raises ConfigError or StartError."""
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.cli.serve.http_port import open_port

    if "broker" in config.process_roles:
        from pykbroker.cli.serve.own_broker import OwnBroker

        return OwnBroker(config, open_port(options, config), secured, before_ready)
    for flag, port in (("--http-port", options.http_port), ("--registry-port", options.registry_port)):
        if isinstance(port, int):
            raise ConfigError(f"{flag} needs a broker, and process.roles makes this node a controller only")
    return None


def _prepare_stdin() -> None:
    """Prepares --stop-with-stdin. Raises ConfigError unless standard input is a pipe, socket or terminal."""
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.system import CAN_AWAIT_PIPES
    from pykbroker.system.terminal import is_input_typed

    mode = 0 if sys.stdin is None else os.fstat(sys.stdin.fileno()).st_mode
    if not (stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode) or is_input_typed()):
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


def _run_cluster(start: Start) -> int:
    """Runs --brokers N and returns the exit code. Raises ConfigError or StartError."""
    from pykbroker.cli.serve.run_supervisor import run

    if start.options.stop_with_stdin:
        _prepare_stdin()
    return run(start, DEFAULT_PORT)


def _announce(
    config: BrokerConfig,
    host: str,
    port: int,
    *,
    is_ephemeral: bool = False,
    secured: Secured | None = None,
    page: Page | None = None,
    registry_url: str | None = None,
    publish: Callable[[], None] = lambda: None,
) -> None:
    from pykbroker.broker.observability.line_writer import say

    address = host_and_port(host, port)
    for_clients: list[str] = []
    if secured is not None:
        from pykbroker.broker.node.client_files import write_client_files

        for_clients = write_client_files(secured, address)
    if secured is None and not is_ephemeral:
        remove_client_files(log_directories(config)[0])
    publish()  # after the client files, because `up` then returns
    say(f"pykbroker ready: {address}", sys.stdout)
    from pykbroker.cli.serve.banner import greet, kafka_name, log_build, log_directories_in_use

    directories = None if is_ephemeral else all_directories(config)
    if sys.stderr.isatty():
        title = f"{kafka_name(config.release)} compatible broker"
        greet(title, address, directories, for_clients, page, registry_url)
    else:
        log_build()
        log_directories_in_use(directories)
