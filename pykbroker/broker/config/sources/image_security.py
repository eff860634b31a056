"""Turns the security variables of Kafka's container images into settings.

In Apache's and Confluent's images, the variables name files in a folder of secrets. Bitnami's image has variables for
users, and a folder of certificates. pykbroker never uses Bitnami's default password, `bitnami`.
"""

import os
import re
from collections.abc import Mapping
from typing import Final, NoReturn

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import SASL_PROTOCOLS, STAND_IN_LISTENER, TLS_PROTOCOLS
from pykbroker.broker.config.sources.environment import BITNAMI_PREFIX, is_image_security
from pykbroker.broker.config.sources.jaas_text import CLASSES, as_jaas
from pykbroker.broker.config.sources.java_options import JAAS_FILE, system_properties
from pykbroker.broker.config.sources.setting import COMMAND_LINE, Setting, escaped
from pykbroker.text.files import read_text

SECRETS: Final = "/etc/kafka/secrets"
# Bitnami's image copies the files in BITNAMI_MOUNTED over those in BITNAMI_CONFIG.
BITNAMI_MOUNTED: Final = "/bitnami/kafka/config"
BITNAMI_CONFIG: Final = "/opt/bitnami/kafka/config"
_SECRET_FILE: Final = r"KAFKA_SSL_(?:(KEYSTORE|TRUSTSTORE)_FILENAME|(KEY|KEYSTORE|TRUSTSTORE)_CREDENTIALS)"
_BITNAMI_TLS: Final = ("KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_")
_USERS: Final = "KAFKA_CLIENT_USERS"
_PASSWORDS: Final = "KAFKA_CLIENT_PASSWORDS"
_OLD_NAMES: Final = {_USERS: "KAFKA_BROKER_USER", _PASSWORDS: "KAFKA_BROKER_PASSWORD"}
_BITNAMI_SASL: Final = (_USERS, _PASSWORDS, *_OLD_NAMES.values(), "KAFKA_INTER_BROKER_", "KAFKA_CONTROLLER_")
_NO_DEFAULT: Final = "Bitnami's default password is not used here"


def add_security(settings: dict[str, Setting], environ: Mapping[str, str]) -> list[str]:
    """Adds the settings that the images derive from `environ`. Returns warnings. Raises ConfigError."""
    image = _Image(settings, environ)
    listeners = settings.get("listeners")
    for add in (image.add_secret_files, image.add_bitnami_tls, image.add_bitnami_users):
        try:
            add()
        except ConfigError as error:
            # If an option such as --tls or --user has replaced the listeners, the error is only a warning.
            if listeners is None or listeners.source != COMMAND_LINE:
                raise ConfigError(escaped(str(error))) from None
            image.warnings.append(str(error))
    return [escaped(warning) for warning in image.warnings]


class _Image:
    def __init__(self, settings: dict[str, Setting], environ: Mapping[str, str]) -> None:
        self._settings = settings
        self._environ = environ
        self._variables = sorted(name for name, value in environ.items() if value and is_image_security(name))
        self._is_bitnami = any(name.startswith(BITNAMI_PREFIX) for name in environ)
        self.warnings: list[str] = []

    def add_secret_files(self) -> None:
        """Applies KAFKA_SSL_*_FILENAME and KAFKA_SSL_*_CREDENTIALS. As in the images, they override the settings."""
        files = [match for name in self._variables if (match := re.fullmatch(_SECRET_FILE, name))]
        if not self._listeners(TLS_PROTOCOLS):
            self._warn_unused([match[0] for match in files], "no listener uses SSL or SASL_SSL")
            return
        for match in files:
            variable, store, owner = match[0], match[1], match[2]
            name = f"ssl.{store.lower()}.location" if store else f"ssl.{owner.lower()}.password"
            file = self._environ[variable].strip()
            if not file or (name in self._settings and self._settings[name].source == COMMAND_LINE):
                continue
            path = f"{SECRETS}/{file}"
            if not os.path.exists(path) and os.path.isabs(file):
                path = file
            if not os.path.exists(path) and name in self._settings:
                self._warn_unused([variable], f"{SECRETS} has no such file, so {self._settings[name].source} applies")
            elif store:
                self._settings[name] = Setting(name, path, variable)
            else:
                need = f"{variable} must name a file in {SECRETS} that holds the password"
                self._settings[name] = Setting(name, _read(path, need), variable)

    def add_bitnami_tls(self) -> None:
        """Applies the folder of certificates, KAFKA_CERTIFICATE_PASSWORD and KAFKA_TLS_*."""
        variables = [name for name in self._variables if name.startswith(_BITNAMI_TLS)]
        listeners = self._listeners(TLS_PROTOCOLS)
        if not listeners:
            self._warn_unused(variables, "no listener uses SSL or SASL_SSL")
            return
        kind = self._get("KAFKA_TLS_TYPE").strip().upper() or "JKS"
        if kind not in ("JKS", "PEM"):
            raise ConfigError(f"KAFKA_TLS_TYPE={kind}: must be JKS or PEM. JKS also reads PKCS12 files")
        key_file = "kafka.keystore.pem" if kind == "PEM" else "kafka.keystore.jks"
        key_path = self._bitnami_file(f"certs/{key_file}")
        if not variables and not (self._is_bitnami and key_path):
            return
        if not all(self._has(listener, "ssl.keystore.location", "ssl.keystore.key") for listener in listeners):
            self._add_bitnami_key(kind, key_path or self._missing(key_file))
        if not all(self._has_trust_store(listener) for listener in listeners):
            file = f"certs/kafka.truststore.{kind.lower()}"
            if path := self._get("KAFKA_TLS_TRUSTSTORE_FILE") or self._bitnami_file(file):
                self._default("ssl.truststore.location", path, "KAFKA_TLS_TRUSTSTORE_FILE")
                self._default("ssl.truststore.type", kind, "KAFKA_TLS_TYPE")
        if password := self._get("KAFKA_CERTIFICATE_PASSWORD"):
            self._default("ssl.key.password", password, "KAFKA_CERTIFICATE_PASSWORD")
            for store in ("ssl.keystore", "ssl.truststore"):
                if self._value(f"{store}.location") and self._value(f"{store}.type").upper() != "PEM":
                    self._default(f"{store}.password", password, "KAFKA_CERTIFICATE_PASSWORD")
        self._add_client_auth(listeners, kind, is_mounted=key_path is not None)

    def _add_bitnami_key(self, kind: str, path: str) -> None:
        self._default("ssl.keystore.type", kind, "KAFKA_TLS_TYPE")
        if kind == "JKS":
            self._default("ssl.keystore.location", path, "KAFKA_TLS_TYPE")
            return
        key = self._bitnami_file("certs/kafka.keystore.key") or self._missing("kafka.keystore.key")
        for name, file in (("ssl.keystore.certificate.chain", path), ("ssl.keystore.key", key)):
            self._default(name, _read(file, f"{file} cannot be read"), "KAFKA_TLS_TYPE")

    def _add_client_auth(self, listeners: list[str], kind: str, *, is_mounted: bool) -> None:
        """Requires client certificates by default, as Bitnami's image does."""
        if mode := self._get("KAFKA_TLS_CLIENT_AUTH"):
            self._default("ssl.client.auth", mode, "KAFKA_TLS_CLIENT_AUTH")
        elif is_mounted or (self._is_bitnami and any(map(self._has_trust_store, listeners))):
            self._default("ssl.client.auth", "required", "KAFKA_TLS_CLIENT_AUTH")
        for listener in listeners:
            variable = f"KAFKA_TLS_{listener}_CLIENT_AUTH"
            if mode := self._get(variable):
                self._default(f"listener.name.{listener.lower()}.ssl.client.auth", mode, variable)
            if listener in self._listeners(("SSL",)):
                mode = self._of_listener(listener, "ssl.client.auth")
            # Without a trust store, any certificate from a public CA would be accepted.
            if is_mounted and mode.lower() in ("required", "requested") and not self._has_trust_store(listener):
                self._missing(f"kafka.truststore.{kind.lower()}")

    def add_bitnami_users(self) -> None:
        """Writes a JAAS setting for each SASL listener and mechanism that has none."""
        variables = [name for name in self._variables if name.startswith(_BITNAMI_SASL)]
        listeners = self._listeners(SASL_PROTOCOLS)
        if not listeners:
            self._warn_unused(variables, "no listener uses SASL_PLAINTEXT or SASL_SSL")
            return
        if not variables and not self._is_bitnami:
            return
        self._default("sasl.enabled.mechanisms", ",".join(CLASSES), _USERS)
        if JAAS_FILE in system_properties(self._environ):
            self._warn_unused(variables, f"the users come from the file that -D{JAAS_FILE} names")
            return
        if file := self._bitnami_file("kafka_jaas.conf"):
            self._warn_unused([file, *variables], f"add -D{JAAS_FILE}={file} to KAFKA_OPTS")
            return
        if not variables:
            if not any(name.endswith("sasl.jaas.config") for name in self._settings):
                self.warnings.append(f"{_NO_DEFAULT}: set {_USERS} and {_PASSWORDS}")
            return
        clients = self._clients()
        controllers = re.findall(r"[^,\s]+", self._value("controller.listener.names").upper() or "CONTROLLER")
        for listener in listeners:
            if listener in controllers:
                self._add_controller_user(listener)
            else:
                self._add_users(listener, clients)

    def _clients(self) -> dict[str, str]:
        users, passwords = (
            re.findall(r"[^,;\s]+", self._get(_OLD_NAMES[name]) or self._get(name)) for name in (_USERS, _PASSWORDS)
        )
        if users and not passwords:
            raise ConfigError(f"{_USERS} is set, but {_PASSWORDS} is not. {_NO_DEFAULT}")
        users = users or (["user"] if passwords else [])
        if len(users) != len(passwords):
            raise ConfigError(
                f"{_USERS} has {len(users)} entries, but {_PASSWORDS} has {len(passwords)}. "
                "Commas, semicolons and spaces separate the entries, so a password cannot contain them"
            )
        return dict(zip(users, passwords, strict=True))

    def _add_controller_user(self, listener: str) -> None:
        mechanism = self._value("sasl.mechanism.controller.protocol") or "PLAIN"
        if mechanism not in CLASSES or self._has(listener, f"{mechanism.lower()}.sasl.jaas.config"):
            return
        variable = "KAFKA_CONTROLLER_PASSWORD"
        user, password = self._get("KAFKA_CONTROLLER_USER") or "controller_user", self._get(variable)
        if not password:
            raise ConfigError(f"listener {listener} uses SASL, but {variable} is not set. {_NO_DEFAULT}")
        self._default("sasl.mechanism.controller.protocol", mechanism, variable)
        self._default(f"listener.name.{listener.lower()}.sasl.enabled.mechanisms", mechanism, variable)
        self._add_jaas(listener, mechanism, {user: password}, (user, password))

    def _add_users(self, listener: str, clients: Mapping[str, str]) -> None:
        enabled = re.findall(r"[^,\s]+", self._of_listener(listener, "sasl.enabled.mechanisms"))
        mechanisms = [
            name for name in enabled if name in CLASSES and not self._has(listener, f"{name.lower()}.sasl.jaas.config")
        ]
        between = self._value("inter.broker.listener.name") or self._value("security.inter.broker.protocol")
        is_between = listener == (between.upper() or "INTERNAL")
        password = self._get("KAFKA_INTER_BROKER_PASSWORD")
        broker = (self._get("KAFKA_INTER_BROKER_USER") or "user", password) if password else None
        if is_between and mechanisms:
            self._default("sasl.mechanism.inter.broker.protocol", mechanisms[0], _USERS)
            if broker is None and (broker := next(iter(clients.items()), None)):
                self.warnings.append(
                    f"KAFKA_INTER_BROKER_PASSWORD is not set, so brokers authenticate to each other as {broker[0]}. "
                    f"{_NO_DEFAULT}"
                )
        for mechanism in mechanisms:
            # SCRAM credentials belong to the cluster, so the inter-broker user can authenticate on every listener.
            is_shared = mechanism != "PLAIN" and mechanism == self._value("sasl.mechanism.inter.broker.protocol")
            users = dict([*clients.items(), *([broker] if broker and (is_between or is_shared) else [])])
            if not users:
                self.warnings.append(f"listener {listener} has no users for {mechanism}: set {_USERS} and {_PASSWORDS}")
            self._add_jaas(listener, mechanism, users, broker if is_between else None)

    def _add_jaas(self, listener: str, mechanism: str, users: Mapping[str, str], own: tuple[str, str] | None) -> None:
        """Sets a listener's JAAS config, unless it is set. `own` holds the credentials that this node logs in with."""
        options = {f"user_{user}": password for user, password in users.items()}
        if own is not None:
            options |= {"username": own[0], "password": own[1]}
        name = f"listener.name.{listener.lower()}.{mechanism.lower()}.sasl.jaas.config"
        self._default(name, as_jaas(mechanism, options), _USERS)

    def _get(self, variable: str) -> str:
        """Returns one of Bitnami's variables, or the content of the file that VARIABLE_FILE names."""
        path = self._environ.get(f"{variable}_FILE")
        return _read(path, f"{variable}_FILE cannot be read") if path else self._environ.get(variable, "")

    def _bitnami_folders(self) -> tuple[str, str]:
        return self._environ.get("KAFKA_MOUNTED_CONF_DIR") or BITNAMI_MOUNTED, BITNAMI_CONFIG

    def _bitnami_file(self, name: str) -> str | None:
        return next(filter(os.path.isfile, (f"{folder}/{name}" for folder in self._bitnami_folders())), None)

    def _missing(self, file: str) -> NoReturn:
        mounted, own = self._bitnami_folders()
        raise ConfigError(
            f"{file} is in neither {mounted}/certs nor {own}/certs: put it there, or set KAFKA_MOUNTED_CONF_DIR to the "
            "folder that contains certs"
        )

    def _listeners(self, protocols: tuple[str, ...]) -> list[str]:
        """Returns the names of the listeners that use one of `protocols`. Malformed settings are reported later."""
        entries = self._value("listener.security.protocol.map").upper().split(",")
        known = {name.strip(): protocol.strip() for name, _, protocol in (entry.partition(":") for entry in entries)}
        listeners = (self._value("listeners") or self._value("advertised.listeners")).upper().split(",")
        names = [listener.partition("://")[0].strip() for listener in listeners]
        # Include the controller listeners: a broker-only node connects to them, but does not list them in `listeners`.
        names += re.findall(r"[^,\s]+", self._value("controller.listener.names").upper())
        known.pop(STAND_IN_LISTENER, None)
        return [name for name in dict.fromkeys(names) if known.get(name, name) in protocols]

    def _value(self, name: str) -> str:
        return self._settings[name].value.strip() if name in self._settings else ""

    def _of_listener(self, listener: str, name: str) -> str:
        return self._value(f"listener.name.{listener.lower()}.{name}") or self._value(name)

    def _has(self, listener: str, *names: str) -> bool:
        return any(self._of_listener(listener, name) for name in names)

    def _has_trust_store(self, listener: str) -> bool:
        return self._has(listener, "ssl.truststore.location", "ssl.truststore.certificates")

    def _default(self, name: str, value: str, variable: str) -> None:
        self._settings.setdefault(name, Setting(name, value, variable))

    def _warn_unused(self, variables: list[str], reason: str) -> None:
        if variables:
            self.warnings.append(f"ignoring {', '.join(variables)}: {reason}")


def _read(path: str, failure: str) -> str:
    """Reads a secret from a file. Raises ConfigError. The message omits `path`, which may be a misplaced password."""
    try:
        return read_text(path).rstrip("\r\n")
    except ValueError as error:
        raise ConfigError(f"{failure}: {error}") from None
