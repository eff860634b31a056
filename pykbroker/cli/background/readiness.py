"""Asks a running broker whether it serves, because a stopped cluster or a frozen process still holds the lock."""

from pykbroker.cli.background.folder import State
from pykbroker.discovery.http_client import Client, RequestFailed
from pykbroker.discovery.running import running
from pykbroker.text import words


def why_not_ready(state: State) -> str | None:
    """Returns a sentence if a broker does not serve. A broker without a discovery file cannot be asked."""
    try:
        broker = next((each for each in running() if state.addresses[0] in each.addresses), None)
    except OSError:  # no broker can publish in an unusable runtime folder
        return None
    if broker is None:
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
