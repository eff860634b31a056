"""The registry that receives schemas: which ids a client may choose there, and the modes that this needs.

An id must never get a second meaning, because running consumers cache it. So a client may choose only an id that the
registry cannot have issued and is not about to issue. Our registry reports which those are. Any other must be empty and
import nothing, or else it assigns the ids itself.

A registry whose own mode is IMPORT may be a mirror. Its original issues the ids, so the client never invents one there.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from typing import Any, Final

from pykbroker.text import words
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.content import compact_json
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.settings import FORWARD, IMPORT, LEVEL, READONLY, READONLY_OVERRIDE, READWRITE
from pykbroker.workbench.registry.transfer.calls import Call, NotRestored, Warn, find, is_rejection
from pykbroker.workbench.registry.transfer.responses import expect, expect_list, saved_schema
from pykbroker.workbench.serde.saved_schema import SavedSchema

_RESET_ATTEMPTS: Final = 3
# The member that has a setting in a request and in a response, by the first part of its path.
_MEMBERS: Final = {"mode": ("mode", "mode"), "config": ("compatibility", LEVEL)}


def _words_of(schema: SavedSchema) -> str:
    return " ".join(sorted(re.findall(r"\w+", schema.text)))


class Target:
    """With `keep_ids`, any id that no schema has now counts as free. The methods raise RegistryError."""

    def __init__(self, call: Call, warn: Warn, *, keep_ids: bool = False) -> None:
        self._call, self._warn, self._keep_ids = call, warn, keep_ids
        self._modes: dict[str, str | None] = {}
        self._scopes: dict[str, dict[str, Any]] = {}
        self._schemas: dict[str, dict[str, list[SavedSchema]]] = {}  # by context and by the words of their texts
        self._contexts: list[str] | None = None
        self._may_change = dict.fromkeys(_MEMBERS, True)

    def versions(self, subject: str, **query: bool) -> list[int]:
        return expect_list(find(self._call, "GET", path_of("subjects", subject, "versions"), **query) or [], int)

    def holder(self, schema_id: int, subject: str) -> dict[str, Any]:
        """Returns the schema that a deserializer of `subject` gets for the id, or an empty dict."""
        response = find(self._call, "GET", path_of("schemas", "ids", schema_id), subject=subject, fetchMaxId=True)
        return dict(expect(response or {}, dict))

    def similar(self, schema: SavedSchema) -> list[SavedSchema]:
        """Returns the versions in the schema's context whose texts have the same words. That is faster than parsing.

        The result is from the first call for the context. It is empty if the registry does not list its schemas.
        """
        context = subjects.context_of(schema.subject)
        if context not in self._schemas:
            by_words: dict[str, list[SavedSchema]] = {}
            for listed in map(saved_schema, self._all_versions(context)):
                if subjects.context_of(listed.subject) == context:
                    by_words.setdefault(_words_of(listed), []).append(listed)
            self._schemas[context] = by_words
        return self._schemas[context].get(_words_of(schema), [])

    def _all_versions(self, context: str) -> list[dict[str, Any]]:
        query: dict[str, bool | str] = {"subjectPrefix": prefix} if (prefix := subjects.join(context, "")) else {}
        try:
            return expect_list(self._call("GET", "/schemas", deleted=True, **query), dict)
        except RegistryError as error:
            if not is_rejection(error):
                raise
            return []

    def mode(self, subject: str) -> str | None:
        """Returns the mode that applies to the subject, or None if the registry does not report it."""
        if self._modes.get(subject, IMPORT) == IMPORT:  # another load sets IMPORT only for a moment
            self._modes[subject] = self._visible(path_of("mode", subject), defaultToGlobal=True).get("mode")
        return self._modes[subject]

    def highest_ids(self, context: str) -> tuple[int, int] | None:
        """Returns the highest id and the highest permanently deleted id, or None if the registry does not know both.

        The result is from the first call.
        """
        fields = self._scope(context)
        if "maxDeletedId" not in fields or self._keep_ids:
            return None
        return expect(fields.get("maxId"), int), expect(fields["maxDeletedId"], int)

    def may_be_mirror(self, subject: str) -> bool:
        """Returns whether the mode of the whole registry, or of the subject's context, is IMPORT."""
        return self._scope(subjects.context_of(subject)).get("mode") == IMPORT

    def _scope(self, context: str) -> dict[str, Any]:
        if context not in self._scopes:
            path = path_of("mode", scope) if (scope := subjects.join(context, "")) else "/mode"
            self._scopes[context] = self._visible(path, defaultToGlobal=True, fetchMaxId=True)
        return self._scopes[context]

    def may_invent_ids(self, subject: str) -> bool:
        """Returns whether the client may also choose an id that the schema has never had."""
        return self._keep_ids or self.highest_ids(subjects.context_of(subject)) is not None

    def may_choose_ids(self, subject: str) -> bool:
        """Returns whether the client may choose ids for the subject. The first call must precede all writes."""
        if self.mode(subject) not in (READWRITE, IMPORT):
            return False
        if self.may_invent_ids(subject):
            return True
        return self.mode(subject) == READWRITE and self._is_empty and self._is_new(subjects.context_of(subject))

    def _is_new(self, context: str) -> bool:
        """Returns False for a context that remains after its schemas were deleted. The default one shows no trace."""
        if context == subjects.DEFAULT_CONTEXT:
            return True
        if self._contexts is None:
            self._contexts = self._listed("/contexts")
        return self._contexts is not None and context not in self._contexts

    @cached_property
    def _is_empty(self) -> bool:
        """Returns whether the registry imports nothing and has no subject, not even a softly deleted one."""
        # Registries differ in whether they know contexts, and in whether they list all of them by default.
        return (
            self._visible("/mode").get("mode") == READWRITE
            and self._listed("/subjects", deleted=True) == []
            and self._listed("/subjects", deleted=True, subjectPrefix=subjects.ALL_CONTEXTS) == []
        )

    def _listed(self, path: str, **query: bool | str) -> list[str] | None:
        """Returns None if the registry does not show the list to this user."""
        try:
            return expect_list(self._call("GET", path, **query), str)
        except RegistryError as error:
            if not is_rejection(error):
                raise
            return None

    def check_writable(self, subject: str) -> None:
        """Raises RegistryError if the subject's mode prevents a registration."""
        mode = self.mode(subject)
        if mode in (READONLY, READONLY_OVERRIDE):
            raise RegistryError(Code.NOT_PERMITTED, f"the registry is read-only for {words.name(subject)} ({mode})")
        if not self.may_choose_ids(subject) and mode in (IMPORT, FORWARD):
            raise RegistryError(
                Code.NOT_PERMITTED,
                f"the registry is in the mode {mode} for {words.name(subject)}, so it assigns no ids, and the saved "
                "ids may belong to schemas that it is about to import",
            )

    def warn_if_importing(self, subject: str) -> None:
        if self._visible(path := path_of("mode", subject)).get("mode") == IMPORT:
            self._warn(
                f"{words.name(subject)} is in the mode IMPORT, so producers cannot register new schemas. If an "
                f"interrupted load has left it so, send DELETE {path} to the registry"
            )

    def _visible(self, path: str, **query: bool) -> dict[str, Any]:
        """Returns a setting, or an empty dict if the registry has none or does not show it to this user."""
        try:
            return dict(expect(self._call("GET", path, **query), dict))
        except RegistryError as error:
            if not is_rejection(error):
                raise
            return {}

    @contextmanager
    def importing(self, subject: str) -> Iterator[bool]:
        """Yields whether ids can be chosen in the block. Raises NotRestored if the mode cannot be reset."""
        if self.mode(subject) == IMPORT:
            yield True
            return
        # Without `force`, the registry would permanently delete the subject's softly deleted versions.
        with self._changed("mode", subject, IMPORT, force=True) as is_changed:
            yield is_changed

    @contextmanager
    def unchecked(self, subject: str) -> Iterator[bool]:
        """Yields whether the subject's compatibility level is NONE in the block. Can raise NotRestored too."""
        with self._changed("config", subject, "NONE") as is_changed:
            yield is_changed

    @contextmanager
    def _changed(self, kind: str, subject: str, value: str, **query: bool) -> Iterator[bool]:
        own, needs_reset = None, False
        try:
            if self._may_change[kind]:
                try:
                    own = self._own(kind, subject)
                    needs_reset = own != value  # a request can take effect even if its response is lost
                    if needs_reset:
                        self._call("PUT", path_of(kind, subject), {_MEMBERS[kind][0]: value}, **query)
                except RegistryError as error:  # many users may register schemas, but not change settings
                    if not is_rejection(error):
                        raise
                    self._may_change[kind] = needs_reset = False
            yield self._may_change[kind]
        finally:
            if needs_reset:
                self._reset(kind, subject, value, own)

    def _own(self, kind: str, subject: str) -> str | None:
        """Returns the subject's own mode or compatibility level."""
        fields = expect(find(self._call, "GET", path_of(kind, subject)) or {}, dict)
        return expect(fields.get(_MEMBERS[kind][1]) or "", str) or None

    def _reset(self, kind: str, subject: str, temporary: str, own: str | None) -> None:
        """Gives the subject its own setting back. Even Ctrl-C is raised only after all attempts."""
        path, member = path_of(kind, subject), _MEMBERS[kind][0]
        repair = f"DELETE {path}" if own is None else f"PUT {path} with the body {compact_json({member: own})}"
        values = [own] * _RESET_ATTEMPTS
        if kind == "mode" and own is None:
            values.append(READWRITE)  # older registries cannot delete a mode
        errors: list[BaseException] = []
        for value in values:
            try:
                if errors and self._is_reset(kind, subject, temporary):
                    break
                if value is None:
                    find(self._call, "DELETE", path)
                else:
                    self._call("PUT", path, {member: value})
            except BaseException as error:
                errors.append(error)
            else:
                if value != own:
                    self._warn(f"{words.name(subject)} now has its own mode {value}. To remove it, send {repair}")
                break
        else:
            message = (
                f"{words.name(subject)} may still have the {member} {temporary}, because resetting it failed "
                f"({errors[0]}). To repair it, send {repair} to the registry"
            )
            if all(isinstance(error, RegistryError) for error in errors):
                raise NotRestored(message)
            self._warn(message)
        for failure in errors:
            if not isinstance(failure, RegistryError):
                raise failure

    def _is_reset(self, kind: str, subject: str, temporary: str) -> bool:
        try:
            return self._own(kind, subject) != temporary
        except RegistryError:  # the next attempt to reset it reports the failure
            return False
