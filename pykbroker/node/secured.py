"""serve --tls and --user: one listener with a certificate of its own and the users that the command line names."""

import ipaddress
import logging
import os
import re
import socket
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from pykbroker.clock import SystemClock
from pykbroker.config.errors import ConfigError
from pykbroker.security.sasl.jaas import CLASSES, as_jaas

if TYPE_CHECKING:
    from pykbroker.config.broker_config import BrokerConfig

LOG = logging.getLogger("pykbroker.broker")
_WILDCARDS: Final = ("", "0.0.0.0", "::")
# What a file may say of other stores, and is not meant for ours.
_NO_OTHER_STORES: Final = {"ssl.key.password": "", "ssl.keystore.location": "", "ssl.truststore.location": ""}
_STORES: Final = ("ssl.keystore.", "ssl.truststore.", "ssl.key.")
_LISTENERS: Final = ("listeners", "listener.security.protocol.map")


class Secured:
    """`users`: passwords by name, in the order of the command line. By the first one brokers know each other, and an
    authorizer lets that one do everything."""

    def __init__(self, *, has_tls: bool, users: Mapping[str, str]) -> None:
        self.has_tls = has_tls
        self.users = users
        self.directory = ""  # where the files lie, known when the data directory is
        self._certificate = self._authority = ""

    @property
    def protocol(self) -> str:
        """Kafka's name of the security protocol, and the listener's."""
        return ("SASL_" if self.users else "") + ("SSL" if self.has_tls else "PLAINTEXT")

    def check(self, settings: Iterable[str]) -> None:
        """`settings`: those of --set. Raises ConfigError for one that these options decide."""
        option = "--tls" if self.has_tls else "--user"
        for setting in settings:
            name = setting.partition("=")[0].strip()
            if name in _LISTENERS or (self.has_tls and name.startswith(_STORES)):
                raise ConfigError(f"--set {name}: {option} already sets this: remove one of them")

    def provide(self, directory: str, hosts: Iterable[str], now_ms: int | None = None) -> None:
        """The certificate for a listener on `hosts`, in a directory that may not exist yet. Raises ConfigError."""
        self.directory = os.path.abspath(directory)
        try:
            os.makedirs(self.directory, exist_ok=True)
            if self.has_tls:
                from pykbroker.security.tls.own_authority import AUTHORITY, CERTIFICATE, provide_certificate

                provide_certificate(self.directory, _names(hosts), now_ms or SystemClock().wall_ms())
                # As texts: beside files the passwords of other stores would count.
                self._certificate, self._authority = map(self._text, (CERTIFICATE, AUTHORITY))
        except OSError as error:
            raise ConfigError(f"--tls: {error.filename or directory}: {error.strerror}") from None

    def _text(self, name: str) -> str:
        with open(os.path.join(self.directory, name), encoding="ascii") as file:
            return file.read()

    def prepare(self, config: "BrokerConfig") -> "BrokerConfig":
        """The settings of one broker with all that its listener needs. Raises ConfigError."""
        self.provide((config.log_dirs or config.log_dir)[0], hosts_of(config))
        return config.with_overrides(self.settings([self.protocol], config.texts))

    def settings(self, listeners: Iterable[str], chosen: Mapping[str, str]) -> dict[str, str]:
        """Kafka's settings of these listeners, once the certificate is provided. `chosen`: what somebody has set."""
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

    def write_client_files(self, addresses: str) -> list[str]:
        """What a person may paste. `addresses`: bootstrap.servers."""
        from pykbroker.node.client_files import limitations, to_paste, write_all

        try:
            changed = write_all(self, addresses)
        except OSError as error:
            LOG.error("%s: cannot write the client configuration files: %s", self.directory, error.strerror)
            return []
        if changed:
            told = "%s: %s: edited by hand, so not overwritten; delete a file to regenerate it"
            LOG.warning(told, self.directory, ", ".join(changed))
        for warning in limitations(self, addresses):
            LOG.warning("%s", warning)
        LOG.info("Wrote the client configuration files to %s", self.directory)
        return to_paste(self, addresses)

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
        modules = {f"{one.lower()}.sasl.jaas.config": as_jaas(one, options) for one in CLASSES}
        return {
            "sasl.enabled.mechanisms": ",".join(CLASSES),
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            **modules,
        }


def hosts_of(config: "BrokerConfig") -> list[str]:
    """By which clients reach a broker."""
    from pykbroker.config.listeners import advertised_listeners, listeners

    advertised = advertised_listeners(config) or {}
    return [*(endpoint.host for endpoint in listeners(config)), *(host for host, _ in advertised.values())]


def _names(hosts: Iterable[str]) -> Iterator[str]:
    """With those that this machine has anyway; of a listener on all addresses all that there are."""
    yield from ("localhost", "127.0.0.1", "::1", socket.gethostname())
    for host in hosts:
        if host in _WILDCARDS:
            yield from _own_addresses()
        else:
            yield host


def _own_addresses() -> Iterator[str]:
    """As the kernel lists them, without asking a name server; elsewhere than on Linux those of the host's name."""
    try:
        with open("/proc/net/fib_trie", encoding="ascii") as file:
            yield from re.findall(r"\|-- (\S+)\n\s+/32 host LOCAL", file.read())
        with open("/proc/net/if_inet6", encoding="ascii") as file:
            yield from (str(ipaddress.IPv6Address(int(line.split()[0], 16))) for line in file)
    except OSError:
        try:
            yield from {str(found[4][0]) for found in socket.getaddrinfo(socket.gethostname(), None)}
        except OSError:
            return  # the name is known to nobody: clients come by another
