"""Successful and failed authentication with PLAIN and SCRAM."""

import base64
import hashlib
import hmac

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.metadata.image import DelegationTokenImage, MetadataImage, ScramCredential
from pykbroker.broker.security.sasl.conversation import Identity, Refused, RepeatedNonce
from pykbroker.broker.security.sasl.listener import SaslSettings
from pykbroker.broker.security.sasl.plain import PlainServer
from pykbroker.broker.security.sasl.scram import Account, ScramServer
from pykbroker.broker.security.scram import MECHANISMS, random_salt
from pykbroker.ids import TokenPrincipal


def test_plain_accepts_the_right_password():
    server = PlainServer({"alice": "secret"})
    assert server.respond(b"\0alice\0secret") == b""
    assert server.identity == Identity("User:alice")


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        (b"alice\0secret", "Invalid SASL/PLAIN response: expected 3 tokens, got 2"),
        (b"a\0b\0c\0d\0e", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
        (b"\0\0secret", "Authentication failed: username not specified"),
        (b"\0alice\0", "Authentication failed: password not specified"),
        (
            b"bob\0alice\0secret",
            "Authentication failed: Client requested an authorization id that is different from username",
        ),
    ],
)
def test_plain_rejects_malformed_messages_with_kafkas_errors(message, expected):
    with pytest.raises(Refused) as refused:
        PlainServer({"alice": "secret"}).respond(message)
    assert refused.value.client_message == expected


@pytest.mark.parametrize(
    ("message", "logged"),
    [(b"\0alice\0wrong", "the password of alice is wrong"), (b"\0bob\0secret", "there is no user bob for PLAIN")],
)
def test_only_the_log_reveals_whether_a_user_exists(message, logged):
    with pytest.raises(Refused) as refused:
        PlainServer({"alice": "secret"}).respond(message)
    assert str(refused.value) == logged
    assert refused.value.client_message == "Authentication failed: Invalid username or password"


def credential(mechanism, password):
    salted = mechanism.salted_password(password, b"salt", 4096)
    return ScramCredential(b"salt", mechanism.stored_key(salted), mechanism.server_key(salted), 4096)


def log_in(mechanism, password, server, first="n,,n=alice,r=abc", final_nonce="{}"):
    """Authenticates as an RFC 5802 client, and verifies the server's signature."""
    answer = server.respond(first.encode()).decode()
    nonce, salt, iterations = (part[2:] for part in answer.split(","))
    assert nonce.startswith("abc")
    assert len(nonce) > 20
    salted = mechanism.salted_password(password, base64.b64decode(salt), int(iterations))
    final = f"c=biws,r={final_nonce.format(nonce)}"
    signed = f"{first.split(',', 2)[2]},{answer},{final}".encode()
    name = mechanism.hash_name
    key = hmac.digest(salted, b"Client Key", name)
    signature = hmac.digest(hashlib.new(name, key).digest(), signed, name)
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
    verdict = server.respond(f"{final},p={proof}".encode())
    assert verdict == b"v=" + base64.b64encode(hmac.digest(mechanism.server_key(salted), signed, name))


@pytest.mark.parametrize("mechanism", MECHANISMS.values(), ids=MECHANISMS)
def test_scram_accepts_the_right_password(mechanism):
    account = Account(credential(mechanism, "secret"), Identity("User:alice"))
    server = ScramServer(mechanism, lambda *who: {("alice", False): account}.get(who))
    log_in(mechanism, "secret", server)
    assert server.identity == Identity("User:alice")


def test_scram_accepts_a_delegation_token():
    mechanism = MECHANISMS["SCRAM-SHA-512"]
    token = DelegationTokenImage("t", "User:alice", "User:admin", (), 0, 9000, 5000)
    image = MetadataImage.empty()._replace(delegation_tokens={"t": token})
    config = BrokerConfig({"sasl.enabled.mechanisms": mechanism.name, "delegation.token.secret.key": "hush"})
    server = SaslSettings(ListenerConfig(config, "SASL"), lambda: image).start_conversation(mechanism.name)
    password = base64.b64encode(hmac.digest(b"hush", b"t", "sha512")).decode()
    log_in(mechanism, password, server, "n,,n=t,r=abc,tokenauth=true")
    assert server.identity == Identity("User:alice", 5000)
    assert isinstance(server.identity.principal, TokenPrincipal)


def scram(**accounts):
    mechanism = MECHANISMS["SCRAM-SHA-256"]
    known = {
        name: Account(credential(mechanism, password), Identity(f"User:{name}")) for name, password in accounts.items()
    }
    return mechanism, ScramServer(mechanism, lambda name, is_token: None if is_token else known.get(name))


def test_scram_rejects_a_wrong_password():
    mechanism, server = scram(alice="secret")
    with pytest.raises(Refused, match="the password of alice is wrong") as refused:
        log_in(mechanism, "guessed", server)
    assert refused.value.client_message is None
    assert server.identity is None


@pytest.mark.parametrize(
    ("first", "reason"),
    [
        ("n,,n=bob,r=abc", "there is no user bob for SCRAM-SHA-256"),
        ("n,,n=bob,r=abc,tokenauth=true", "there is no delegation token bob"),
    ],
)
@pytest.mark.parametrize("password", ["", "secret"])
def test_scram_treats_unknown_users_like_known_ones(first, reason, password):
    """Neither an error nor a changing salt reveals whether a user exists."""
    salts = set()
    for _ in range(2):
        mechanism, server = scram(alice="secret")
        salts.add(server.respond(first.encode()).split(b",")[1])
        mechanism, server = scram(alice="secret")
        with pytest.raises(Refused, match=reason) as refused:
            log_in(mechanism, password, server, first)
        assert refused.value.client_message is None
        assert server.identity is None
    (salt,) = salts
    assert len(base64.b64decode(salt[2:])) == len(random_salt())


@pytest.mark.parametrize(
    ("first", "reason"),
    [
        ("p=tls-unique,,n=alice,r=abc", "Invalid SCRAM client first message"),
        ("n,,n=a=b,r=abc", "Invalid SCRAM client first message"),
        ("n,a=bob,n=alice,r=abc", "different from username"),
        ("", "Invalid SCRAM client first message"),
    ],
)
def test_scram_rejects_an_invalid_first_message(first, reason):
    with pytest.raises(Refused, match=reason):
        scram(alice="secret")[1].respond(first.encode())


@pytest.mark.parametrize("final", ["c=biws,r=other,p=AAAA", "c=biws,r={},p=AAAA", "c=biws,r={},p=!", "nothing"])
def test_scram_rejects_an_invalid_final_message(final):
    _, server = scram(alice="secret")
    nonce = server.respond(b"n,,n=alice,r=abc").decode().split(",")[0][2:]
    with pytest.raises(Refused, match="Invalid SCRAM client final message"):
        server.respond(final.format(nonce).encode())


def scram_of(version):
    mechanism = MECHANISMS["SCRAM-SHA-256"]
    image = MetadataImage.empty()._replace(scram={(mechanism.type, "alice"): credential(mechanism, "secret")})
    config = BrokerConfig({"sasl.enabled.mechanisms": mechanism.name, "pykbroker.kafka.version": version})
    return mechanism, SaslSettings(ListenerConfig(config, "SASL"), lambda: image).start_conversation(mechanism.name)


@pytest.mark.parametrize("version", ["2.8", "3.9", "4.4-zookeeper"])
def test_scram_accepts_a_repeated_nonce_before_kafka_4(version):
    mechanism, server = scram_of(version)
    log_in(mechanism, "secret", server, final_nonce="abc{}")
    assert server.identity == Identity("User:alice")


@pytest.mark.parametrize(
    ("version", "password", "nonce", "error"),
    [
        ("", "secret", "abc{}", RepeatedNonce),
        ("4.0", "secret", "abc{}", RepeatedNonce),
        ("4.0", "secret", "xyz{}", Refused),
        ("3.9", "guessed", "abc{}", Refused),
        ("2.8", "secret", "abc", Refused),
    ],
)
def test_scram_distinguishes_a_repeated_nonce_from_other_failures(version, password, nonce, error):
    mechanism, server = scram_of(version)
    with pytest.raises(Refused) as refused:
        log_in(mechanism, password, server, final_nonce=nonce)
    assert (refused.type, refused.value.client_message, server.identity) == (error, None, None)


def test_scram_rejects_oversized_messages():
    """Otherwise an unauthenticated client could block the broker for half a second with half a megabyte."""
    _, server = scram(alice="secret")
    with pytest.raises(Refused, match="Invalid SCRAM client first message"):
        server.respond(b"n,,n=alice,r=" + b"a" * 8192)
    nonce = server.respond(b"n,,n=alice,r=" + b"a" * 8000).split(b",")[0][2:]
    with pytest.raises(Refused, match="Invalid SCRAM client final message"):
        server.respond(b"c=biws,r=" + nonce + b",p=" + b"A" * 8192)


def test_scram_rejects_a_proof_for_another_servers_nonce():
    """CVE-2024-56128: Kafka did not check the server's part of the nonce."""
    mechanism, server = scram(alice="secret")
    _, other = scram(alice="secret")

    class Swapped:
        """Returns the challenge of `other`, but sends the final message to `server`."""

        calls = 0

        def respond(self, message):
            self.calls += 1
            if self.calls == 1:
                server.respond(message)
                return other.respond(message)
            return server.respond(message)

    with pytest.raises(Refused, match="Invalid SCRAM client final message"):
        log_in(mechanism, "secret", Swapped())
    assert server.identity is None
