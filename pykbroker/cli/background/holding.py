"""The broker's side: holds the lock of its project's folder, and publishes its addresses when it is ready."""

import logging
import os
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from pykbroker.cli.background import remembered
from pykbroker.cli.background.folder import Folder, State, hash_of
from pykbroker.cli.directories import is_broker_data, own_directory, projects_of, shared_directory, shown
from pykbroker.cli.http_port import DEFAULT_PORT
from pykbroker.discovery.projects import ProjectBroker, identity_of, published_project
from pykbroker.log.directory import log_dir
from pykbroker.node.shared_server import StartError
from pykbroker.system.background import accept_stop_requests
from pykbroker.text import words
from pykbroker.text.addresses import port_of

if TYPE_CHECKING:
    from pykbroker.web.port import Page

LOG = logging.getLogger("pykbroker.project")
Publish = Callable[[Sequence[str], "Page | None", str | None], None]


@contextmanager
def holding(options: Namespace, project: str | None, directories: Sequence[str]) -> Iterator[Publish]:
    """Implements run_broker.occupied()."""
    folder, is_cluster = Folder(project), options.brokers is not None
    identity = identity_of(folder.parent)
    paths = [os.path.abspath(path) for path in directories]
    shared = os.path.abspath(shared_directory(is_cluster=is_cluster))
    if shared in paths:
        _warn_of_other_projects(shared, project)
    with ExitStack() as held:
        state = None
        if options.remembered is not None or own_directory(project, is_cluster=is_cluster) in paths:
            try:
                state = held.enter_context(_claimed(folder, options, paths))
            except OSError as error:
                raise StartError(f"{error.filename or folder.path}: {error.strerror}") from error

        def publish(addresses: Sequence[str], page: "Page | None", registry: str | None) -> None:
            url = None if page is None else page.url
            if project is not None:
                ports = [port_of(address) for address in (*addresses, url, registry) if address]
                broker = ProjectBroker(folder.parent, identity, os.getpid(), list(addresses), ports, state is not None)
                try:
                    if shared in paths:
                        _add_project(shared, project)
                    lock = held.enter_context(published_project(broker))
                    if broker.is_owned:  # `down` uses this lock if the project's folder has been deleted
                        accept_stop_requests(lock)
                except OSError as error:
                    LOG.info("Other commands will not know this broker's project: %s", error)
            if options.remembered is not None:
                remembered.save(folder, _with_ports(options, addresses, url, registry))
            if state is not None:
                has_token = page is not None and page.token is not None
                ready = state._replace(addresses=tuple(addresses), page=url, needs_token=has_token)
                folder.publish(ready._replace(registry=registry or (url and f"{url}/registry")))

        yield publish


@contextmanager
def _claimed(folder: Folder, options: Namespace, directories: Sequence[str]) -> Iterator[State]:
    """Holds the broker's lock, and yields the state of a broker that is not ready. Raises StartError or OSError."""
    if (lock := folder.lock_for_broker()) is None:
        raise StartError(
            f"{folder.broker_name} is already running: `pykbroker status` shows it, and `pykbroker down` stops it"
        )
    try:
        accept_stop_requests(folder.broker_lock)
        state = State(
            pid=os.getpid(),
            run_id=os.urandom(8).hex(),
            options=None if options.remembered is None else remembered.redacted(options.remembered.options),
            project_name=folder.project and os.path.basename(folder.project),
            project_hash=None if folder.project is None else hash_of(folder.project),
            directories=tuple(map(folder.relative, directories)),
            is_cluster=options.brokers is not None,
        )
        folder.ignore_in_git()
        folder.publish(state)
        if options.remembered is not None:
            _mark_new(directories)
        yield state
        folder.withdraw()
    finally:
        os.close(lock)


def _mark_new(directories: Sequence[str]) -> None:
    """Marks each directory that has no broker's data yet, so that `reset` knows who has made that data."""
    for path in directories:
        try:
            log_dir.prepare(path)
        except log_dir.LogDirError as error:
            raise StartError(str(error)) from error
        if not any(is_broker_data(path, name) for name in os.listdir(path)):
            os.close(os.open(os.path.join(path, log_dir.MADE_BY_UP), os.O_WRONLY | os.O_CREAT, 0o644))


def _with_ports(
    options: Namespace, addresses: Sequence[str], page: str | None, registry: str | None
) -> remembered.Remembered:
    """Returns what to remember, with each port that was chosen because it was free."""
    known: remembered.Remembered = options.remembered
    given = {option.partition("=")[0]: option.partition("=")[2] for option in known.options}

    def is_any(flag: str) -> bool:
        return flag in given and not given[flag].strip("0")

    http_port = None if page is None else port_of(page)
    if ("--http-port" in given and not is_any("--http-port")) or http_port == DEFAULT_PORT:
        http_port = None
    elif page is not None and options.http_port is None and not is_any("--port"):
        LOG.warning("The page and the registry are at %s, because port %d is in use", page, DEFAULT_PORT)
    return known._replace(
        kafka_ports=list(map(port_of, addresses)) if is_any("--port") else (),
        http_port=http_port,
        registry_port=port_of(registry) if registry and is_any("--registry-port") else None,
    )


def _add_project(directory: str, project: str) -> None:
    if (real := os.path.realpath(project)) not in projects_of(directory):
        with open(os.path.join(directory, log_dir.PROJECTS), "ab") as file:
            file.write(os.fsencode(real) + b"\n")


def _warn_of_other_projects(directory: str, project: str | None) -> None:
    try:
        others = [path for path in projects_of(directory) if project is None or path != os.path.realpath(project)]
    except OSError as error:
        LOG.info("Cannot tell which projects have used %s: %s", directory, error.strerror)
        return
    if others:
        LOG.warning(
            "Another project has used %s, and its topics and schemas are served here too: %s. %s its own data",
            directory,
            words.listed([shown(path) for path in others]),
            "`pykbroker up` gives this project" if project else "With a pykbroker.toml, `pykbroker up` gives a project",
        )
