"""Reads a client's TLS and SASL settings, by their names in Java or librdkafka."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from pykbroker.workbench.client.errors import InvalidSettings

if TYPE_CHECKING:
    import ssl


def choice(settings: Mapping[str, str], name: str, known: tuple[str, ...]) -> str:
    """Returns the one of `known` that the setting names, in any case. The first is the default."""
    given = settings.get(name, known[0]).strip()
    for value in known:
        if value.lower() == given.lower():
            return value
    raise InvalidSettings(f"{name}={given} is not supported: use one of {', '.join(known)}")


def jaas_options(settings: Mapping[str, str]) -> Mapping[str, str] | None:
    """Returns the options in sasl.jaas.config, or None if it has no login module. Raises InvalidSettings."""
    from pykbroker.broker.security.sasl.jaas import parse_jaas

    try:
        modules = parse_jaas(settings["sasl.jaas.config"]) if "sasl.jaas.config" in settings else []
    except ValueError as error:
        raise InvalidSettings(f"sasl.jaas.config: {error}") from None
    return modules[0].options if modules else None


def login(settings: Mapping[str, str]) -> tuple[str, str]:
    """Returns the name and the password for SASL. Raises InvalidSettings."""
    if (given := jaas_options(settings)) is None:
        given = {name.removeprefix("sasl."): text for name, text in settings.items()}
    if not (given.get("username") and given.get("password")):
        raise InvalidSettings(
            "SASL needs sasl.username and sasl.password, or a sasl.jaas.config with username and password"
        )
    return given["username"], given["password"]


def tls_context(settings: Mapping[str, str]) -> ssl.SSLContext:
    """Builds the TLS context. Java key and trust stores are read with the broker's own code. Raises InvalidSettings."""
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.config.listener_config import ListenerConfig
    from pykbroker.broker.security.tls.context import client_context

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
        raise InvalidSettings(str(error)) from None
    except OSError as error:
        raise InvalidSettings(
            f"check ssl.certificate.location, ssl.key.location and ssl.key.password: {error}"
        ) from None
    return context
