"""Applies the variables that only wurstmeister's image has."""

import re
import subprocess
import sys
from collections.abc import Mapping, MutableMapping

from pykbroker.broker.config.errors import ConfigError
from pykbroker.text.addresses import split_address

HOST_PLACEHOLDER = "_{HOSTNAME_COMMAND}"
_PORT_PLACEHOLDER = "_{PORT_COMMAND}"


def run_commands(environ: MutableMapping[str, str]) -> None:
    """Runs the shell commands in the *_COMMAND variables, and puts their output in `environ`. Raises ConfigError."""
    for variable, setting in (("BROKER_ID_COMMAND", "KAFKA_BROKER_ID"), ("RACK_COMMAND", "KAFKA_BROKER_RACK")):
        if environ.get(variable) and not environ.get(setting):
            environ[setting] = _required_output(environ, variable)
    if environ.get("PORT_COMMAND"):
        _replace(environ, _PORT_PLACEHOLDER, _required_output(environ, "PORT_COMMAND"))
    if not environ.get("HOSTNAME_COMMAND"):
        return
    if host := _output(environ, "HOSTNAME_COMMAND"):
        _replace(environ, HOST_PLACEHOLDER, host)
        environ.setdefault("KAFKA_ADVERTISED_HOST_NAME", host)
    else:
        environ.setdefault("KAFKA_ADVERTISED_HOST_NAME", HOST_PLACEHOLDER)
        print(
            "pykbroker: warning: HOSTNAME_COMMAND failed or printed nothing, so clients are given the address that "
            "they connected to",
            file=sys.stderr,
        )


def convert_addresses(environ: MutableMapping[str, str], written: Mapping[str, str]) -> None:
    """Converts KAFKA_ADVERTISED_HOST_NAME and the two port variables to listeners, unless listeners are advertised.

    The broker listens on KAFKA_PORT, because KAFKA_ADVERTISED_PORT is the port that Docker publishes.
    """
    host = environ.get("KAFKA_ADVERTISED_HOST_NAME", "").strip()
    listeners = written.get("listeners")
    # The old settings describe a listener named PLAINTEXT, and no other.
    if not host or "advertised.listeners" in written or not re.fullmatch(r"(PLAINTEXT://[^,]*)?", listeners or ""):
        return
    # Kubernetes sets KAFKA_PORT to a URL if a service is named kafka.
    port = own if (own := environ.get("KAFKA_PORT", "").strip()).isdecimal() else "9092"
    if listeners:
        _, port = split_address(listeners)
    advertised_port = environ.pop("KAFKA_ADVERTISED_PORT", "").strip() or port
    del environ["KAFKA_ADVERTISED_HOST_NAME"]
    environ["KAFKA_LISTENERS"] = listeners or f"PLAINTEXT://:{port}"
    environ["KAFKA_ADVERTISED_LISTENERS"] = f"PLAINTEXT://{host.replace(HOST_PLACEHOLDER, '')}:{advertised_port}"


def _replace(environ: MutableMapping[str, str], placeholder: str, text: str) -> None:
    environ.update({name: value.replace(placeholder, text) for name, value in environ.items() if placeholder in value})


def _output(environ: MutableMapping[str, str], variable: str) -> str:
    """Returns what the command prints, or an empty string if it fails."""
    result = subprocess.run(["bash", "-c", environ[variable]], stdout=subprocess.PIPE, text=True, check=False)
    return result.stdout.strip() if result.returncode == 0 else ""


def _required_output(environ: MutableMapping[str, str], variable: str) -> str:
    if output := _output(environ, variable):
        return output
    raise ConfigError(f"{variable} failed or printed nothing: correct the command, or set the value directly")
