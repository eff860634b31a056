"""The environment variables that give a command the addresses of its broker."""

import os
import re
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.workbench.discovery.enclosing_run import RUN_VARIABLE

STANDARD = {
    "KAFKA_BOOTSTRAP_SERVERS": "{bootstrap}",
    "SCHEMA_REGISTRY_URL": "{registry}",
    "PYKBROKER_HTTP_URL": "{http}",
    RUN_VARIABLE: "{http} {bootstrap}",
}
# Go caches a test's result until a variable that the test reads has changed. The URLs stay if the ports are fixed.
RUN_ID = "PYKBROKER_RUN_ID"
_PLACEHOLDER = re.compile(r"\{(\w+)\}")


class Addresses(NamedTuple):
    """The values of the placeholders. `host` and `port` belong to the first broker."""

    bootstrap: str
    host: str
    port: str
    registry: str
    http: str


def add_option(command: ArgumentParser) -> None:
    command.add_argument(
        "--env",
        metavar="NAME[=TEXT]",
        action="append_by_name",
        default=[],
        type=parse,
        help="also set NAME to the bootstrap servers, or to TEXT with {bootstrap}, {host}, {port}, {registry} and "
        "{http} replaced; may be repeated",
    )


def parse(text: str) -> tuple[str, str]:
    """Parses NAME or NAME=TEXT, and returns the name and its template. Raises ArgumentTypeError."""
    name, separator, template = text.partition("=")
    if not re.fullmatch(r"[\w.-]+", name.strip()):
        raise ArgumentTypeError(f"{name!r} is not the name of a variable: write NAME or NAME=TEXT, once for each name")
    for placeholder in _PLACEHOLDER.findall(template):
        if placeholder not in Addresses._fields:
            known = ", ".join(f"{{{field}}}" for field in Addresses._fields)
            raise ArgumentTypeError(f"{name} has the unknown placeholder {{{placeholder}}}: use one of {known}")
    return name.strip(), template if separator else "{bootstrap}"


def fill(templates: Mapping[str, str], addresses: Addresses) -> dict[str, str]:
    """Returns the standard variables and those of `templates`, with the placeholders replaced."""
    return {
        name: _PLACEHOLDER.sub(lambda match: getattr(addresses, match[1]), template)
        for name, template in {**STANDARD, RUN_ID: os.urandom(8).hex(), **templates}.items()
    }
