"""Validates JWTs that an identity provider has signed (KIP-768). Kafka: BrokerJwtValidator."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import jwt

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.security.sasl.conversation import Identity
from pykbroker.broker.security.sasl.key_set import URL, FileKeySet, HttpKeySet, KeySet
from pykbroker.broker.security.sasl.oauthbearer import BadToken
from pykbroker.broker.security.sasl.web_keys import for_pyjwt
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.listener_config import ListenerConfig

LOG = get_logger(__name__)
# PyJWT options. PyJWT does not verify the times or the issuer: check() does. The times must be compared with the
# broker's clock, and PyJWT 2.10.0 wrongly accepts a substring of the issuer.
_CHECKS: Final[Any] = {
    "require": ["exp", "iat"],
    "verify_exp": False,
    "verify_iat": False,
    "verify_iss": False,
    "verify_nbf": False,
}


class SignedTokens:
    """Validates signed tokens according to a listener's sasl.oauthbearer.* settings."""

    def __init__(self, config: ListenerConfig, jaas_options: Mapping[str, str], wall_ms: Callable[[], int]) -> None:
        """Loads the keys. Raises ConfigError."""

        def get(name: str) -> Any:
            return config.get_for("oauthbearer", name)

        self._wall_ms = wall_ms
        self._audience: list[str] = get("sasl.oauthbearer.expected.audience")
        self._issuer: str | None = get("sasl.oauthbearer.expected.issuer")
        self._skew = int(get("sasl.oauthbearer.clock.skew.seconds")) * 1000
        self._scope_claim: str = get("sasl.oauthbearer.scope.claim.name").strip()
        self._subject_claim: str = get("sasl.oauthbearer.sub.claim.name").strip()
        takes_any = {
            "audience": not self._audience and get("sasl.oauthbearer.allow.unverified.audience"),
            "issuer": not self._issuer and get("sasl.oauthbearer.allow.unverified.issuer"),
        }
        for label, expected in (("audience", self._audience), ("issuer", self._issuer)):
            if takes_any[label]:
                LOG.warning(
                    "Listener %s accepts tokens of any %s, because that claim is not verified", config.listener, label
                )
            elif not expected:
                raise ConfigError(
                    f"sasl.oauthbearer.expected.{label} is missing for listener {config.listener}: set it to the "
                    f"{label} that tokens must name, or sasl.oauthbearer.allow.unverified.{label}=true to accept any"
                )
        self._keys = self._key_set(config, jaas_options, get)

    def _key_set(self, config: ListenerConfig, jaas_options: Mapping[str, str], get: Callable[[str], Any]) -> KeySet:
        url = get(URL)
        if not url:
            raise ConfigError(
                f"{URL} is missing for listener {config.listener}: set it to the URL of the token signing keys"
            )
        if url.lower().startswith("file:"):
            return FileKeySet(url)
        return HttpKeySet(
            url,
            get("sasl.oauthbearer.jwks.endpoint.refresh.ms") / 1000,
            get("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms") / 1000,
            get("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms") / 1000,
            jaas_options,
        )

    def check(self, token: str) -> Identity:
        """Raises BadToken."""
        claims = self._verified(token)
        if self._issuer and claims.get("iss") != self._issuer:
            raise BadToken(f"the issuer of the token is not {self._issuer}")
        now = self._wall_ms()
        expires, begins, issued = (_time(claims, name) for name in ("exp", "nbf", "iat"))
        if now - self._skew >= expires:
            raise BadToken("the token has expired")
        if now + self._skew < begins:
            raise BadToken("the token is not valid yet")
        if expires < max(begins, issued):
            raise BadToken("the token was issued after its expiry")
        subject = claims.get(self._subject_claim)
        if not isinstance(subject, str) or not subject.strip():
            raise BadToken(f"the token lacks the principal claim {self._subject_claim}")
        self._check_scopes(claims.get(self._scope_claim, []))
        return Identity(f"User:{subject.strip()}", int(expires))

    def _verified(self, token: str) -> dict[str, Any]:
        try:
            header = jwt.get_unverified_header(token)
            algorithm = header.get("alg")
            if algorithm == "none":
                raise BadToken("the token is not signed")
            # Early versions of PyJWT ignore `crit`. Like Kafka's library, later ones know only b64 (RFC 7797).
            if "crit" in header and (header["crit"] != ["b64"] or "b64" not in header):
                raise BadToken("the token has an unsupported `crit` header")
            options: Any = {**_CHECKS, "verify_aud": bool(self._audience)}
            for key in self._keys.find(header.get("kid")):
                if algorithm not in key.algorithms:
                    continue
                try:
                    return jwt.decode(
                        token,
                        for_pyjwt(key.key, algorithm),
                        algorithms=[algorithm],
                        audience=self._audience or None,
                        options=options,
                    )
                except (jwt.InvalidSignatureError, jwt.InvalidKeyError):
                    continue  # another key may have signed it
        except (jwt.PyJWTError, RecursionError) as error:
            raise BadToken(f"the token is rejected: {error}") from None
        raise BadToken(f"the token is signed by none of the keys of {self._keys.url}")

    def _check_scopes(self, claim: object) -> None:
        """Raises BadToken for an empty or duplicate scope. Kafka checks this too, but does not otherwise use scopes."""
        scopes = [str(each).strip() for each in (claim if isinstance(claim, list) else [claim])]
        if "" in scopes or len(set(scopes)) < len(scopes):
            raise BadToken(f"the claim {self._scope_claim} of the token has an empty or duplicate scope")


def _time(claims: Mapping[str, Any], name: str) -> int:
    """Returns a time claim in whole epoch milliseconds, like the clock, or 0 if it is missing. Raises BadToken."""
    value = claims.get(name, 0)
    if type(value) not in (int, float) or not 0 <= value < 1e15:
        raise BadToken(f"the claim {name} of the token is not a valid time")
    return int(value * 1000)
