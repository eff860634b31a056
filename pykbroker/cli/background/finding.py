"""Finds the project's own broker for the commands that are given no address, and the command that stops a broker."""

import os
import sys
import time
from collections.abc import Sequence
from functools import cache

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.background.folder import POLL_INTERVAL, Folder, find_folder, is_locked
from pykbroker.cli.serve.directories import own_directory, shared_directory, shown
from pykbroker.system.terminal import for_shell
from pykbroker.text import words
from pykbroker.text.escaping import one_line
from pykbroker.workbench.discovery.projects import BrokerProcess, broker_processes, project_brokers, project_runs
from pykbroker.workbench.discovery.running import running
from pykbroker.workbench.discovery.waiting_brokers import waiting_brokers


class BrokerIsDown(Exception):
    """The project's own broker is needed, but cannot be used now. The message is meant for the user."""


def own_addresses(timeout: float = 0) -> list[str] | None:
    """Returns the addresses of this project's broker, or None if any local broker may be used.

    Raises BrokerIsDown if the broker is not ready within `timeout` seconds.
    """
    deadline = time.monotonic() + timeout
    while True:
        try:
            return _current_addresses()
        except BrokerIsDown:
            if time.monotonic() >= deadline:
                raise
        _note(f"Waiting up to {words.duration(timeout)} for the project's broker.")
        time.sleep(POLL_INTERVAL)


def _current_addresses() -> list[str] | None:
    folder = _folder()
    if not folder.exists:
        return None
    try:
        state = folder.state()
    except OSError as error:
        raise BrokerIsDown(f"{error.filename}: {error.strerror}; give an address with --bootstrap") from None
    if state is not None and state.addresses:
        return list(state.addresses)
    if folder.is_default:
        return None
    if state is not None:
        raise BrokerIsDown(f"{folder.broker_name} is still starting: `pykbroker up` waits until it is ready")
    # `pykbroker --ephemeral` and `pykbroker --data-dir` serve the project without its folder.
    others = [broker for broker in project_brokers() if broker.serves(folder.parent)]
    if len(others) == 1:
        return others[0].addresses
    choice = ", ".join(sorted(broker.addresses[0] for broker in others))
    raise BrokerIsDown(
        f"{folder.broker_name} is not running: `pykbroker up` starts it. "
        f"To use another one, give {f'one of {choice}' if choice else 'its address'} with --bootstrap"
    )


def reject_other_project(addresses: Sequence[str]) -> None:
    """Raises BrokerIsDown if a command in a checkout has found a broker that runs another project."""
    if not (others := _of_other_projects()):
        return
    waiting = {broker.pid: broker.addresses for broker in waiting_brokers()}
    for broker in others:
        if list(addresses) in (broker.addresses, waiting.get(broker.pid)):
            raise BrokerIsDown(
                f"{addresses[0]} is the broker of another project, {shown(broker.folder)}: `pykbroker up` starts "
                f"this project's own. To use the other one, give --bootstrap {addresses[0]}"
            )
    # A starting broker has not published its port, and may be the one that listens at the default address.
    starting = [broker for broker in others if not broker.addresses and broker.pid not in waiting]
    if starting and list(addresses) not in (*waiting.values(), *(broker.addresses for broker in running())):
        raise BrokerIsDown(
            f"{addresses[0]} may be the starting broker of another project, {shown(starting[0].folder)}: "
            f"`pykbroker up` starts this project's own. To use that address, give --bootstrap {addresses[0]}"
        )


def _of_other_projects() -> list[BrokerProcess]:
    """Returns the brokers that a command must not choose. Outside a checkout, there are none. Raises BrokerIsDown."""
    if not (brokers := [broker for broker in (*broker_processes(), *project_runs()) if broker.folder]):
        return []
    try:
        folder = find_folder()
    except ConfigError as error:  # the command's project is unknown, so each of these may be another one
        raise BrokerIsDown(f"{words.ended(error)} Correct the variable, or give --bootstrap") from None
    return [] if folder.is_default else [broker for broker in brokers if not broker.serves(folder.parent)]


def cluster_directory() -> str:
    """Returns the data directory of this project's --brokers N, or else the default one. Raises BrokerIsDown."""
    folder = _folder()
    try:
        state = folder.state()
    except OSError:  # the supervisor's own socket reports the problem
        state = None
    if state is not None and state.is_cluster and state.directories:
        return folder.absolute(state.directories[0])
    if own := own_directory(folder.checkout, is_cluster=True):
        return own
    shared = shared_directory(is_cluster=True)
    for broker in _of_other_projects():
        if os.path.abspath(shared) in broker.directories:
            raise BrokerIsDown(
                f"the cluster in the default directory runs another project, {shown(broker.folder)}. "
                f"To use it, give --data-dir {shown(shared)}"
            )
    return shared


def orphan_of(folder: Folder) -> BrokerProcess | None:
    """Returns the checkout's broker whose folder was deleted while it ran, as by `git clean`. Raises OSError."""
    for broker in broker_processes():
        is_own = broker.is_owned and broker.folder and broker.serves(folder.parent)
        if is_own and not folder.is_running() and is_locked(broker.lock):
            return broker
    return None


def stop_command(broker: BrokerProcess) -> str:
    """Returns a command that stops the broker from any directory. That is `down` only if `down` would find it."""
    try:
        folder = find_folder(broker.folder or False)
        found = orphan_of(folder) or folder.state()
    except (ConfigError, OSError):  # `down` would fail with the same error
        found = None
    if found is None or found.pid != broker.pid:
        return broker.kill_command
    return f"pykbroker down --project {for_shell(broker.folder)}" if broker.folder else "pykbroker down --no-project"


@cache  # a command can look for its broker more than once
def _note(text: str) -> None:
    print(one_line(text), file=sys.stderr)


def _folder() -> Folder:
    try:
        return find_folder()
    except ConfigError:  # PYKBROKER_PROJECT names a missing file, which matters only to a start
        return Folder(None)
