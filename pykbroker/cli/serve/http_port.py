"""Handles the options --http-port, --http-host, --http-token and --registry-port of `pykbroker serve`."""

import os
import re
from argparse import Namespace
from typing import TYPE_CHECKING

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.serve.directories import expand_home
from pykbroker.text.files import decode_unchecked

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.workbench.web.port import HttpPort

PAGE_SITE = "pykbroker.workbench.kit_server.site"
_VARIABLE = "PYKBROKER_HTTP_TOKEN"
DEFAULT_PORT = 9080


def open_port(options: Namespace, config: BrokerConfig) -> HttpPort | None:
    """Opens the HTTP port and the registry's own port. Returns None if neither is open.

    A failure to bind the default HTTP port is tolerated. Raises ConfigError or StartError.
    """
    from pykbroker.broker.node.shared_server import StartError
    from pykbroker.workbench.web.port import LOG, HttpPort

    if options.http_port == "off" and options.registry_port is None:
        return None
    ports = HttpPort(options.http_host, read_token(options.http_token), config)
    # Bind the registry's port first, so that it gets its number even if that is the default HTTP port.
    if options.registry_port is not None:
        ports.listen_for_registry(options.registry_port)
    if options.http_port != "off":
        is_chosen = options.http_port is not None
        try:
            port = options.http_port if is_chosen else _usual_port(options, config)
            ports.listen_for_page(PAGE_SITE, port, is_chosen=is_chosen)
        except StartError as error:
            if is_chosen:
                ports.close()
                raise
            LOG.warning("The broker runs without its page: %s", error)
    return ports if ports.page or ports.registry_url else None


def _usual_port(options: Namespace, config: BrokerConfig) -> int:
    """Returns the default HTTP port, or 0 (any free port) with --port 0 or if a Kafka listener uses the default."""
    from pykbroker.broker.config.listeners import listeners

    wanted = {endpoint.port for endpoint in listeners(config)}
    if options.port:
        wanted.update(range(options.port, options.port + (options.brokers or 1)))
    return 0 if options.port == 0 or DEFAULT_PORT in wanted else DEFAULT_PORT


def read_token(option: str | None, flag: str = "--http-token") -> str | None:
    """Returns the token from the option, its @FILE or the environment, or None. Raises ConfigError."""
    source, text = (_VARIABLE, os.environ.get(_VARIABLE) or None) if option is None else (flag, option)
    if text is None:
        return None
    if text.startswith("@"):
        try:
            with open(expand_home(text[1:]), "rb") as file:
                saved = file.read(2**16)
        except OSError as error:
            raise ConfigError(f"{source} {text}: {error.strerror}") from None
        text = decode_unchecked(saved)
    if not re.fullmatch(r"[!-~]{1,4096}", text.strip()):
        raise ConfigError(f"{source}: a token is one word of 1 to 4096 ASCII letters, digits and punctuation")
    return text.strip()
