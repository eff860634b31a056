"""Resolves the bootstrap servers and security settings. Accepts Java, librdkafka and kafka-python setting names."""

import os
import re
import ssl
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from pykbroker.admin.rpc import discovery
from pykbroker.cli.client import config_file
from pykbroker.cli.client.screen import UsageError, remark
from pykbroker.config.errors import ConfigError
from pykbroker.config.sources.text_file import decode
from pykbroker.security.sasl.jaas import parse_jaas

_USUAL_PORT = 9092
_BOOTSTRAP = "bootstrap.servers"
_PROTOCOLS = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
_SYNONYMS = {
    "metadata.broker.list": _BOOTSTRAP,
    "brokers": _BOOTSTRAP,
    "sasl.mechanisms": "sasl.mechanism",
    "sasl.plain.username": "sasl.username",
    "sasl.plain.password": "sasl.password",
    "ssl.cafile": "ssl.ca.location",
    "ssl.certfile": "ssl.certificate.location",
    "ssl.keyfile": "ssl.key.location",
    "ssl.password": "ssl.key.password",
}
# A name that looks like a misspelling of one of these settings is reported to the user.
_USED = (
    _BOOTSTRAP,
    "client.id",
    "isolation.level",
    "security.protocol",
    "schema.registry.url",
    "basic.auth.user.info",
    *(f"sasl.{name}" for name in ("mechanism", "username", "password", "jaas.config")),
    *(f"ssl.{name}.location" for name in ("ca", "certificate", "key")),
    *(f"ssl.{store}.{name}" for store in ("keystore", "truststore") for name in ("type", "location", "password")),
    *(f"ssl.{name}" for name in ("key.password", "keystore.key", "keystore.certificate.chain", "ca.pem")),
    *(f"ssl.{name}" for name in ("truststore.certificates", "endpoint.identification.algorithm", "check.hostname")),
)
# The prefix that Spring, Quarkus, Micronaut and environment variables put before a setting's name.
_PREFIX = re.compile(r"(?:spring\.)?kafka\.(?:properties\.)?")
# Spaces around these values are kept if the value is quoted or comes from JSON.
_CREDENTIALS = ("sasl.username", "sasl.password", "ssl.key.password", "basic.auth.user.info")
_MAX_NAME_LENGTH = 100


def load(path: str | None, bootstrap: str | None) -> tuple[dict[str, str], list[str]]:
    """Returns the settings of --config and the bootstrap addresses.

    Warns if the file has no address. Raises UsageError or OSError.
    """
    settings = read(path)
    if path is None:
        return settings, addresses(bootstrap, settings)
    needs_address = bootstrap is None and _BOOTSTRAP not in settings
    for name in settings:
        meant = _meant(name)
        if meant == _BOOTSTRAP and needs_address:
            raise UsageError(f"{path}: {name} is not a known setting. Write {meant}, or give --bootstrap")
        if meant and meant not in settings:
            remark(f"Warning: {path}: {name} is ignored. Did you mean {meant}?")
    chosen = addresses(bootstrap, settings)
    if settings.keys().isdisjoint(_USED):
        remark(
            f"Warning: {path} has no setting that this command uses, such as {_BOOTSTRAP}=HOST:PORT. "
            f"Connecting to {','.join(chosen)}."
        )
    elif needs_address:
        remark(f"Warning: {path} has no {_BOOTSTRAP}. Connecting to {','.join(chosen)}; --bootstrap selects another.")
    return settings, chosen


def read(path: str | None) -> dict[str, str]:
    """Returns the settings in a file, by their names in Java or librdkafka. Raises UsageError, OSError."""
    if path is None:
        return {}
    if "=" in path and not os.path.exists(path):
        raise UsageError("--config takes a client's properties file; a topic's config is given by -c NAME=VALUE")
    try:
        text = decode(Path(path).expanduser().read_bytes())[0]
        entries = config_file.parse(text)
    except ValueError as error:
        raise UsageError(f"{path}: {error}") from None
    if config_file.is_nested_yaml(text):
        remark(f"Warning: {path} looks like YAML, but is read as properties. Nesting and quotes are not understood.")
    plain: dict[str, str] = {}
    prefixed: dict[str, str] = {}
    for given, written in entries:
        name = _dotted(given)
        settings = plain
        if prefix := _PREFIX.match(name):
            name, settings = name[prefix.end() :], prefixed
        name = _SYNONYMS.get(name, name)
        value = written if name in _CREDENTIALS else written.strip(config_file.BLANKS)
        if name == _BOOTSTRAP and settings.get(name, value) != value:
            remark(f"Warning: {path} sets {name} more than once. The later value is used: {value}")
        settings[name] = value
    return prefixed | plain


def _dotted(name: str) -> str:
    """Turns BOOTSTRAP_SERVERS, bootstrap-servers and BootstrapServers into bootstrap.servers."""
    dotted = re.sub(r"[_:-]+|(?<=[a-z])(?=[A-Z])", ".", name.strip()).lower()
    return re.sub(r"\b(trust|key|user)\.(store|name)\b", r"\1\2", dotted)


def _meant(name: str) -> str | None:
    """Returns the setting that `name` is probably a misspelling of, or None."""
    if name in _USED or len(name) > _MAX_NAME_LENGTH:
        return None
    if re.search(r"(^|\.)(bootstrap(\.servers?)?|broker(\.list)?)$", name):
        return _BOOTSTRAP
    if name.endswith(".security.protocol"):
        return "security.protocol"
    return next(iter(get_close_matches(name, _USED, n=1, cutoff=0.9)), None)


def addresses(bootstrap: str | None, settings: dict[str, str]) -> list[str]:
    """Returns the bootstrap servers as HOST:PORT strings. Raises UsageError or OSError."""
    given = settings.get(_BOOTSTRAP) if bootstrap is None else bootstrap
    if given is None:
        return _running_here()
    return [_address(part) for part in given.replace(",", " ").split() or [given]]


def _address(text: str) -> str:
    plain = f"localhost:{text.lstrip(':')}" if text.lstrip(":").isdigit() else text
    found = re.fullmatch(r"(?:\w+://)?(\[[\w:.%]+\]|[\w.-]+)(?::([0-9]{1,5}))?/?", plain)
    if not found or not 0 < (port := int(found[2] or _USUAL_PORT)) < 2**16:
        raise UsageError(f"{text!r} is not a broker's address, such as localhost:9092")
    return f"{found[1]}:{port}"


def _running_here() -> list[str]:
    running = [card.addresses for card in discovery.running() if card.addresses]
    usual = [own for own in running if any(one.endswith(f":{_USUAL_PORT}") for one in own)]
    found = usual or running or [[f"localhost:{_USUAL_PORT}"]]
    if len(found) > 1:
        choice = ", ".join(sorted(own[0] for own in found))
        raise UsageError(f"several brokers are running on this machine: choose one of {choice} with --bootstrap")
    return found[0]


def security(settings: dict[str, str]) -> dict[str, Any]:
    """Returns the TLS and SASL arguments for kafka-python's clients. Raises UsageError."""
    protocol = _choice(settings, "security.protocol", _PROTOCOLS)
    arguments: dict[str, Any] = {"security_protocol": protocol}
    if "SASL" in protocol:
        arguments["sasl_mechanism"] = _choice(settings, "sasl.mechanism", _MECHANISMS)
        arguments["sasl_plain_username"], arguments["sasl_plain_password"] = login(settings)
    if "SSL" in protocol:
        context = tls_context(settings)
        arguments |= {"ssl_context": context, "ssl_check_hostname": context.check_hostname}
    return arguments


def _choice(settings: dict[str, str], name: str, known: tuple[str, ...]) -> str:
    value = settings.get(name, known[0]).upper()
    if value not in known:
        raise UsageError(f"{name}={value} is not supported: use one of {', '.join(known)}")
    return value


def login(settings: dict[str, str]) -> tuple[str, str]:
    """Returns the name and the password for SASL. Raises UsageError."""
    try:
        modules = parse_jaas(settings["sasl.jaas.config"]) if "sasl.jaas.config" in settings else []
    except ValueError as error:
        raise UsageError(f"sasl.jaas.config: {error}") from None
    given = modules[0].options if modules else {name.removeprefix("sasl."): text for name, text in settings.items()}
    if not (given.get("username") and given.get("password")):
        raise UsageError("SASL needs sasl.username and sasl.password, or a sasl.jaas.config with username and password")
    return given["username"], given["password"]


def tls_context(settings: dict[str, str]) -> ssl.SSLContext:
    """Builds the client's TLS context. Java key and trust stores are read with the broker's own code."""
    from pykbroker.config.broker_config import BrokerConfig
    from pykbroker.config.listener_config import ListenerConfig
    from pykbroker.security.tls.context import client_context

    java = {name: text for name, text in settings.items() if name.startswith("ssl.")}
    for theirs, ours in (("ssl.ca.location", "location"), ("ssl.ca.pem", "certificates")):
        if theirs in settings:
            java |= {"ssl.truststore.type": "PEM", f"ssl.truststore.{ours}": settings[theirs]}
    identification = "ssl.endpoint.identification.algorithm"
    if java.get(identification, "").lower() == "none" or java.get("ssl.check.hostname", "").lower() == "false":
        java[identification] = ""
    try:
        context = client_context(ListenerConfig(BrokerConfig(java), "client"))
        if certificate := settings.get("ssl.certificate.location"):
            context.load_cert_chain(certificate, settings.get("ssl.key.location"), settings.get("ssl.key.password", ""))
    except (ConfigError, ValueError) as error:
        raise UsageError(str(error)) from None
    except OSError as error:
        raise UsageError(f"check ssl.certificate.location, ssl.key.location and ssl.key.password: {error}") from None
    return context
