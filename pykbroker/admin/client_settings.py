"""What the client libraries are given to reach a KafkaBroker: address, login, authority, and timers for tests."""

import os
from collections.abc import Callable
from typing import Any, NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local.listener_security import ListenerSecurity, default_certificate_name
from pykbroker.admin.operation import operation
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.node.client_files import kafka_python, librdkafka
from pykbroker.node.secured import Secured

# A client looks again soon for topics that were not there, and for a broker that was away. Each library knows these
# settings for all its clients.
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
async def listeners(kit: LocalCluster) -> dict[str, str]:
    """Returns the bootstrap servers of each listener, by its name."""
    return kit.nodes.listeners()


@operation
async def client_config(kit: LocalCluster, user: str | None = None, listener: str | None = None) -> dict[str, Any]:
    """Returns settings for librdkafka's clients: address, credentials, certificates and short timers."""
    names = ("security.protocol", "sasl.mechanism", "ssl.certificate.location", "ssl.key.location")
    return _settings(kit, user, listener, librdkafka, names) | _LIBRDKAFKA


@operation
async def client_kwargs(kit: LocalCluster, user: str | None = None, listener: str | None = None) -> dict[str, Any]:
    """Returns arguments for kafka-python's clients: address, credentials, certificates and short timers."""
    names = ("security_protocol", "sasl_mechanism", "ssl_certfile", "ssl_keyfile")
    return _settings(kit, user, listener, kafka_python, names) | _KAFKA_PYTHON


@operation
async def client_certificate(kit: LocalCluster, name: str) -> ClientCertificate:
    """Returns the files of a client certificate with the subject CN=name, for mutual TLS."""
    return _certificate(kit.nodes.secured, name)


def _settings(
    kit: LocalCluster,
    user: str | None,
    listener: str | None,
    for_library: Callable[[Secured, str, str | None], dict[str, str]],
    names: tuple[str, str, str, str],
) -> dict[str, Any]:
    """Returns a client's settings. `names`: the library's names of protocol, mechanism, certificate and key."""
    protocol, mechanism, certificate, key = names
    security = _choose_listener(kit, user, listener)
    settings = for_library(
        security.secured, kit.nodes.listeners()[security.name], user if security.secured.users else None
    )
    settings[protocol] = security.protocol
    if mechanism in settings and settings[mechanism] not in security.mechanisms:
        settings[mechanism] = security.mechanisms[0]
    if security.takes_kit_certificates:
        name = default_certificate_name(kit.nodes.secured)
        if user is not None and security.identifies_by_certificate:
            name = user
        settings[certificate] = settings[key] = _certificate(kit.nodes.secured, name).file
    return settings


def _choose_listener(kit: LocalCluster, user: str | None, listener: str | None) -> ListenerSecurity:
    """Returns the named listener, or else the first that can authenticate `user`. Raises ValueError."""
    secured, node = kit.nodes.secured, next(iter(kit.nodes.all.values()))
    # The kit has no folder if it has adopted the broker of `pykbroker serve`.
    chosen = kit.options.settings if kit.nodes.folder else node.config.texts
    candidates = [ListenerSecurity(endpoint, secured, chosen) for endpoint in node.endpoints]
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
        from pykbroker.security.tls.own_authority import AUTHORITY, client_subject, provide_client_certificate

        file = provide_client_certificate(secured.directory, name, now_ms)
    return ClientCertificate(client_subject(name), file, os.path.join(secured.directory, AUTHORITY))
