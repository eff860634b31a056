"""A listener's SASL settings: its mechanisms, their users, and the session lifetime."""

import re
from collections.abc import Mapping
from functools import partial
from hmac import compare_digest
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.java_options import system_properties
from pykbroker.broker.metadata.image import ScramCredential
from pykbroker.broker.security.sasl.conversation import Identity
from pykbroker.broker.security.sasl.jaas import LoginModule, displayed_class, parse_jaas
from pykbroker.broker.security.sasl.jaas_file import modules_in_file
from pykbroker.broker.security.sasl.plain import PlainServer
from pykbroker.broker.security.sasl.scram import Account, ScramServer, credential_of, is_password
from pykbroker.broker.security.scram import MECHANISMS as SCRAM_MECHANISMS
from pykbroker.clock import Clock, SystemClock
from pykbroker.ids import TokenPrincipal
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from collections.abc import Callable

    from pykbroker.broker.config.listener_config import ListenerConfig
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.security.sasl.conversation import Conversation
    from pykbroker.broker.security.sasl.signed_tokens import SignedTokens

LOG = get_logger(__name__)
PLAIN: Final = "PLAIN"
OAUTHBEARER: Final = "OAUTHBEARER"
MODULES: Final = {
    PLAIN: "PlainLoginModule",
    **dict.fromkeys(SCRAM_MECHANISMS, "ScramLoginModule"),
    OAUTHBEARER: "OAuthBearerLoginModule",
}
_USER: Final = "user_"
# Selects the OAUTHBEARER token validator. Kafka reads this config only with the mechanism prefix.
_HANDLER: Final = "oauthbearer.sasl.server.callback.handler.class"
_SIGNED: Final = "OAuthBearerValidatorCallbackHandler"
_UNSECURED: Final = ("", "OAuthBearerUnsecuredValidatorCallbackHandler")


class _JaasScramUser(NamedTuple):
    """A SCRAM user that is defined in the JAAS config instead of in the metadata log."""

    password: str
    credential: ScramCredential

    def __repr__(self) -> str:
        return f"<_JaasScramUser {self.credential}>"


class SaslSettings:
    """Implements login.SaslListener. `image` returns the latest metadata image, which has the SCRAM credentials."""

    def __init__(
        self, config: ListenerConfig, image: Callable[[], MetadataImage], clock: Clock | None = None
    ) -> None:
        """Reads the settings. May block briefly to fetch the JWKS for signed tokens. Raises ConfigError."""
        self.name = config.listener
        self.mechanisms: dict[str, LoginModule | None] = {}
        self._image = image
        self._release = config.release
        self._written: dict[tuple[str, str], _JaasScramUser] = {}
        self._clock = clock or SystemClock()
        self._check_token: Callable[[str], Identity] | None = None
        self._signed_tokens = self._take_keys(config)
        self._take(config)

    def _take_keys(self, config: ListenerConfig) -> SignedTokens | None:
        if OAUTHBEARER not in config.get("sasl.enabled.mechanisms") or _handler(config) != _SIGNED:
            return None
        from pykbroker.broker.security.sasl.signed_tokens import SignedTokens

        module = login_module(config, OAUTHBEARER)
        return SignedTokens(config, {} if module is None else module.options, self._clock.wall_ms)

    def reconfigure(self, config: ListenerConfig) -> None:
        """Applies `config` to future authentications.

        Raises ConfigError, and keeps the old settings, if it is invalid.
        """
        self._take(config)

    def _take(self, config: ListenerConfig) -> None:
        mechanisms = {name: login_module(config, name) for name in config.get("sasl.enabled.mechanisms")}
        for name in mechanisms:
            _warn_of_placeholders(config, name)
        max_duration = {name: int(config.get_for(name.lower(), "connections.max.reauth.ms")) for name in mechanisms}
        if OAUTHBEARER in mechanisms:
            self._check_token = self._token_check(config, mechanisms[OAUTHBEARER])
        self.mechanisms = mechanisms
        self._max_session_ms = max_duration
        self._written = _jaas_scram_users(mechanisms, self._written)
        self.failure_delay = config.get("connection.failed.authentication.delay.ms") / 1000
        self.max_receive_size = int(config.get("sasl.server.max.receive.size"))
        self._token_secret_key: str | None = config.get("delegation.token.secret.key")

    def _token_check(self, config: ListenerConfig, module: LoginModule | None) -> Callable[[str], Identity]:
        handler = _handler(config)
        if handler == _SIGNED:
            if self._signed_tokens is None:
                raise ConfigError("enabling signed tokens requires a restart of the node")
            return self._signed_tokens.check
        name = f"listener.name.{config.listener.lower()}.{_HANDLER}"
        if handler not in _UNSECURED:
            raise ConfigError(
                f"{name}={handler}: unsupported callback handler, because pykbroker cannot load Java "
                f"classes; use {_SIGNED} for signed tokens"
            )
        if config.get_for("oauthbearer", "sasl.oauthbearer.jwks.endpoint.url"):
            LOG.warning(
                "Listener %s accepts unsecured tokens, as in Kafka; to require signed tokens, set %s=%s",
                config.listener,
                name,
                _SIGNED,
            )
        from pykbroker.broker.security.sasl.oauthbearer import UnsecuredTokens

        try:
            return UnsecuredTokens({} if module is None else module.options, self._clock.wall_ms).check
        except ValueError as error:
            raise ConfigError(f"oauthbearer.sasl.jaas.config: {error}") from None

    def users(self, mechanism: str) -> list[str]:
        """Returns the names of the users that the JAAS config defines for `mechanism`."""
        module = self.mechanisms[mechanism]
        options = {} if module is None or mechanism == OAUTHBEARER else module.options
        return [name.removeprefix(_USER) for name in options if name.startswith(_USER)]

    def password_checks(self, name: str, password: str) -> list[Callable[[], bool]]:
        """Returns functions that check the user's `password`, one for PLAIN and one for each SCRAM mechanism.

        Call them in a thread, because a SCRAM check is slow.
        """
        checks: list[Callable[[], bool]] = []
        if (module := self.mechanisms.get(PLAIN)) is not None and (known := module.options.get(_USER + name)):
            checks.append(partial(compare_digest, password.encode(), known.encode()))
        for mechanism in self.mechanisms.keys() & SCRAM_MECHANISMS.keys():
            account = self._account(mechanism, name, False)
            checks.append(partial(is_password, SCRAM_MECHANISMS[mechanism], account, name, password))
        return checks

    def max_session_ms(self, mechanism: str) -> int:
        return self._max_session_ms[mechanism]

    def start_conversation(self, mechanism: str) -> Conversation:
        if mechanism == PLAIN:
            module = self.mechanisms[PLAIN]
            options = {} if module is None else module.options
            return PlainServer({name[len(_USER) :]: value for name, value in options.items() if name.startswith(_USER)})
        if mechanism == OAUTHBEARER:
            from pykbroker.broker.security.sasl.oauthbearer import OAuthBearerServer

            assert self._check_token is not None
            return OAuthBearerServer(self._check_token)
        return ScramServer(SCRAM_MECHANISMS[mechanism], partial(self._account, mechanism), self._release)

    def _account(self, mechanism: str, name: str, is_token: bool) -> Account | None:
        if is_token:
            return self._token_account(mechanism, name)
        credential = self._image().scram.get((SCRAM_MECHANISMS[mechanism].type, name))
        if credential is None and (written := self._written.get((mechanism, name))) is not None:
            credential = written.credential
        return None if credential is None else Account(credential, Identity(f"User:{name}"))

    def _token_account(self, mechanism: str, token_id: str) -> Account | None:
        token = self._image().delegation_tokens.get(token_id)
        if token is None or not self._token_secret_key:
            return None
        from pykbroker.broker.security.delegation_tokens import token_credential

        owner = token.owner.partition(":")[2]
        return Account(
            token_credential(SCRAM_MECHANISMS[mechanism], self._token_secret_key, token_id),
            Identity(TokenPrincipal(f"User:{owner}"), token.expiration_timestamp),
        )


def _handler(config: ListenerConfig) -> str:
    """Returns the simple class name of the callback handler, because its package differs between Kafka versions."""
    return (config.text(_HANDLER) or "").strip().rpartition(".")[2]


def _jaas_scram_users(
    mechanisms: Mapping[str, LoginModule | None], known: Mapping[tuple[str, str], _JaasScramUser]
) -> dict[tuple[str, str], _JaasScramUser]:
    """Returns the SCRAM users in the JAAS configs (user_NAME="password"), by (mechanism, name).

    Deriving a credential is slow. Doing it during a login would let the response time reveal which users exist, so it
    is done here. Unchanged credentials in `known` are reused.
    """
    result = {}
    for mechanism, module in mechanisms.items():
        if mechanism in SCRAM_MECHANISMS and module is not None:
            for option, password in module.options.items():
                key = mechanism, option.removeprefix(_USER)
                if option.startswith(_USER):
                    user = known.get(key)
                    if user is None or user.password != password:
                        user = _JaasScramUser(password, credential_of(SCRAM_MECHANISMS[mechanism], password))
                    result[key] = user
    return result


def login_module(config: ListenerConfig, mechanism: str) -> LoginModule | None:
    """Returns the listener's JAAS login module for `mechanism`, or None if it has none. Raises ConfigError."""
    if mechanism == "GSSAPI":
        raise ConfigError(
            f"sasl.enabled.mechanisms: listener {config.listener} enables GSSAPI (Kerberos), which pykbroker does not "
            f"support: set it to one or more of {', '.join(MODULES)}"
        )
    if mechanism not in MODULES:
        raise ConfigError(f"sasl.enabled.mechanisms={mechanism}: must be one or more of {', '.join(MODULES)}")
    name = f"{mechanism.lower()}.sasl.jaas.config"
    text = config.text(name)
    try:
        path, modules = modules_in_file(config.listener) if text is None else (None, parse_jaas(text))
    except ValueError as error:
        raise ConfigError(f"{name}: {error}") from None
    own = [module for module in modules if module.kind == MODULES[mechanism]]
    if not own and mechanism == PLAIN:
        source = f"listener.name.{config.listener.lower()}.{name}" if path is None else f"the JAAS file {path}"
        missing = "it is missing" if path is None else "it has no section KafkaServer with a login module"
        problem = f"it has {displayed_class(modules[0].name)}, not {MODULES[PLAIN]}" if modules else missing
        raise ConfigError(
            f"{source}: {problem}; for example "
            f'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'
        )
    if not own:
        return None
    # Kafka takes each option from the first module that has it.
    return own[0]._replace(options={key: value for module in reversed(own) for key, value in module.options.items()})


def _warn_of_placeholders(config: ListenerConfig, mechanism: str) -> None:
    """Warns if a JAAS setting contains ${property}. It is not expanded there, so that text becomes the password."""
    name = f"{mechanism.lower()}.sasl.jaas.config"
    placeholders = re.findall(r"\$\{([^${}]+)\}", config.text(name) or "")
    if placeholders and not system_properties().keys().isdisjoint(placeholders):
        LOG.warning(
            "Listener %s uses the ${...} in %s as plain text, as Kafka does. System properties are replaced only in a "
            "JAAS file: move the entry there, or use config.providers",
            config.listener,
            name,
        )
