"""The SASL client, with which a node authenticates to another node. Kafka: SaslClientAuthenticator, ScramSaslClient."""

import base64
import hashlib
import hmac
import re
from collections.abc import Generator, Mapping
from typing import TYPE_CHECKING, Final, TypeAlias

from pykbroker.broker.security.scram import MECHANISMS as SCRAM_MECHANISMS
from pykbroker.broker.security.scram import Mechanism, random_salt
from pykbroker.clock import SystemClock
from pykbroker.errors import AuthenticationFailed

if TYPE_CHECKING:
    from pykbroker.broker.security.sasl.jaas import LoginModule

# A generator that yields each SASL message to send, and receives the server's response.
Steps: TypeAlias = "Generator[bytes, bytes]"
_MAX_ITERATIONS: Final = 1_000_000  # limits the CPU time that a server's SCRAM iteration count can cost


def log_in(mechanism: str, module: LoginModule) -> Steps:
    """Returns the client's SASL exchange, with the credentials in the JAAS `module`. Raises AuthenticationFailed."""
    if mechanism == "OAUTHBEARER":
        return _oauthbearer(module)
    user, password = module.options.get("username"), module.options.get("password")
    if not user or not password:
        raise AuthenticationFailed(f"the JAAS setting of {mechanism} has no username and password to log in with")
    if mechanism in SCRAM_MECHANISMS:
        return _scram(SCRAM_MECHANISMS[mechanism], user, password)
    return _plain(user, password)


def _plain(user: str, password: str) -> Steps:
    yield f"\0{user}\0{password}".encode()


def _oauthbearer(module: LoginModule) -> Steps:
    from pykbroker.broker.security.sasl.oauthbearer import unsecured_token

    try:
        token = unsecured_token(module.options, SystemClock().wall_ms() // 1000)
    except ValueError as error:
        raise AuthenticationFailed(
            f"the JAAS setting of OAUTHBEARER does not describe a valid token: {error}"
        ) from None
    yield from present_token(token, {})


def present_token(token: str, extensions: Mapping[str, str]) -> Steps:
    """Returns the client's OAUTHBEARER exchange (RFC 7628). Raises AuthenticationFailed."""
    fields = "".join(f"{name}={text}\x01" for name, text in {"auth": f"Bearer {token}", **extensions}.items())
    rejection = yield f"n,,\x01{fields}\x01".encode()
    if rejection:
        yield b"\x01"  # the server reports the failure after this acknowledgement
        raise AuthenticationFailed("the server rejected the token")


def _scram(mechanism: Mechanism, user: str, password: str) -> Steps:
    bare = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={random_salt().decode()}"
    server_first = (yield f"n,,{bare}".encode()).decode("utf-8", "replace")
    match = re.fullmatch(r"r=([^,]+),s=([^,]+),i=(\d{1,9})(?:,.*)?", server_first)
    if match is None or not match[1].startswith(bare.partition(",r=")[2]) or int(match[3]) > _MAX_ITERATIONS:
        raise AuthenticationFailed("the other node sent an invalid SCRAM response")
    salted = mechanism.salted_password(password, base64.b64decode(match[2]), int(match[3]))
    final = f"c=biws,r={match[1]}"
    signed = f"{bare},{server_first},{final}".encode()
    key = hmac.digest(salted, b"Client Key", mechanism.hash_name)
    signature = hmac.digest(hashlib.new(mechanism.hash_name, key).digest(), signed, mechanism.hash_name)
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    verdict = yield f"{final},p={base64.b64encode(proof).decode()}".encode()
    expected = b"v=" + base64.b64encode(hmac.digest(mechanism.server_key(salted), signed, mechanism.hash_name))
    if not hmac.compare_digest(verdict, expected):
        raise AuthenticationFailed("the other node sent an invalid SCRAM server signature")
