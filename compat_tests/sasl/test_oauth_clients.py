"""Clients that bring their own OAuth tokens, signed and unsecured."""

import time
from contextlib import closing
from typing import Any

from confluent_kafka.admin import AdminClient
from kafka.admin import KafkaAdminClient
from kafka.net.sasl.oauth import AbstractTokenProvider

from compat_tests.sasl.conftest import Server
from tests.support.oauth_tokens import signed, unsecured


class Provider(AbstractTokenProvider):
    def __init__(self, token: str) -> None:
        super().__init__()
        self._token = token

    def token(self) -> str:
        return self._token


def brokers_seen_by_confluent(address: str, token: str) -> int:
    def give(_: str) -> tuple[str, float]:
        return token, time.time() + 3600

    settings: dict[str, Any] = {
        "bootstrap.servers": address,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": give,
        "log_level": 0,
    }
    admin = AdminClient(settings)
    admin.poll(0)
    return len(admin.list_topics(timeout=60).brokers)


def brokers_seen_by_kafka_python(address: str, token: str) -> int:
    client = KafkaAdminClient(
        bootstrap_servers=address,
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="OAUTHBEARER",
        sasl_oauth_token_provider=Provider(token),
    )
    with closing(client):
        return len(client.describe_cluster()["brokers"])


def test_clients_authenticate_with_unsecured_and_signed_tokens(server: Server) -> None:
    for seen in (brokers_seen_by_confluent, brokers_seen_by_kafka_python):
        assert seen(server.sasl, unsecured(sub="admin")) == 1
        assert seen(server.signed, signed(sub="admin")) == 1
