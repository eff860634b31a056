"""Decides what `users=` and `tls=True` of a KafkaBroker mean for each of its listeners."""

from collections.abc import Mapping
from copy import copy

from pykbroker.broker.config.listeners import SASL_PROTOCOLS, TLS_PROTOCOLS
from pykbroker.broker.node.secured import Secured
from pykbroker.broker.security.sasl.jaas import CLASSES
from pykbroker.ids import Endpoint

_MECHANISMS = "sasl.enabled.mechanisms"
_KEYS = ("ssl.keystore.location", "ssl.keystore.key")
_TRUST = ("ssl.truststore.location", "ssl.truststore.certificates")
_LOGINS = ("sasl.jaas.config", *(f"{mechanism.lower()}.sasl.jaas.config" for mechanism in CLASSES))


class ListenerSecurity:
    """The security settings of one listener.

    A listener gets the kit's certificate and users if its protocol needs them and the test has configured no others.
    The listener that is named after the kit's protocol always gets them. `secured` has only the certificate and the
    users that this listener gets.
    """

    def __init__(self, endpoint: Endpoint, secured: Secured, chosen: Mapping[str, str]) -> None:
        """Decides which certificate and users the listener gets. `chosen` has the settings that the test has given."""
        self.name, self.protocol = endpoint.listener, endpoint.security_protocol
        self._prefix = f"listener.name.{self.name.lower()}."
        self._chosen = chosen
        self._is_main = self.name == secured.protocol
        enabled = chosen.get(self._prefix + _MECHANISMS) if self._is_main else self.text(_MECHANISMS)
        names = [name.strip().upper() for name in enabled.split(",")] if enabled else CLASSES
        # These are the enabled SASL mechanisms with which the kit's users can authenticate.
        self.mechanisms = [name for name in names if name in CLASSES]
        self._enabled = enabled
        needs_users = self.protocol in SASL_PROTOCOLS and self.mechanisms and not self._has_own(_LOGINS)
        self.secured = copy(secured)
        self.secured.users = secured.users if needs_users else {}
        self.secured.has_tls = secured.has_tls and self.protocol in TLS_PROTOCOLS and not self._has_own(_KEYS)

    def text(self, setting: str) -> str | None:
        """Returns the test's value of a setting for this listener."""
        return self._chosen.get(self._prefix + setting, self._chosen.get(setting))

    def _has_own(self, settings: tuple[str, ...]) -> bool:
        return not self._is_main and any(map(self.text, settings))

    @property
    def takes_kit_certificates(self) -> bool:
        """Whether ssl.client.auth is on, and the listener trusts the kit's CA."""
        is_asked = (self.text("ssl.client.auth") or "none").strip().lower() != "none"
        return is_asked and self.secured.has_tls and not self._has_own(_TRUST)

    @property
    def identifies_by_certificate(self) -> bool:
        """Whether the principal comes from a client certificate of the kit's CA. With SASL it is the user name."""
        return self.takes_kit_certificates and self.protocol not in SASL_PROTOCOLS

    def settings(self) -> dict[str, str]:
        """Returns the broker's settings for this listener."""
        settings = self.secured.settings([self.name], {})
        if self._has_own(_TRUST):
            settings = {name: text for name, text in settings.items() if ".ssl.truststore." not in name}
        if self.secured.users and self._enabled:
            settings[self._prefix + _MECHANISMS] = self._enabled
            settings[self._prefix + "sasl.mechanism.inter.broker.protocol"] = self.mechanisms[0]
        return settings


def default_certificate_name(secured: Secured) -> str:
    """Returns the common name in the certificate of a client that names no user."""
    return next(iter(secured.users), "client")
