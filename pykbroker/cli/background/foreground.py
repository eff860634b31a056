"""Describes the brokers that run without a folder of `up`, such as a container's. The commands cannot control them."""

import os

from pykbroker.cli.background.folder import Folder
from pykbroker.cli.serve.directories import shared_directory, shown
from pykbroker.text import words
from pykbroker.text.advice import UNKNOWN_ADDRESS, Target
from pykbroker.workbench.discovery.projects import BrokerProcess, broker_processes

_ALTER = "`pykbroker topics alter` changes an existing topic."
_CHECK = "`pykbroker why` checks it."


def explain(folder: Folder, command: str) -> str:
    """Returns sentences on the foreground brokers that the user may mean, and what replaces `command` for them.

    Returns an empty text if there is no such broker.
    """
    if not (brokers := [each for each in sorted(broker_processes()) if _is_meant(folder, each)]):
        return ""
    main = next((each for each in brokers if each.is_container_service), None)
    advice = _on_host(folder, brokers, command) if main is None else _in_container(main, command)
    if main is None:  # `docker exec` finds the container's broker without an address
        is_known = len(brokers) == 1 and brokers[0].addresses
        advice = Target(brokers[0].addresses[0] if is_known else UNKNOWN_ADDRESS).direct(advice)
    return " ".join([*map(_describe, brokers if main is None else [main]), advice])


def _is_meant(folder: Folder, broker: BrokerProcess) -> bool:
    if broker.is_owned:
        return False
    if not folder.is_default:
        return bool(broker.folder) and broker.serves(folder.parent)
    # `docker exec` does not run in the project's folder.
    has_same_data = os.path.abspath(shared_directory(is_cluster=False)) in broker.directories
    return not broker.folder or broker.is_container_service or has_same_data


def _describe(broker: BrokerProcess) -> str:
    name = "This container's broker" if broker.is_container_service else "A broker"
    project = f" for {shown(broker.folder)}" if broker.folder else ""
    where = f"runs in the foreground at {broker.addresses[0]}" if broker.addresses else "is starting in the foreground"
    data = f"data in {', '.join(map(shown, broker.directories))}" if broker.directories else "temporary data"
    return f"{name}{project} {where} (pid {broker.pid}), with {data}."


def _in_container(broker: BrokerProcess, command: str) -> str:
    edits = f"To add the project's new topics, schemas and settings, restart the container. {_ALTER}"
    return {
        "status": f"{_CHECK} {edits}" if broker.folder else _CHECK,
        "apply": edits if broker.folder else "It has no project: `pykbroker help containers` shows how to mount one.",
        "logs": "Its log is the container's log, which you can read on the host.",
        "restart": "To restart it, restart the container.",
        "reset": "To start over, replace the container, and delete the volume or mounted folder that has this data.",
        "down": "To stop it, stop the container.",
        "env": "Give that address to the clients in this container.",
    }[command]


def _on_host(folder: Folder, brokers: list[BrokerProcess], command: str) -> str:
    stop = f"with Ctrl-C or {words.listed([f'`{each.kill_command}`' for each in brokers])}"
    data = "" if folder.is_default else ", which has data of its own"
    switch = f"To use a background broker instead{data}, stop this one {stop}, and then run `{folder.command('up')}`."
    return {
        "status": f"{_CHECK} {switch}",
        "apply": f"Its next start adds a project's new topics, schemas and settings. {_ALTER} {switch}",
        "logs": "It logs to the terminal or service that has started it.",
        "restart": f"Stop it {stop}, and start it again in the same way.",
        "reset": f"To start over, stop it {stop}, and start it with --ephemeral or a new --data-dir.",
        "down": f"Stop it {stop}.",
        "env": f"Give that address to your clients. {switch}",
    }[command]


def rejection(folder: Folder, command: str) -> str:
    """Returns the error message of `command` if the user may mean a foreground broker, or else an empty text."""
    text = explain(folder, command)
    return text and f"this command needs a broker that was started with `up`. {text}"
