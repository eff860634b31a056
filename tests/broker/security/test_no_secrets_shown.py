"""Objects that hold a secret can appear in tracebacks and logs, so their repr must hide it."""

import pytest

from pykbroker.broker.config.sources.setting import Setting
from pykbroker.broker.metadata.image import ScramCredential
from pykbroker.broker.security.sasl.jaas import parse_jaas
from pykbroker.broker.security.sasl.web_keys import Key
from pykbroker.broker.security.tls.jks import JksEntry
from pykbroker.broker.security.tls.stores import KeyStore


@pytest.mark.parametrize(
    "holder",
    [
        Setting("ssl.key.password", "swordfish", "server.properties:3"),
        ScramCredential(b"salt", b"swordfish", b"swordfish", 4096),
        *parse_jaas('org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="swordfish";'),
        Key("1", ("HS256",), b"swordfish"),
        KeyStore(b"swordfish", b"chain"),
        JksEntry(b"swordfish", [b"certificate"]),
    ],
    ids=lambda holder: type(holder).__name__,
)
def test_repr_hides_the_secret(holder):
    assert "swordfish" in str(tuple(holder))  # a plain tuple would show it
    shown = f"{[holder]}"
    assert type(holder).__name__ in shown
    assert "swordfish" not in shown
