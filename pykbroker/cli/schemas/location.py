"""Finds the schema registry and its credentials: in --registry, in --config, or from the pykbroker that runs here."""

import re
from argparse import Namespace
from base64 import b64encode
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import quote, unquote

from pykbroker.cli import why
from pykbroker.cli.client import client_config
from pykbroker.cli.client.screen import Failure, UsageError, remark
from pykbroker.workbench.client.errors import InvalidSettings
from pykbroker.workbench.discovery.http_client import RequestFailed
from pykbroker.workbench.discovery.proxy import USE_PROXY, Proxy, proxy_for

if TYPE_CHECKING:
    from pykbroker.cli.client.connection import Kafka
    from pykbroker.workbench.client.tokens import Tokens

_PREFIX = "schema.registry."
_ADDRESS = re.compile(r"(\[[0-9a-fA-F:.]+\]|[\w.-]+)(?::([0-9]{1,5}))?(/[^?#\s]*)?")
_ELSEWHERE = "for any other registry, give --registry URL"
_CHANGING_VERBS = ("register", "delete")  # of `schemas`
_TOKEN_SOURCE, _POOL = "bearer.auth.credentials.source", "bearer.auth.identity.pool.id"
_HEADERS = {"bearer.auth.logical.cluster": "target-sr-cluster", _POOL: "Confluent-Identity-Pool-Id"}


class NoRegistry(Failure):
    """No registry was named, and the broker is not a local pykbroker with an HTTP port."""


class UncertainRegistry(Failure):
    """A command would change a registry, but --config and --bootstrap may name different clusters."""


class Location(NamedTuple):
    """A registry's address. `authorization` is the value of the Authorization header. `tls` has the ssl.* settings.

    `tokens` replaces `authorization` with OAuth. `file` is the --config file, if the address comes from there.
    `proxy` is the one that the environment names for the address, and `uses_proxy` is true with --use-proxy.
    """

    scheme: str
    host: str
    port: int | None
    path: str
    authorization: str | None = None
    tls: tuple[tuple[str, str], ...] = ()
    tokens: Tokens | None = None
    headers: tuple[tuple[str, str], ...] = ()
    file: str | None = None
    proxy: Proxy | None = None
    uses_proxy: bool = False

    def __repr__(self) -> str:
        """Returns the URL, without the credentials."""
        return f"{self.scheme}://{self.host}{f':{self.port}' if self.port else ''}{self.path}"


def find(options: Namespace, settings: dict[str, str], kafka: Kafka | None = None) -> Location:
    """Returns the registry of a command. `settings` come from --config. Raises Failure, such as NoRegistry.

    A command that writes records to `kafka` and their schemas to a registry must not do so in different environments.
    """
    own = settings | {name.removeprefix(_PREFIX): text for name, text in settings.items() if name.startswith(_PREFIX)}
    configured = settings.get(f"{_PREFIX}url")
    if options.registry is None and configured is None:
        local = _local(client_config.addresses(options.bootstrap, settings), own)
        if options.config and options.bootstrap is None and "bootstrap.servers" not in settings:
            remark(f"Warning: {options.config} has no {_PREFIX}url. Using {local}; --registry selects another.")
        return local
    if options.registry is None and options.bootstrap:
        _check_one_cluster(options, settings, kafka)
    location = _parse(configured or "", f"{_PREFIX}url") if options.registry is None else _parse(options.registry)
    tls = [(name.removeprefix(_PREFIX), text) for name, text in settings.items() if name.startswith(f"{_PREFIX}ssl.")]
    location = location._replace(tls=tuple(tls), file=options.config if options.registry is None else None)
    location = location._replace(proxy=proxy_for(*location[:3]), uses_proxy=USE_PROXY in settings)
    # The credentials in the --config file are for that file's registry, so they are not sent to another host.
    if location.authorization is None and (not configured or _is_same_server(configured, location)):
        inherits = own.get("basic.auth.credentials.source", "").upper() == "SASL_INHERIT"
        location = location._replace(authorization=_authorization(own, uses_sasl=inherits))
        try:
            return _with_bearer_settings(location, own, settings, kafka)
        except InvalidSettings as error:
            raise UsageError(str(error)) from None
    return location


def _check_one_cluster(options: Namespace, settings: dict[str, str], kafka: Kafka | None) -> None:
    """Raises UncertainRegistry if the command changes the file's registry, and --bootstrap may name another cluster.

    A command that only reads the registry gets a warning.
    """
    from pykbroker.cli.schemas.same_cluster import has_other_address, is_cluster_at

    written = client_config.servers_in_file(settings)
    if not (written and has_other_address(written, options.bootstrap, kafka)):
        return
    doubt = f"{options.bootstrap} may not be its cluster ({written})"
    if not (getattr(options, "writes_schemas", False) or getattr(options, "verb", "") in _CHANGING_VERBS):
        remark(
            f"Warning: the schemas come from the registry of {options.config}, but {doubt}. --registry selects another."
        )
    elif not is_cluster_at(written, options, kafka):
        raise UncertainRegistry(
            f"the schema registry of {options.config} is not changed, because {doubt}. "
            "Give --registry URL to say which registry to change"
        )


def _with_bearer_settings(
    location: Location, own: dict[str, str], settings: dict[str, str], kafka: Kafka | None
) -> Location:
    """Adds the OAuth tokens and Confluent Cloud's headers. `own` has the registry's settings without their prefix."""
    source = own.get(_TOKEN_SOURCE, "").upper()
    if location.authorization is None and source not in ("", "STATIC_TOKEN"):
        from pykbroker.workbench.client import oauth

        if source == "OAUTHBEARER":
            location = location._replace(tokens=oauth.for_registry(own, dict(location.tls)))
        elif source == "SASL_OAUTHBEARER_INHERIT":
            overrides = oauth.registry_overrides(own)
            shared = kafka.security.oauth if kafka and not overrides else None
            inherited = shared or oauth.for_broker(own | settings | overrides)
            location = location._replace(tokens=inherited.tokens)
            own = {_POOL: inherited.extensions.get("identityPoolId", "")} | own
        else:  # only a warning, because the registry may need no credentials
            remark(f"Warning: {_TOKEN_SOURCE}={source} is not supported: use OAUTHBEARER, or give bearer.auth.token.")
    if not (location.tokens or (location.authorization or "").startswith("Bearer ")):
        return location
    for name in _HEADERS:
        if not re.fullmatch(r"[ -~]*", own.get(name, "")):
            raise UsageError(f"{name} must consist of ASCII letters, digits and punctuation")
    return location._replace(headers=tuple((header, own[name]) for name, header in _HEADERS.items() if own.get(name)))


def _local(addresses: list[str], settings: dict[str, str]) -> Location:
    try:
        broker = why.find_broker(why.parse_address(addresses[0]), _ELSEWHERE)
    except RequestFailed as error:
        raise NoRegistry(str(error)) from None
    if broker.page is None:
        advice = f"start it with --http-port 9080; {_ELSEWHERE}"
        raise NoRegistry(f"{broker.addresses[0]} runs without the HTTP port, which serves its registry: {advice}")
    authorization = _authorization(settings, uses_sasl="SASL" in settings.get("security.protocol", "").upper())
    # Use the local broker's HTTP token, as `pykbroker why` does, because the broker belongs to this user.
    if authorization is None and broker.page_token is not None:
        authorization = f"Bearer {broker.page_token}"
    return _parse(f"{broker.page}/registry")._replace(authorization=authorization)


def _parse(text: str, source: str = "--registry") -> Location:
    """Parses the first URL of a list. No error quotes the text, because it may contain a password."""
    first = re.split(r",\s*(?=https?://)", text.strip(), maxsplit=1)[0]
    scheme, rest = first.split("://", 1) if "://" in first else ("http", first)
    credentials, _, address = rest.rpartition("@")
    match = _ADDRESS.fullmatch(address)
    if not match or scheme.lower() not in ("http", "https") or not 0 < int(match[2] or 1) < 2**16:
        raise UsageError(f"{source} is not a URL such as http://localhost:8081")
    path = quote((match[3] or "").rstrip("/"), safe="/%:", errors="replace")
    authorization = _basic(unquote(credentials)) if credentials else None
    return Location(scheme.lower(), match[1].lower(), int(match[2]) if match[2] else None, path, authorization)


def _parse_if_valid(text: str) -> Location | None:
    """Returns None for a placeholder or another invalid URL in a file, which matters only if it is used."""
    try:
        return _parse(text)
    except UsageError:
        return None


def _is_same_server(url: str, location: Location) -> bool:
    other = _parse_if_valid(url)
    return other is not None and other[:3] == location[:3]


def _authorization(settings: dict[str, str], *, uses_sasl: bool) -> str | None:
    if user_info := settings.get("basic.auth.user.info"):
        return _basic(user_info)
    if token := settings.get("bearer.auth.token"):
        if not re.fullmatch(r"[!-~]+", token):
            raise UsageError("bearer.auth.token must be one word of ASCII letters, digits and punctuation")
        return f"Bearer {token}"
    has_password = uses_sasl and settings.get("sasl.mechanism", "").upper() != "OAUTHBEARER"
    return _basic(":".join(client_config.login(settings))) if has_password else None


def _basic(user_info: str) -> str:
    return "Basic " + b64encode(user_info.encode(errors="replace")).decode()
