"""Operations that return the settings for client libraries: addresses, credentials, the CA and short timers."""

import os
from collections.abc import Callable
from typing import Any, NamedTuple

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.node.client_files import kafka_python, librdkafka
from pykbroker.broker.node.secured import Secured
from pykbroker.broker.security.sasl.scram import accepts_prefixed_nonce
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.listener_security import ListenerSecurity, default_certificate_name
from pykbroker.workbench.admin.operation import operation

# These settings make a client retry soon when a topic is missing or a broker is unavailable. Producers, consumers and
# admin clients all accept them.
_LIBRDKAFKA = {
    "topic.metadata.refresh.interval.ms": 1000,
    "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 200,
    "retry.backoff.ms": 20,
}
_KAFKA_PYTHON = {"metadata_max_age_ms": 1000, "retry_backoff_ms": 20}


class ClientCertificate(NamedTuple):
    """`file` has the certificate and its unencrypted key, `ca_file` the CA's certificate, both as PEM."""

    subject: str
    file: str
    ca_file: str


@operation
async def bootstrap_servers(cluster: Cluster) -> str:
    """Returns the addresses of all brokers on the first listener, for bootstrap.servers."""
    return cluster.bootstrap_servers


@operation
async def listeners(cluster: Cluster) -> dict[str, str]:
    """Returns the bootstrap servers of each listener, by its name."""
    return cluster.listeners()


@operation
async def client_config(cluster: Cluster, user: str | None = None, listener: str | None = None) -> dict[str, Any]:
    """Returns settings for librdkafka's clients: address, credentials, certificates and short timers."""
    names = ("security.protocol", "sasl.mechanism", "ssl.certificate.location", "ssl.key.location")
    return _settings(cluster, user, listener, librdkafka, names) | _LIBRDKAFKA


@operation(public=False)
async def old_librdkafka_config(kit: LocalCluster, user: str | None, listener: str | None) -> dict[str, Any]:
    """Returns client_config() for librdkafka before 2.6.1, with PLAIN if the brokers would reject its SCRAM nonce."""
    settings = await client_config(kit, user, listener)
    release = next(iter(kit.nodes.all.values())).config.release
    if not accepts_prefixed_nonce(release) and "PLAIN" in _choose_listener(kit, user, listener).mechanisms:
        settings["sasl.mechanism"] = "PLAIN"
    return settings


@operation
async def client_kwargs(cluster: Cluster, user: str | None = None, listener: str | None = None) -> dict[str, Any]:
    """Returns arguments for kafka-python's clients: address, credentials, certificates and short timers."""
    names = ("security_protocol", "sasl_mechanism", "ssl_certfile", "ssl_keyfile")
    return _settings(cluster, user, listener, kafka_python, names) | _KAFKA_PYTHON


@operation
async def client_certificate(cluster: Cluster, name: str) -> ClientCertificate:
    """Returns the files of a client certificate with the subject CN=name, for mutual TLS."""
    return _certificate(cluster.secured, name)


def _settings(
    cluster: Cluster,
    user: str | None,
    listener: str | None,
    for_library: Callable[[Secured, str, str | None], dict[str, str]],
    names: tuple[str, str, str, str],
) -> dict[str, Any]:
    """Returns a client's settings.

    `names` has the library's setting names for the protocol, the mechanism, the certificate and the key.
    """
    protocol, mechanism, certificate, key = names
    security = _choose_listener(cluster, user, listener)
    settings = for_library(
        security.secured, cluster.listeners()[security.name], user if security.secured.users else None
    )
    settings[protocol] = security.protocol
    if mechanism in settings and settings[mechanism] not in security.mechanisms:
        settings[mechanism] = security.mechanisms[0]
    if security.takes_kit_certificates:
        name = default_certificate_name(cluster.secured)
        if user is not None and security.identifies_by_certificate:
            name = user
        settings[certificate] = settings[key] = _certificate(cluster.secured, name).file
    return settings


def _choose_listener(cluster: Cluster, user: str | None, listener: str | None) -> ListenerSecurity:
    """Returns the named listener, or else the first that can authenticate `user`. Raises ValueError."""
    secured, candidates = cluster.secured, cluster.listener_security()
    if listener is not None:
        known = ", ".join(each.name for each in candidates)
        if not (candidates := [each for each in candidates if each.name == listener.upper()]):
            raise ValueError(f"this KafkaBroker has no listener {listener!r}: its listeners are {known}")
    if user is None:
        return candidates[0]
    by_password = [each for each in candidates if user in each.secured.users]
    if able := by_password or [each for each in candidates if each.identifies_by_certificate]:
        return able[0]
    if user in secured.users:
        raise ValueError(
            f"listener {candidates[0].name} ({candidates[0].protocol}) does not authenticate the users of this "
            "KafkaBroker: leave out the user, or name another listener"
        )
    known = f"there are {', '.join(map(repr, secured.users))}" if secured.users else "it has no users"
    raise ValueError(f"this KafkaBroker has no user {user!r}: {known}; name them with users={{name: password}}")


def _certificate(secured: Secured, name: str) -> ClientCertificate:
    if not secured.has_tls:
        raise ValueError("this KafkaBroker has no CA that could sign a client certificate: start it with tls=True")
    with MACHINE.for_certificates() as now_ms:
        from pykbroker.broker.security.tls.own_authority import AUTHORITY, client_subject, provide_client_certificate

        file = provide_client_certificate(secured.directory, name, now_ms)
    return ClientCertificate(client_subject(name), file, os.path.join(secured.directory, AUTHORITY))
