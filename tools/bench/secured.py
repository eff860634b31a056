"""Measures the cost of security: TLS with an authorizer, tiny requests under a quota, and authentication.

Both brokers get the same server.properties, a P-256 key and TLS 1.3. To measure authentication, a client disconnects as
soon as a response confirms the handshake.
"""

import ssl
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from confluent_kafka.admin import (  # type: ignore[attr-defined]  # confluent-kafka omits these names from its __all__
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.alter_client_quotas import (
    AlterClientQuotasRequest,
    AlterClientQuotasResponse,
    EntityData,
    EntryData,
    OpData,
)
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest, SaslAuthenticateResponse
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.security.sasl.client import log_in
from pykbroker.security.sasl.jaas import parse_jaas
from pykbroker.security.tls.own_authority import AUTHORITY, CERTIFICATE, provide_certificate
from tools.bench import loads
from tools.bench.processes import PROCESS_TIMEOUT, SETTINGS, Broker, end, launch
from tools.bench.wire import FLEXIBLE_BODY, TlsAddress, Wire, batch_of, frame, produce_frame
from tools.oracle import cluster

NAME: Final = "security"
TARGETS: Final = {
    "security: produce over TLS, CPU s/GB": "≤ 0.8",
    "security: fetch over TLS, CPU s/GB": "≤ 0.8",
    "security: TLS handshakes per CPU s": "≥ 1.0",
    "security: SCRAM logins per CPU s": "≥ 1.0",
    "security: tiny Produce over TLS, CPU us": "≤ 1.2",
}
MEGABYTES: Final = 200
LOGINS: Final = 300
CONNECTIONS: Final = 50  # connections that send tiny requests
SECONDS: Final = 3
MECHANISM: Final = "SCRAM-SHA-512"
USER, PASSWORD = "alice", "alice-secret"
JAAS: Final = "org.apache.kafka.common.security.scram.ScramLoginModule required"
QUOTA: Final = 1e12  # bytes per second; high enough that usage is tracked but never throttled
_ASK: Final = frame(ApiKey.API_VERSIONS, 0, ApiVersionsRequest())


class SecuredBroker(Broker):
    """A broker with TLS and SASL listeners. `start(server.properties)` returns its process and start time."""

    def __init__(self, folder: Path, start: "Callable[[Path], tuple[subprocess.Popen[Any], float]]") -> None:
        folder.mkdir(parents=True)
        provide_certificate(str(folder), [cluster.HOST, "localhost"], time.time_ns() // 1_000_000)
        port, tls_port, login_port, controller_port = cluster.free_ports(4)
        properties = folder / "server.properties"
        usual = cluster.node_properties(1, port, controller_port, 1, folder / "data")
        own = {"TLS": tls_port, "LOGIN": login_port}
        listeners = ",".join(f"{name}://{cluster.HOST}:{number}" for name, number in own.items())
        secured = {
            "listeners": f"{usual['listeners']},{listeners}",
            "advertised.listeners": f"{usual['advertised.listeners']},{listeners}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:SSL,LOGIN:SASL_PLAINTEXT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(folder / CERTIFICATE),
            "sasl.enabled.mechanisms": MECHANISM,
            f"listener.name.login.{MECHANISM.lower()}.sasl.jaas.config": f"{JAAS};",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found": "true",
        }
        cluster.write_properties(properties, {**usual, **SETTINGS, **secured})
        self.process, started = start(properties)
        super().__init__(self.process.pid, f"{cluster.HOST}:{port}", time.monotonic() - started)
        self.tls = TlsAddress(cluster.HOST, tls_port, ssl.create_default_context(cafile=str(folder / AUTHORITY)))
        self.login = cluster.HOST, login_port
        self._introduce()

    def _introduce(self) -> None:
        """Creates the SCRAM user, and an ACL so that the authorizer has something to check."""
        admin = AdminClient({"bootstrap.servers": self.bootstrap})
        credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
        user = UserScramCredentialUpsertion(USER, credential, PASSWORD.encode())
        admin.alter_user_scram_credentials([user])[USER].result(PROCESS_TIMEOUT)
        resource = ResourceType.TOPIC, "bench-", ResourcePatternType.PREFIXED
        right = AclBinding(*resource, "User:ANONYMOUS", "*", AclOperation.ALL, AclPermissionType.ALLOW)
        admin.create_acls([right])[right].result(PROCESS_TIMEOUT)

    def stop(self) -> None:
        end(self.process)


def _start_ours(properties: Path) -> "tuple[subprocess.Popen[Any], float]":
    command = [sys.executable, "-m", "pykbroker", "serve", "--config", str(properties), "--log-level", "warning"]
    started = time.monotonic()
    process = launch(command)
    assert process.stdout is not None
    if "ready: " not in (line := process.stdout.readline()):
        raise RuntimeError(f"pykbroker did not start: {line!r}")
    return process, started


def _start_kafka(properties: Path) -> "tuple[subprocess.Popen[Any], float]":
    cluster.format_storage(properties)
    port = cluster.first_port(cluster.read_properties(properties))
    node = cluster.Node(properties, port, properties.parent)
    node.await_port(PROCESS_TIMEOUT)
    return node.process, node.started


BROKERS: Final = {"pykbroker": _start_ours, "kafka": _start_kafka}


def round_of(broker: SecuredBroker) -> dict[str, float]:
    topic = loads.new_topic(broker.tls, loads.CONNECTIONS)
    figures = {}
    for name, load in (("produce", loads.raw_produce), ("fetch", loads.raw_fetch)):
        cpu = broker.cpu_seconds()
        load(broker.tls, topic, MEGABYTES)
        figures[f"security: {name} over TLS, CPU s/GB"] = (broker.cpu_seconds() - cpu) / MEGABYTES * 1000
    for name, come_in in (("TLS handshakes", _shake_hands), ("SCRAM logins", _log_in)):
        cpu = broker.cpu_seconds()
        for _ in range(LOGINS):
            come_in(broker)
        figures[f"security: {name} per CPU s"] = LOGINS / (broker.cpu_seconds() - cpu)
    frames = [produce_frame(topic, partition, batch_of(1, 10)) for partition in range(loads.CONNECTIONS)]
    _change_quota(broker, OpData(key="producer_byte_rate", value=QUOTA))
    cpu = broker.cpu_seconds()
    answered, _ = loads.tiny_requests(broker.tls, frames, CONNECTIONS, SECONDS)
    figures["security: tiny Produce over TLS, CPU us"] = (broker.cpu_seconds() - cpu) / answered * 1e6
    _change_quota(broker, OpData(key="producer_byte_rate", remove=True))
    return figures


def _change_quota(broker: SecuredBroker, change: OpData) -> None:
    """Sets or removes the default user quota."""
    everybody = EntryData(entity=[EntityData(entity_type="user", entity_name=None)], ops=[change])
    with Wire(broker.address) as wire:
        answer = wire.ask(frame(ApiKey.ALTER_CLIENT_QUOTAS, 1, AlterClientQuotasRequest(entries=[everybody])))
    response, _ = AlterClientQuotasResponse.decode(answer, 1, FLEXIBLE_BODY)
    if response.entries[0].error_code:
        raise RuntimeError(f"cannot change the quota: {response.entries[0].error_message}")


def _shake_hands(broker: SecuredBroker) -> None:
    with Wire(broker.tls) as wire:
        wire.ask(_ASK)


def _log_in(broker: SecuredBroker) -> None:
    (module,) = parse_jaas(f'{JAAS} username="{USER}" password="{PASSWORD}";')
    steps = log_in(MECHANISM, module)
    with Wire(broker.login) as wire:
        wire.ask(frame(ApiKey.SASL_HANDSHAKE, 1, SaslHandshakeRequest(mechanism=MECHANISM)))
        token = next(steps)
        while True:
            answer = wire.ask(frame(ApiKey.SASL_AUTHENTICATE, 2, SaslAuthenticateRequest(auth_bytes=token)))
            response, _ = SaslAuthenticateResponse.decode(answer, 2, FLEXIBLE_BODY)
            if response.error_code:
                raise RuntimeError(f"{USER} failed to authenticate: {response.error_message}")
            try:
                token = steps.send(response.auth_bytes)
            except StopIteration:
                return
