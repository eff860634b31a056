"""Checks whether a running broker serves, because a stopped cluster or a frozen process still holds the lock."""

from pykbroker.cli.background.folder import State
from pykbroker.cli.client.screen import remark
from pykbroker.discovery.http_client import Client, RequestFailed
from pykbroker.discovery.running import running
from pykbroker.system.runtime import VARIABLE
from pykbroker.text import words


def why_not_ready(state: State) -> str | None:
    """Returns a sentence if a broker does not serve. Prints a notice if that cannot be checked."""
    try:
        broker = next((each for each in running() if state.addresses[0] in each.addresses), None)
    except OSError:  # no broker can publish in an unusable runtime folder
        broker = None
    if broker is None:
        remark(f"The broker's process runs, but whether it serves was not checked. Set {VARIABLE} for it and here.")
        return None
    try:
        numbers = Client(broker.url, broker.token).ask("/unready_brokers")
    except RequestFailed as error:
        return f"Its process (pid {state.pid}) cannot be queried: {error}. `pykbroker down` stops it."
    if not numbers:
        return None
    if not state.is_cluster:
        return "It does not serve clients: see `pykbroker logs`."
    return (
        f"Clients cannot use {words.listed([f'broker {number}' for number in numbers])}. "
        "`pykbroker cluster status` shows why, and `pykbroker cluster start N` starts a stopped broker."
    )
