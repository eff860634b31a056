"""Implements `serve --tls` and `--user`: a listener with a generated certificate and the given users."""

import os
import socket
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Final

from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.log.directory.log_dir import LogDirError, prepare
from pykbroker.broker.security.sasl.jaas import CLASSES, as_jaas
from pykbroker.clock import SystemClock

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

_WILDCARDS: Final = ("", "0.0.0.0", "::")
# Clears the store settings of a config file, which must not apply to the generated certificate.
_NO_OTHER_STORES: Final = {"ssl.key.password": "", "ssl.keystore.location": "", "ssl.truststore.location": ""}
_STORES: Final = ("ssl.keystore.", "ssl.truststore.", "ssl.key.")
_LISTENERS: Final = ("listeners", "listener.security.protocol.map")


class Secured:
    """The --tls and --user options. `users` maps names to passwords, in command line order.

    The first user is used between brokers, and is a super user if there is an authorizer.
    """

    def __init__(self, *, has_tls: bool, users: Mapping[str, str], mechanisms: Collection[str] = CLASSES) -> None:
        self._mechanisms = mechanisms
        self.has_tls = has_tls
        self.users = users
        self.directory = ""  # the directory of the generated files, set by provide()
        self._certificate = self._authority = ""

    @property
    def protocol(self) -> str:
        """The security protocol, which is also the listener's name."""
        return ("SASL_" if self.users else "") + ("SSL" if self.has_tls else "PLAINTEXT")

    def check(self, settings: Iterable[str]) -> None:
        """Raises ConfigError if one of the --set `settings` conflicts with --tls or --user."""
        option = "--tls" if self.has_tls else "--user"
        for setting in settings:
            name = setting.partition("=")[0].strip()
            if name in _LISTENERS or (self.has_tls and name.startswith(_STORES)):
                raise ConfigError(f"--set {name}: {option} already sets this: remove one of them")

    def provide(self, directory: str, hosts: Iterable[str], now_ms: int | None = None) -> None:
        """Creates `directory` and, with TLS, loads or generates a certificate for `hosts`. Raises ConfigError."""
        self.directory = os.path.abspath(directory)
        try:
            prepare(self.directory)
            if self.has_tls:
                from pykbroker.broker.security.tls.own_authority import AUTHORITY, CERTIFICATE, provide_certificate

                provide_certificate(self.directory, _names(hosts), now_ms or SystemClock().wall_ms())
                # Passed as PEM text, because with files the passwords configured for other stores would apply.
                self._certificate, self._authority = map(self._text, (CERTIFICATE, AUTHORITY))
        except LogDirError as error:
            raise ConfigError(str(error)) from None
        except OSError as error:
            raise ConfigError(f"--tls: {error.filename or directory}: {error.strerror}") from None

    def _text(self, name: str) -> str:
        with open(os.path.join(self.directory, name), encoding="ascii") as file:
            return file.read()

    def prepare(self, config: BrokerConfig) -> BrokerConfig:
        """Returns `config` with the TLS and SASL settings of the listener added. Raises ConfigError."""
        self.provide(log_directories(config)[0], hosts_of(config))
        return config.with_overrides(self.settings([self.protocol], config.texts))

    def settings(self, listeners: Iterable[str], chosen: Mapping[str, str]) -> dict[str, str]:
        """Returns the TLS and SASL settings for `listeners`, given the user's `chosen` settings.

        Call provide() first.
        """
        own = {**self._tls(), **self._logins()}
        result = {
            f"listener.name.{name.lower()}.{setting}": text for name in listeners for setting, text in own.items()
        }
        if self.users and chosen.get("authorizer.class.name"):
            first = next(iter(self.users))
            if ";" in first:
                raise ConfigError(
                    f"the first user, {first}, cannot be in super.users, which a semicolon separates: rename the user"
                )
            result["super.users"] = ";".join(filter(None, [chosen.get("super.users"), f"User:{first}"]))
        return result

    def _tls(self) -> dict[str, str]:
        if not self.has_tls:
            return {}
        return {
            **_NO_OTHER_STORES,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.key": self._certificate,
            "ssl.keystore.certificate.chain": self._certificate,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.certificates": self._authority,
        }

    def _logins(self) -> dict[str, str]:
        if not self.users:
            return {}
        name, password = next(iter(self.users.items()))
        options = {"username": name, "password": password, **{f"user_{one}": text for one, text in self.users.items()}}
        modules = {f"{one.lower()}.sasl.jaas.config": as_jaas(one, options) for one in self._mechanisms}
        return {
            "sasl.enabled.mechanisms": ",".join(self._mechanisms),
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            **modules,
        }


def for_nodes() -> Secured:
    """Returns a login that only the nodes of one cluster know. It has no SCRAM, whose users all listeners share."""
    from secrets import token_hex

    return Secured(has_tls=False, users={f"node-{token_hex(8)}": token_hex(16)}, mechanisms=["PLAIN"])


def hosts_of(config: BrokerConfig) -> list[str]:
    """Returns the hosts of a broker's listeners and advertised listeners."""
    from pykbroker.broker.config.listeners import advertised_listeners, listeners

    advertised = advertised_listeners(config) or {}
    return [*(endpoint.host for endpoint in listeners(config)), *(host for host, _ in advertised.values())]


def _names(hosts: Iterable[str]) -> Iterator[str]:
    """Yields the names for the certificate: this machine's and `hosts`, with all local addresses for a wildcard."""
    yield from ("localhost", "127.0.0.1", "::1", socket.gethostname())
    for host in hosts:
        if host in _WILDCARDS:
            yield from _own_addresses()
        else:
            yield host


def _own_addresses() -> Iterator[str]:
    """Yields this machine's IP addresses, without the zone of a link-local one. Yields none if a sandbox hides them."""
    import psutil

    with suppress(OSError):
        for each in chain.from_iterable(psutil.net_if_addrs().values()):
            if each.family in (socket.AF_INET, socket.AF_INET6):
                yield each.address.partition("%")[0]
