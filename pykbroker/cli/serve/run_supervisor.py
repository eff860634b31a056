"""Runs the supervisor of `pykbroker serve --brokers N` until SIGTERM or Ctrl-C."""

import logging
import os
import sys
from argparse import Namespace
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from functools import cache, partial
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import protected_listener
from pykbroker.broker.config.parse import given, load
from pykbroker.broker.config.sources.environment import SETTINGS_REPORTED_VARIABLE, cluster_id
from pykbroker.broker.config.sources.setting import Setting, escaped
from pykbroker.broker.config.values import stronger_synonyms
from pykbroker.broker.log.descriptors import raise_limit
from pykbroker.broker.network.listener import BindError, bind
from pykbroker.broker.node.checks.cluster import check_cluster
from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.broker.node.plan import MAX_BROKERS, OWN_SETTINGS, Plan
from pykbroker.broker.node.setup import last_start
from pykbroker.broker.node.setup.retention import kept_settings
from pykbroker.broker.node.shared_server import StartError, start_error
from pykbroker.broker.observability.line_writer import say, unblock
from pykbroker.cli.background.presence import Presence, present
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.main import main
from pykbroker.cli.serve.banner import greet, kafka_name, log_build, log_release, show_commands
from pykbroker.cli.serve.config import Start, check_protection_stays, cluster_directory
from pykbroker.cli.serve.directories import remove_client_files, shown, temporary_directory
from pykbroker.cli.serve.http_port import open_port
from pykbroker.cli.serve.node_setup import log_kept, warn_of_min_isr
from pykbroker.cli.serve.own_broker import BeforeReady, direct_advice, start_step
from pykbroker.cli.serve.run_broker import (
    STOP_LINE,
    format_fresh_for,
    freeze_startup_objects,
    read_input,
    secured_by,
)
from pykbroker.system.exit_codes import BROKEN
from pykbroker.system.processes import uses_linux_features
from pykbroker.text import words
from pykbroker.text.addresses import split_address
from pykbroker.workbench.supervisor.command_line import CommandLine
from pykbroker.workbench.supervisor.launcher import Launcher
from pykbroker.workbench.supervisor.predecessors_loop import is_served
from pykbroker.workbench.supervisor.supervisor_loop import SupervisorLoop
from pykbroker.workbench.web.diagnostics.private_port import open_private_port
from pykbroker.workbench.web.port import HttpPort, Page

if TYPE_CHECKING:
    from pykbroker.broker.node.secured import Secured
    from pykbroker.protocol.releases.release import Release
    from pykbroker.workbench.supervisor.cluster_loop import SupervisedCluster

LOG = logging.getLogger("pykbroker.console")
Companion = Callable[[SupervisorLoop], Awaitable[None]]


def run(start: Start, default_port: int) -> int:
    """Runs the cluster and returns the exit code. Raises ConfigError or StartError."""
    options, project = start.options, start.project
    with (
        _directory(start) as directory,
        present(start, [] if options.ephemeral else [directory]) as presence,
    ):
        port = default_port if options.port is None else options.port
        plan = Plan(directory, options.brokers, options.host or "localhost", port, kept_ports=start.kept_ports)
        quiet = {**os.environ, SETTINGS_REPORTED_VARIABLE: "yes"}
        declared = () if project is None else project.as_settings()
        merged = given(options.config, quiet, options.settings, project=declared)
        settings = (*_project_settings(declared, merged), *options.settings)
        command_line = CommandLine(
            options.config, settings, options.log_level, options.log_format, "metadata.log.dir" in merged
        )
        _check(plan, command_line)
        wanted_id = cluster_id(os.environ, [plan.folder("controller")])
        check_cluster(plan, wanted_id)
        _check_ports(plan)
        secured = secured_by(options)
        config = cache(partial(load, options.config, quiet, command_line.controller(plan)))
        step = start_step(options, project, config)
        kept = protected_listener({name: setting.value for name, setting in merged.items()})
        if secured is not None:
            check_protection_stays(kept, secured.protocol)
            secured.provide(plan.directory, [plan.host])
            plan = _secure(plan, command_line, secured)
        elif kept:
            from pykbroker.broker.node.secured import for_nodes

            plan = _secure(plan._replace(kept_listener=kept), command_line, for_nodes())
        _warn_of_dropped(plan, merged)
        before_ready = BeforeReady(step, upgrades_features=options.upgrade_features)
        before_ready.describe_project(start, config, presence.holder)
        return presence.exits_with(
            _run(
                plan,
                command_line,
                options,
                secured,
                before_ready,
                presence,
                wanted_id,
                prefers_project=start.is_up_with_project,
            )
        )


def _project_settings(declared: Sequence[Setting], merged: Mapping[str, Setting]) -> list[str]:
    """Returns the project's settings that no other source replaces. The brokers do not read the file themselves."""
    settings = []
    for name, value, source in declared:
        if name in merged and merged[name].source == source and name not in OWN_SETTINGS:
            # As an option, the setting would replace these.
            stronger = (f"{each}={merged[each].value}" for each in stronger_synonyms(name) if each in merged)
            settings += [f"{name}={value}", *stronger]
    return settings


def _warn_of_dropped(plan: Plan, merged: Mapping[str, Setting]) -> None:
    """Logs each setting that the cluster ignores. The values are left out, because some are passwords."""
    for name, replacements in plan.dropped(merged).items():
        advice = f"use {words.listed(replacements)} instead" if replacements else "it sets this for each node"
        message = f"{merged[name].source}: --brokers ignores {name}; {advice}"
        logging.getLogger("pykbroker.config").warning("%s", escaped(message))


def _secure(plan: Plan, command_line: CommandLine, secured: Secured) -> Plan:
    """Returns the plan with TLS and SASL settings. All nodes share one CA and the same users. Raises ConfigError."""
    plan = plan._replace(protocol=secured.protocol)
    settings = given(command_line.config, os.environ, command_line.settings)
    chosen = {name: setting.value for name, setting in settings.items()}
    return plan._replace(security=secured.settings(plan.node_listeners, chosen))


@contextmanager
def _directory(start: Start) -> Iterator[str]:
    """Yields the cluster's data directory, a temporary one with --ephemeral. Raises ConfigError."""
    if not start.options.ephemeral:
        yield cluster_directory(start)
        return
    with nullcontext(start.copy) if start.copy else temporary_directory() as folder:
        yield folder


def _check(plan: Plan, command_line: CommandLine) -> None:
    """Validates the options against each other. Raises ConfigError."""
    if not 1 <= plan.brokers <= MAX_BROKERS:
        raise ConfigError(f"--brokers {plan.brokers}: must be from 1 to {MAX_BROKERS}")
    if plan.port and plan.port + plan.brokers - 1 > 65535:
        raise ConfigError(f"--port {plan.port}: the ports of {plan.brokers} brokers would exceed 65535")
    own = command_line.own_setting()
    if own is not None:
        (replacements,) = plan.dropped([own.partition("=")[0].strip()]).values()
        advice = f"use {words.listed(replacements)} instead" if replacements else "leave it out"
        raise ConfigError(f"--set {own}: --brokers sets this for each node; {advice}")


def _check_ports(plan: Plan) -> None:
    """Raises StartError if a broker's port is in use, so that no node is started in vain."""
    for number in range(1, plan.brokers + 1):
        port = plan.first_port(number)
        # A broker from an earlier run that is still shutting down will release its port.
        if port and not is_served(plan.folder(f"broker-{number}")):
            try:
                for listener in bind(plan.host, port):
                    listener.close()
            except BindError as error:
                raise start_error(error) from error


def _run(
    plan: Plan,
    command_line: CommandLine,
    options: Namespace,
    secured: Secured | None,
    before_ready: BeforeReady,
    presence: Presence,
    wanted_id: str | None,
    *,
    prefers_project: bool,
) -> int:
    """Runs the supervisor and returns the exit code. Raises ConfigError or StartError."""
    chosen = set(given(command_line.config, os.environ, command_line.settings))
    # It is the controller that applies this default to CreateTopics.
    defaults = [f"{name}={plan.defaults()[name]}" for name in {"default.replication.factor"} - chosen]
    config = load(command_line.config, os.environ, [*defaults, *command_line.controller(plan)])
    last_settings = last_start.load([plan.folder(f"broker-{number + 1}") for number in range(plan.brokers)])
    if kept := kept_settings(config, last_settings):  # for all nodes, because a new broker has stored nothing
        log_kept(config, kept, in_image=Presence.is_image, prefers_project=prefers_project)
        config = config.with_overrides(kept)
        command_line = command_line._replace(settings=(*command_line.settings, *map("=".join, kept.items())))
    if config.release is not None:
        log_release(config.release)
    if wanted_id is not None:
        format_fresh_for(config, wanted_id)
    is_usual = options.data_dir is None and not options.ephemeral and options.project is True
    command = "pykbroker cluster" if is_usual else f"pykbroker cluster --data-dir {shown(plan.directory)}"
    on_ready = partial(_announce, plan=plan, command=command, is_ephemeral=options.ephemeral, secured=secured)
    announced = trio.Event()
    supervisor: SupervisorLoop

    @cache
    def get_cluster() -> SupervisedCluster:
        """Creates the SupervisedCluster on first use, such as by an HTTP client, to keep the start fast."""
        from pykbroker.workbench.supervisor.cluster_loop import SupervisedCluster

        cluster = SupervisedCluster(supervisor, secured, has_persistent_data=not options.ephemeral)
        before_ready.on_cluster(cluster)
        return cluster

    raise_limit()
    try:
        with _launcher() as processes, ExitStack() as held:
            companions: list[Companion] = [_watch_stdin] if options.stop_with_stdin else []
            companions.append(presence.watch)
            page = None
            # Open the port after creating the launcher, so that no forked broker inherits the socket.
            if port := open_port(options, config):
                held.callback(port.close)
                companions.append(partial(_serve_http, port, get_cluster, announced))
                page = port.page
                on_ready = partial(on_ready, registry_url=port.registry_url)
            publish = partial(presence.publish, secured=secured)
            on_ready = partial(on_ready, page=page, release=config.release, publish=publish)
            unblock()
            starting = held.enter_context(ExitStack())
            starting.enter_context(shown_if_slow("Starting the brokers"))

            def ready(addresses: tuple[str, ...]) -> None:
                host, number = split_address(addresses[0])
                direct_advice(host, int(number), secured)
                done = partial(announce, addresses)
                before_ready.start(supervisor, supervisor.nursery, get_cluster, done, supervisor.controller)

            def announce(addresses: tuple[str, ...]) -> None:
                starting.close()
                supervisor.is_loading = False
                warn_of_min_isr(config, last_settings, supervisor.controller.image)
                open_private_port(supervisor.nursery, get_cluster, addresses, page=page)
                on_ready(addresses)
                if options.snapshot:
                    show_commands(options.snapshot)
                announced.set()

            async def supervise() -> int:
                nonlocal supervisor
                supervisor = SupervisorLoop(plan, command_line, config, chosen, processes, ready, command)
                supervisor.is_loading = before_ready.has_step
                return await supervisor.run(*companions)

            code = trio.run(supervise, clock=LoopClock())
    except (ConfigError, StartError):
        raise
    except Exception as error:
        LOG.critical("The supervisor stops because of an error", exc_info=error)
        return BROKEN
    if before_ready.error is not None:
        raise before_ready.error
    return code


@contextmanager
def _launcher() -> Iterator[Launcher]:
    """Yields a launcher that forks brokers on Linux (faster, shared memory) and spawns them elsewhere."""
    if sys.platform == "linux" and uses_linux_features():  # the first test is for the type checker
        from pykbroker.workbench.supervisor import spawner
        from pykbroker.workbench.supervisor.processes_loop import Processes

        with spawner.start(main) as channel:
            yield Processes(channel)
    else:
        from pykbroker.workbench.supervisor.spawned_loop import SpawnedProcesses

        yield SpawnedProcesses("pykbroker.cli.serve.run_spawned", STOP_LINE)


async def _serve_http(
    port: HttpPort, get_cluster: Callable[[], SupervisedCluster], announced: trio.Event, _: SupervisorLoop
) -> None:
    await announced.wait()
    await port.serve(get_cluster)


async def _watch_stdin(supervisor: SupervisorLoop) -> None:
    while await read_input(sys.stdin.fileno()):
        pass
    LOG.warning("standard input was closed: stopping")
    supervisor.stop()


def _announce(
    addresses: Sequence[str],
    plan: Plan,
    command: str,
    *,
    is_ephemeral: bool,
    publish: Callable[[Sequence[str], Page | None, str | None], None] = lambda *_: None,
    secured: Secured | None = None,
    page: Page | None = None,
    registry_url: str | None = None,
    release: Release | None = None,
) -> None:
    freeze_startup_objects()
    joined = ",".join(addresses)
    for_clients: list[str] = []
    if secured is None:
        remove_client_files(plan.directory)
    else:
        from pykbroker.broker.node.client_files import write_client_files

        for_clients = write_client_files(secured, joined)
    publish(addresses, page, registry_url)
    say(f"pykbroker ready: {joined}", sys.stdout)
    LOG.info("Data in %s; `%s status` shows the brokers", os.path.abspath(plan.directory), command)
    if sys.stderr.isatty():
        title = f"{plan.brokers} {kafka_name(release)} compatible brokers"
        greet(title, joined, None if is_ephemeral else [plan.directory], for_clients, page, registry_url)
    else:
        log_build()
