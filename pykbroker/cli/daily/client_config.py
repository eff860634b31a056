"""Which broker a command speaks to and how it logs in, from the names of Java, librdkafka or kafka-python."""

import json
import os
import re
import ssl
from pathlib import Path
from typing import Any

from pykbroker.cli.daily.screen import Misuse
from pykbroker.config.errors import ConfigError
from pykbroker.config.properties import parse_properties
from pykbroker.config.sources.text_file import decode
from pykbroker.security.sasl.jaas import parse_jaas
from pykbroker.web.telling import cards

_USUAL_PORT = 9092
_PROTOCOLS = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
_SYNONYMS = {
    "metadata.broker.list": "bootstrap.servers",
    "sasl.mechanisms": "sasl.mechanism",
    "sasl.plain.username": "sasl.username",
    "sasl.plain.password": "sasl.password",
    "ssl.cafile": "ssl.ca.location",
    "ssl.certfile": "ssl.certificate.location",
    "ssl.keyfile": "ssl.key.location",
    "ssl.password": "ssl.key.password",
}
# librdkafka knows no escapes, so a backslash in its passwords and paths is a backslash.
_LITERAL = re.compile(r"^[ \t]*(sasl\.(?:username|password)|ssl\.(?:ca|certificate|key)\.location)[ \t]*=(.*)", re.M)


def read(path: str | None) -> dict[str, str]:
    """The settings in a file of properties or JSON. Raises Misuse, OSError."""
    if path is None:
        return {}
    if "=" in path and not os.path.exists(path):
        raise Misuse("--config takes a client's properties file; a topic's config is given by -c NAME=VALUE")
    try:
        text = re.sub(r"\r\n?", "\n", decode(Path(path).expanduser().read_bytes())[0])
        if text.lstrip().startswith("{"):
            pairs = [(name, value) for name, value in json.loads(text).items() if value is not None]
        else:
            pairs = [(one.name, one.value) for one in parse_properties(_LITERAL.sub("", text))] + _LITERAL.findall(text)
    except ValueError as error:
        raise Misuse(f"{path}: {error}") from None
    settings = {}
    for given, value in pairs:
        name = given.lower().replace("_", ".")
        settings[_SYNONYMS.get(name, name)] = ",".join(map(str, value if isinstance(value, list) else [value])).strip()
    return settings


def addresses(bootstrap: str | None, settings: dict[str, str]) -> list[str]:
    """HOST:PORT of each. Raises Misuse, OSError."""
    given = settings.get("bootstrap.servers") if bootstrap is None else bootstrap
    if given is None:
        return _running_here()
    return [_address(part) for part in given.replace(",", " ").split() or [given]]


def _address(text: str) -> str:
    plain = f"localhost:{text.lstrip(':')}" if text.lstrip(":").isdigit() else text
    found = re.fullmatch(r"(?:\w+://)?(\[[\w:.%]+\]|[\w.-]+)(?::([0-9]{1,5}))?/?", plain)
    if not found or not 0 < (port := int(found[2] or _USUAL_PORT)) < 2**16:
        raise Misuse(f"{text!r} is not a broker's address, such as localhost:9092")
    return f"{found[1]}:{port}"


def _running_here() -> list[str]:
    running = [card.addresses for card in cards.running() if card.addresses]
    usual = [own for own in running if any(one.endswith(f":{_USUAL_PORT}") for one in own)]
    found = usual or running or [[f"localhost:{_USUAL_PORT}"]]
    if len(found) > 1:
        choice = ", ".join(sorted(own[0] for own in found))
        raise Misuse(f"several brokers run here: choose one of {choice} by --bootstrap")
    return found[0]


def security(settings: dict[str, str]) -> dict[str, Any]:
    """Arguments for the clients of kafka-python. Raises Misuse."""
    protocol = _choice(settings, "security.protocol", _PROTOCOLS)
    arguments: dict[str, Any] = {"security_protocol": protocol}
    if "SASL" in protocol:
        arguments["sasl_mechanism"] = _choice(settings, "sasl.mechanism", _MECHANISMS)
        arguments["sasl_plain_username"], arguments["sasl_plain_password"] = _login(settings)
    if "SSL" in protocol:
        context = _tls(settings)
        arguments |= {"ssl_context": context, "ssl_check_hostname": context.check_hostname}
    return arguments


def _choice(settings: dict[str, str], name: str, known: tuple[str, ...]) -> str:
    value = settings.get(name, known[0]).upper()
    if value not in known:
        raise Misuse(f"{name}={value}: these commands take {', '.join(known)}")
    return value


def _login(settings: dict[str, str]) -> tuple[str, str]:
    try:
        modules = parse_jaas(settings["sasl.jaas.config"]) if "sasl.jaas.config" in settings else []
    except ValueError as error:
        raise Misuse(f"sasl.jaas.config: {error}") from None
    given = modules[0].options if modules else {name.removeprefix("sasl."): text for name, text in settings.items()}
    if not (given.get("username") and given.get("password")):
        raise Misuse("SASL needs sasl.username and sasl.password, or a sasl.jaas.config with username and password")
    return given["username"], given["password"]


def _tls(settings: dict[str, str]) -> ssl.SSLContext:
    """Java's stores are read as a broker reads its own."""
    from pykbroker.config.broker_config import BrokerConfig
    from pykbroker.config.listener_config import ListenerConfig
    from pykbroker.security.tls.context import client_context

    java = {name: text for name, text in settings.items() if name.startswith("ssl.")}
    for theirs, ours in (("ssl.ca.location", "location"), ("ssl.ca.pem", "certificates")):
        if theirs in settings:
            java |= {"ssl.truststore.type": "PEM", f"ssl.truststore.{ours}": settings[theirs]}
    identification = "ssl.endpoint.identification.algorithm"
    if java.get(identification, "").lower() == "none" or java.get("ssl.check.hostname") == "False":
        java[identification] = ""
    try:
        context = client_context(ListenerConfig(BrokerConfig(java), "client"))
        if certificate := settings.get("ssl.certificate.location"):
            context.load_cert_chain(certificate, settings.get("ssl.key.location"), settings.get("ssl.key.password", ""))
    except (ConfigError, ValueError) as error:
        raise Misuse(str(error)) from None
    except OSError as error:
        raise Misuse(f"check ssl.certificate.location, ssl.key.location and ssl.key.password: {error}") from None
    return context
