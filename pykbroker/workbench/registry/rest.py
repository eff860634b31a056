"""Confluent's REST API as a function from a request to records and a response."""

from collections.abc import Callable
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qs, quote, unquote

from pykbroker.workbench.registry import deletion, queries, registration, settings, subjects
from pykbroker.workbench.registry.call import Call, Decision, RawSchema
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.schemas.base import SchemaError

__all__ = ["RawSchema", "Reply", "decide", "may_compare", "may_need_permission", "path_of"]

_Methods = dict[str, Callable[..., Decision]]
_CONFIG: Final[_Methods] = {"GET": settings.get_config, "PUT": settings.put_config, "DELETE": settings.delete_config}
_MODE: Final[_Methods] = {"GET": settings.get_mode, "PUT": settings.put_mode, "DELETE": settings.delete_mode}
# Each * is a part of the path that the function gets as an argument.
_PATHS: Final[dict[str, _Methods]] = {
    "": {"GET": queries.root, "POST": queries.root},
    "schemas": {"GET": queries.list_schemas},
    "schemas/types": {"GET": queries.types},
    "schemas/ids/*": {"GET": queries.get_by_id},
    "schemas/ids/*/schema": {"GET": queries.get_text_by_id},
    "schemas/ids/*/subjects": {"GET": queries.subjects_of_id},
    "schemas/ids/*/versions": {"GET": queries.versions_of_id},
    "schemas/guids/*": {"GET": queries.get_by_guid},
    "schemas/guids/*/ids": {"GET": queries.ids_of_guid},
    "subjects": {"GET": queries.list_subjects},
    "subjects/*": {"POST": registration.look_up, "DELETE": deletion.delete_subject},
    "subjects/*/metadata": {"GET": queries.latest_with_metadata},
    "subjects/*/versions": {"GET": queries.list_versions, "POST": registration.register},
    "subjects/*/versions/*": {"GET": queries.get_version, "DELETE": deletion.delete_version},
    "subjects/*/versions/*/schema": {"GET": queries.get_version_text},
    "subjects/*/versions/*/referencedby": {"GET": queries.referenced_by},
    "compatibility/subjects/*/versions": {"POST": registration.check_compatibility},
    "compatibility/subjects/*/versions/*": {"POST": registration.check_compatibility},
    "config": _CONFIG,
    "config/*": _CONFIG,
    "mode": _MODE,
    "mode/*": _MODE,
    "contexts": {"GET": queries.contexts},
    "contexts/*": {"DELETE": deletion.delete_context},
    "associations/resources/*/*": {"GET": queries.associations},
    "v1/metadata/deployment": {"GET": queries.server_deployment},
    "v1/metadata/id": {"GET": queries.server_id},
    "v1/metadata/version": {"GET": queries.server_version},
}
_GUARDED_METHODS: Final = ("PUT", "DELETE")  # they delete something, or change a config or a mode
_ROUTES: Final = [(path.split("/") if path else [], methods) for path, methods in _PATHS.items()]


class Reply(NamedTuple):
    """An HTTP status, and JSON data or a RawSchema."""

    status: int
    body: Any


def path_of(*parts: str | int) -> str:
    """Joins the parts to a path, and percent-encodes each."""
    return "".join(f"/{quote(str(part), safe='', errors='replace')}" for part in parts)


def may_compare(method: str, path: str) -> bool:
    """Returns whether the call can compare a schema with many versions, which takes long."""
    return method == "POST" and "versions" in unquote(path).split("/")


def may_need_permission(method: str, query: str) -> bool:
    """Returns whether the `denial` of decide() can affect the call."""
    return method in _GUARDED_METHODS or (method == "POST" and parse_qs(query).get("force", [""])[0].lower() == "true")


def decide(
    state: State, method: str, path: str, query: str = "", body: bytes = b"", cluster_id: str = "", denial: str = ""
) -> Decision:
    """Decides a request without changing what `state` holds. Raises RegistryError.

    `path` is percent-encoded. `denial` says why the caller may not delete anything or change settings, if it may not.
    """
    try:
        parts = [unquote(part, errors="strict") for part in path.split("/") if part]
    except UnicodeDecodeError:
        raise RegistryError(Code.BAD_REQUEST, "The path is not percent-encoded UTF-8") from None
    context = None
    if len(parts) > 2 and parts[0] == "contexts":
        context, parts = subjects.context_named(parts[1]), parts[2:]
    for pattern, methods in _ROUTES:
        if len(pattern) == len(parts) and all(own in ("*", part) for own, part in zip(pattern, parts, strict=True)):
            if method not in methods:
                raise RegistryError(Code.METHOD_NOT_ALLOWED, f"HTTP 405 Method Not Allowed: use {', '.join(methods)}")
            call = Call(state, cluster_id, context, parse_qs(query, keep_blank_values=True), body, denial)
            if method in _GUARDED_METHODS:
                call.check_permitted()
            try:
                return methods[method](call, *(part for own, part in zip(pattern, parts, strict=True) if own == "*"))
            except SchemaError as error:  # normalizing or formatting can exceed a limit too
                raise RegistryError(Code.INVALID_SCHEMA, f"Invalid schema: {error}") from None
    raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
