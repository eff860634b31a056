"""Runs a command once against a fresh test kit, which serves in a thread of this process."""

import json
import os
import socket
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from typing import NamedTuple, Protocol

from pykbroker import system
from pykbroker.broker.config.sources import java_options
from pykbroker.broker.log.descriptors import lower_limit, raise_limit
from pykbroker.broker.network.listener import BindError, bind
from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.cli.run import variables
from pykbroker.cli.run.kit_diagnoses import KitDiagnoses
from pykbroker.cli.run.watchdog import NO_COMMAND, watchdog
from pykbroker.cli.serve.http_port import PAGE_SITE
from pykbroker.system import foreground
from pykbroker.system.scratch import make_scratch_folder
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.text.addresses import split_address
from pykbroker.text.advice import UNKNOWN_ADDRESS, Target
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.keeping import KEEPER_VARIABLE, Keeper
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.notices.operations import labelled, notices
from pykbroker.workbench.admin.recent_clients import Forgetting, whole_account
from pykbroker.workbench.admin.report import diagnoses
from pykbroker.workbench.diagnostics.clients.model import Account
from pykbroker.workbench.discovery.projects import published_run
from pykbroker.workbench.kit_server.fresh_kits import KitDefaults, KitHook, KitObserver
from pykbroker.workbench.kit_server.kit_projects import KitProjects
from pykbroker.workbench.web.diagnostics.private_port import open_private_port
from pykbroker.workbench.web.port import REGISTRY_SITE, Page, port_error, serve_forever

_HOST = "127.0.0.1"


class RunObserver(KitObserver, Protocol):
    """Is also called in the main thread, just before the command starts and just after it has ended."""

    def begin(self, link: ThreadLink, options: Options) -> None: ...

    def finish(self) -> None: ...


class Setup(NamedTuple):
    """The brokers, ports and variables for one run of a command.

    `variables` has the templates of --env. Each of `preparations` runs on the kit's event loop before the command, and
    on that of each kit which is named after a test. `environment` has further variables for the command. `keeper` saves
    the kits of failed tests, and the run's own if the command fails.
    """

    kit: Options
    variables: Mapping[str, str] = {}
    http_port: int = 0
    registry_port: int = 0
    preparations: Sequence[Callable[[LocalCluster], Awaitable[None]]] = ()
    observer: RunObserver | None = None
    projects: KitProjects | None = None
    environment: Mapping[str, str] = {}
    keeper: Keeper | None = None


class Outcome(NamedTuple):
    """`diagnoses` and `account` are None unless the command has failed. `broker_failure` describes a broker's crash.

    `account` has the clients of the run's own brokers. `has_kits` is true if the command has created further ones.
    `kept` is the line about the snapshot of the run's own brokers. `open_kits` counts the kits that it leaves unsaved.
    """

    exit_code: int
    is_interrupted: bool
    has_timed_out: bool
    seconds: float
    diagnoses: Sequence[str] | None = None
    broker_failure: str | None = None
    has_failed_test: bool = False
    notices: Sequence[str] = ()
    account: Account | None = None
    has_kits: bool = False
    kept: str | None = None
    open_kits: int = 0


class CommandError(Exception):
    """The command could not be started."""

    def __init__(self, cause: OSError) -> None:
        super().__init__(cause.strerror)
        self.is_missing = isinstance(cause, FileNotFoundError)


def run_once(command: Sequence[str], setup: Setup, unattended: foreground.Unattended | None = None) -> Outcome:
    """Starts the brokers, runs the command, and deletes the brokers. Raises ConfigError, StartError or CommandError."""
    environ = foreground.original_environment()
    kits = KitDiagnoses(setup.observer)
    with ExitStack() as stack:
        stack.callback(lower_limit, system.open_files_limit())
        link, addresses, report_pid = stack.enter_context(serving(setup, kits))

        def on_start(pid: int) -> None:
            report_pid(pid)
            raise_limit()  # for hundreds of kits, and only now, because the command must inherit the original limit

        environ |= {**setup.environment, **variables.fill(setup.variables, addresses)}
        if setup.keeper:
            environ[KEEPER_VARIABLE] = json.dumps(setup.keeper)
        started = time.monotonic()
        try:
            outcome = Outcome(*foreground.run(command, environ, on_start, unattended), time.monotonic() - started)
        except OSError as error:
            raise CommandError(error) from error
        report_pid(NO_COMMAND)
        if outcome.exit_code and setup.keeper:
            outcome = outcome._replace(kept=setup.keeper.keep(link.call, "run").text, open_kits=kits.unreported)
        outcome = outcome._replace(notices=link.call(_notices))
        try:
            link.check_brokers()
            if setup.observer:
                setup.observer.finish()
            if not outcome.exit_code:
                return outcome
            # These brokers are deleted, and a command without an address would change the user's own.
            lines = list(map(Target(UNKNOWN_ADDRESS).direct, [*link.call(diagnoses), *kits.finish()]))
            return outcome._replace(
                diagnoses=lines,
                has_failed_test=kits.has_failed_test,
                account=link.call(_account),
                has_kits=kits.has_kits,
            )
        except BrokerFailure as failure:
            return outcome._replace(broker_failure=str(failure))


@contextmanager
def serving(
    setup: Setup, observer: KitObserver | None = None
) -> Iterator[tuple[ThreadLink, variables.Addresses, Callable[[int], None]]]:
    """Serves a kit and its HTTP API, and then deletes all data. Raises ConfigError or StartError.

    Also yields the function that reports the command's process id to the watchdog.
    """
    with ExitStack() as stack:
        stack.enter_context(_without_java_options())
        folder = make_scratch_folder("pykbroker-run-")
        report_pid = stack.enter_context(watchdog(folder))
        stack.enter_context(_temporary_files_in(folder))
        page = _listen(stack, setup.http_port, "--http-port")
        registry = _listen(stack, setup.registry_port, "--registry-port")
        link = stack.enter_context(closing(ThreadLink(setup.kit)))
        for prepare in setup.preparations:
            link.call(prepare)
        link.call(_hook_kits, setup, observer)
        if setup.observer:
            setup.observer.begin(link, setup.kit)
        addresses = link.call(_serve_http, page, registry)
        if setup.kit.project:
            with suppress(OSError):  # no command finds the brokers then, which _serve_http() has logged
                stack.enter_context(published_run(setup.kit.project, addresses.bootstrap.split(",")))
        yield link, addresses, report_pid


async def _account(kit: LocalCluster) -> Account:
    account = await whole_account(kit)
    if not account.clients and kit.part(Forgetting).has_happened:
        return account._replace(has_forgotten=True)
    return account


async def _notices(kit: LocalCluster) -> Sequence[str]:
    """Returns the notices of all kits. A kit that the command has not deleted adds its own when serving() ends."""
    lines = kit.part(KitHook).notices
    lines.extend(labelled(await notices(kit), None))
    return lines


async def _hook_kits(kit: LocalCluster, setup: Setup, observer: KitObserver | None) -> None:
    hook = kit.part(KitHook)
    hook.observer, hook.defaults = observer, KitDefaults(setup.kit, setup.preparations)
    hook.projects, hook.keeper = setup.projects, setup.keeper


@contextmanager
def _without_java_options() -> Iterator[None]:
    """Hides KAFKA_OPTS and the like, which are meant for the command. A kit reads no other variable as a setting."""
    hidden = {name: os.environ.pop(name) for name in java_options.VARIABLES if name in os.environ}
    try:
        yield
    finally:
        os.environ.update(hidden)


@contextmanager
def _temporary_files_in(folder: str) -> Iterator[None]:
    """Makes every kit of this process store its data in `folder`, including the kits of POST /api/kits."""
    before, tempfile.tempdir = tempfile.tempdir, folder
    try:
        yield
    finally:
        tempfile.tempdir = before


def _listen(stack: ExitStack, port: int, flag: str) -> socket.socket:
    try:
        [listener] = bind(_HOST, port)
    except BindError as error:
        raise port_error(error, flag) from error
    return stack.enter_context(listener)


async def _serve_http(kit: LocalCluster, page: socket.socket, registry: socket.socket) -> variables.Addresses:
    """Serves the HTTP API, the registry and `pykbroker why` until the kit closes."""
    page_url, registry_url = (f"http://{_HOST}:{listener.getsockname()[1]}" for listener in (page, registry))
    for listener, site in ((page, PAGE_SITE), (registry, REGISTRY_SITE)):
        kit.nursery.start_soon(serve_forever, [listener], site, None, lambda: kit, name="http")
    servers = kit.bootstrap_servers.split(",")
    open_private_port(kit.nursery, lambda: kit, servers, page=Page(page_url, None))
    host, port = split_address(servers[0])
    return variables.Addresses(kit.bootstrap_servers, host, port, registry_url, page_url)
