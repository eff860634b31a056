"""The TLS context and the SASL credentials that all connections of a client share."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from pykbroker.workbench.client.security_settings import choice as choice
from pykbroker.workbench.client.security_settings import login as login
from pykbroker.workbench.client.security_settings import tls_context as tls_context

if TYPE_CHECKING:
    from pykbroker.broker.security.sasl.client import Steps
    from pykbroker.workbench.client.oauth import OAuth

_PROTOCOLS = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
_PLACEHOLDER_ADVICE = (
    ". One of them may be a placeholder that was not replaced. Write the value itself, or for ${env:NAME} set that "
    "variable, config.providers=env and "
    "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
)


class Security:
    """The security of all connections of a client. `tls`, `mechanism` or `oauth` is None if it is not used."""

    def __init__(self, settings: Mapping[str, str]) -> None:
        """Raises InvalidSettings."""
        self.protocol = choice(settings, "security.protocol", _PROTOCOLS)
        self.mechanism = choice(settings, "sasl.mechanism", _MECHANISMS) if "SASL" in self.protocol else None
        self.oauth: OAuth | None = None
        self.user = self._password = ""
        if self.mechanism == "OAUTHBEARER":
            from pykbroker.workbench.client.oauth import for_broker

            self.oauth = for_broker(settings)
            self.user = self.oauth.tokens.subject
        elif self.mechanism:
            self.user, self._password = login(settings)
        self.tls = tls_context(settings) if "SSL" in self.protocol else None

    def steps(self) -> Steps:
        """Starts the SASL exchange for one connection. Raises LoginFailed if there is no OAuth token."""
        from pykbroker.broker.security.sasl.client import log_in, present_token
        from pykbroker.broker.security.sasl.jaas import LoginModule

        assert self.mechanism is not None
        if self.oauth:
            return present_token(self.oauth.tokens.current(), self.oauth.extensions)
        return log_in(self.mechanism, LoginModule("", {"username": self.user, "password": self._password}))

    def explain_rejection(self, message: str | None) -> str:
        """Returns the advice for credentials that a broker has rejected with `message`."""
        if self.oauth is None:
            has_placeholder = "${" in self.user or "${" in self._password
            return f"check name and password ({message})" + _PLACEHOLDER_ADVICE * has_placeholder
        reason = self.oauth.tokens.redact(message or "no reason given")
        return f"it rejects the token ({reason}): check the token's audience, issuer and scope, and the SASL extensions"
