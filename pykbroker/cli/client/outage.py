"""Finds out with Kafka's protocol which part of a cluster is down."""

from enum import Enum, auto
from threading import Thread

from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import ClientError, ConnectionFailed
from pykbroker.workbench.client.waits import Waits

_TIMEOUT = 2.0  # seconds for each request


class _State(Enum):
    DOWN = auto()
    WITHOUT_CONTROLLER = auto()
    UP = auto()


def find_outage(kafka: Client) -> str:
    """Returns sentences about the controller and the brokers that do not respond.

    Returns "" if all respond. Also if no broker does, because the cause may then be on the client's side.
    """
    brokers, states = kafka.listed, {}

    def probe(number: int) -> None:
        with kafka.clone(_TIMEOUT) as client:
            client.brokers, client.waits = dict(brokers), Waits()
            states[number] = _state(client, number)

    # Daemon threads, so that Ctrl-C ends the command immediately.
    threads = [Thread(target=probe, args=(number,), name="outage", daemon=True) for number in brokers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    down = [number for number in sorted(states) if states[number] is _State.DOWN]
    if len(down) == len(states):
        return ""
    sentences = []
    if _State.UP not in states.values():
        sentences.append("The cluster has no active controller: a majority of its controllers must be running.")
    if down:
        named = ", ".join(f"broker {number} at {host_and_port(*brokers[number])}" for number in down)
        sentences.append(f"No response from {named}.")
    return " ".join(sentences)


def _state(client: Client, number: int) -> _State:
    try:
        client.connection(number)
    except ClientError as error:
        return _State.DOWN if isinstance(error, ConnectionFailed) else _State.UP
    try:
        admin.describe_quorum(client, number)
    except ClientError as error:
        # A request that is denied or unsupported, as with ZooKeeper, shows nothing about the controller.
        return _State.WITHOUT_CONTROLLER if error.is_retriable else _State.UP
    return _State.UP
