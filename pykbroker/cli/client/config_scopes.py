"""Finds the connection settings that a framework's file gives to one producer, consumer, channel or converter.

An entry for all clients takes precedence. Otherwise produce and load prefer a producer's entry, and consume and save a
consumer's. Security settings under a prefix apply only to their own address and kind of client. A warning names an
entry that loses or has an unknown prefix.
"""

import re
from collections.abc import Iterable

BOOTSTRAP, REGISTRY_URL = "bootstrap.servers", "schema.registry.url"
_SCOPE = "|".join(
    (
        r"spring\.kafka\.(?:producer|consumer|admin|streams)(?:\.properties)?",
        r"spring\.cloud\.stream\.kafka\.(?:streams\.)?(?:binder|bindings)(?:\.\w+)*?",
        r"mp\.messaging\.(?:connector\.smallrye\.kafka|(?:incoming|outgoing)(?:\.\w+)+?)",  # Quarkus
        r"(?:quarkus\.)?kafka\.(?:streams|producers?|consumers?)(?:\.\w+)*?",  # Quarkus, Micronaut
        r"(?:connect\.|config\.)?(?:(?:key|value|header)\.converter|(?:producer|consumer|admin)(?:\.override)?)",
        r"connect",
    )
)
_REGISTRY = r"(?:schema\.registry|basic\.auth|bearer\.auth)\..+"
_BROKER = r"bootstrap\.servers|brokers|security\.protocol|(?:sasl|ssl|https\.ca)\..+"
_SCOPED = re.compile(rf"({_SCOPE})\.({_REGISTRY}|{_BROKER})")
_ROLE_WORDS = {"producer": ("producer", "producers", "outgoing"), "consumer": ("consumer", "consumers", "incoming")}


def split(name: str) -> tuple[str, str] | None:
    """Returns the scope and the setting of a dotted name, such as ("value.converter", "schema.registry.url")."""
    match = _SCOPED.fullmatch(name)
    if match is None or (match[1].endswith("converter") and not is_for_registry(match[2])):
        return None
    return re.sub(r"\.(properties|configuration)$", "", match[1]), match[2]


def is_for_registry(name: str) -> bool:
    return re.fullmatch(_REGISTRY, name) is not None


def for_role(scopes: Iterable[str], role: str) -> list[str]:
    """Returns the scopes that are meant for a "producer", a "consumer" or an "admin" client."""
    return [scope for scope in scopes if not set(scope.split(".")).isdisjoint(_ROLE_WORDS.get(role, (role,)))]


def merge(
    common: dict[str, str], scopes: dict[str, dict[str, str]], role: str, bootstrap: str | None
) -> dict[str, str]:
    """Adds the scopes' settings that `common` lacks, preferring those of `role`, and values over keys.

    A scope that names another broker or registry contributes no credentials, because they are for that other host. A
    scope that names no broker contributes them only to its own role, and not if --bootstrap replaces the file's broker.
    """
    own = for_role(scopes, role)
    ranked = sorted(scopes, key=lambda scope: (scope not in own, "value." not in scope))
    merged = dict(common)
    for address in (BOOTSTRAP, REGISTRY_URL):
        chosen = next((each[address] for each in (common, *map(scopes.__getitem__, ranked)) if address in each), None)
        for scope in ranked:
            is_for_all = not any(for_role([scope], other) for other in _ROLE_WORDS)
            may_omit = address == REGISTRY_URL or (bootstrap is None and (scope in own or is_for_all))
            if scopes[scope].get(address) == chosen is not None or (may_omit and address not in scopes[scope]):
                for name, value in scopes[scope].items():
                    if is_for_registry(name) == (address == REGISTRY_URL):
                        merged.setdefault(name, value)
    return merged
