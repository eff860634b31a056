"""pykbroker schemas check: finds out whether the registry would accept schema files, and changes nothing.

Nothing is compared if the subject is new, has the level NONE, or has no version in the file's compatibility group.
Warnings name similar subjects, a read-only subject, and compatible changes that alter the meaning of records.
"""

import os
import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.rest import Client
from pykbroker.text import words
from pykbroker.text.near_names import closest
from pykbroker.workbench.registry import compatibility, format_rules, records, settings, subjects
from pykbroker.workbench.registry.content import Content, Reference
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.registry.transfer import registration
from pykbroker.workbench.registry.transfer.files import Entry, FileError
from pykbroker.workbench.registry.transfer.responses import expect, expect_list, saved_schema
from pykbroker.workbench.schemas.base import Schema, SchemaError
from pykbroker.workbench.serde.saved_schema import SavedSchema

_LOCKED = ("READONLY", "READONLY_OVERRIDE", "IMPORT")


class Verdict(NamedTuple):
    """The result of checking one schema. `registered` is the subject's version that already has this schema, if any.

    If the schema was compared with no version, `not_compared` says why, as a clause that can follow "because".
    """

    entry: Entry
    registered: SavedSchema | None
    problems: list[str]
    is_new_subject: bool = False
    not_compared: str | None = None


def check(client: Client, entries: list[Entry], warn: Callable[[str], None]) -> Iterator[Verdict]:
    """Yields a verdict for each entry. Raises FileError or Failure."""
    versions: dict[str, int] = {}
    checked: set[str] = set()
    for entry in entries:
        try:
            if numbers := versions_of(client, entry.subject):
                verdict = _next_version(client, entry, numbers, versions, warn)
            else:
                verdict = _first_version(client, entry, checked)
            if not (verdict.registered or verdict.problems) and (mode := _mode(client, entry.subject)) in _LOCKED:
                warn(f"{entry.path} cannot be registered now, because {words.name(entry.subject)} has the mode {mode}")
        except RegistryError as error:
            raise FileError(entry.path, error) from None
        if verdict.registered is not None:
            versions[entry.subject] = verdict.registered.version
        checked.add(entry.subject)
        yield verdict


def _first_version(client: Client, entry: Entry, checked: set[str]) -> Verdict:
    """Checks the schema of a new subject. The `checked` subjects would be registered before it."""
    for _, subject, number in entry.content.references:
        if subject not in checked:
            client.call("GET", path_of("subjects", subject, "versions", number))  # raises if it is missing
    problems = _invalid(entry.schema, _readable(client, "config", entry.subject)) if entry.schema else []
    if entry.content.contract and not (problems or entry.references or entry.content.references):
        problems = _ask(client, entry, {}).problems  # its metadata can forbid fields
    return Verdict(entry, None, problems, True, f"the subject {words.name(entry.subject)} is new")


def _next_version(
    client: Client, entry: Entry, numbers: list[int], versions: dict[str, int], warn: Callable[[str], None]
) -> Verdict:
    if misread := registration.misread_body(client.call, entry, warn):
        return Verdict(entry, misread, [])
    if entry.schema is None or versions.keys() >= set(entry.references.values()):
        verdict = _ask(client, entry, versions)
    else:
        verdict = Verdict(entry, None, _compare_here(client, entry.subject, entry.schema, numbers))
    if verdict.registered or verdict.problems:
        return verdict
    if entry.schema is not None:
        state = _stored(client, entry.subject, numbers[-1:])
        for hazard in compatibility.hazards(state, entry.schema, state.latest(entry.subject)):
            warn(f"{entry.path} changes the meaning of existing records. {hazard.removesuffix('.')}")
    return verdict._replace(not_compared=_why_not_compared(client, entry))


def _why_not_compared(client: Client, entry: Entry) -> str | None:
    config, subject = _readable(client, "config", entry.subject), words.name(entry.subject)
    if config.get(settings.LEVEL) == "NONE":
        return f"the compatibility level of {subject} is NONE"
    match config.get("compatibilityGroup"), dict(entry.content.contract).get("metadata"):
        case str(group), {"properties": dict(properties)} if group in properties:
            try:
                path = path_of("subjects", entry.subject, "metadata")
                client.call("GET", path, key=group, value=str(properties[group]))
            except RegistryError:
                return f"no version of {subject} is in its compatibility group"
    return None


def _mode(client: Client, subject: str) -> str:
    return str(_readable(client, "mode", subject).get("mode", settings.READWRITE))


def _invalid(schema: Schema, config: dict[str, Any]) -> list[str]:
    """Returns why the registry would not accept the schema as a new version, whatever the earlier versions are."""
    try:
        format_rules.check(schema, config)
    except SchemaError as error:
        return [str(error)]
    return []


def _readable(client: Client, kind: str, subject: str) -> dict[str, Any]:
    """Returns the subject's "config" or "mode", or nothing if the user may check schemas but not read that."""
    try:
        return _setting(client, kind, subject)
    except (RegistryError, Failure):
        return {}


def _setting(client: Client, kind: str, subject: str) -> dict[str, Any]:
    return dict(expect(client.call("GET", path_of(kind, subject), defaultToGlobal=True), dict))


def _ask(client: Client, entry: Entry, versions: dict[str, int]) -> Verdict:
    body = registration.body_of(entry, versions)
    if registered := registration.look_up(client.call, entry.subject, body):
        return Verdict(entry, registered, [])
    path = path_of("compatibility", "subjects", entry.subject, "versions")
    response = expect(client.call("POST", path, body, verbose=True), dict)
    if expect(response.get("is_compatible"), bool):
        return Verdict(entry, None, [])
    return Verdict(entry, None, expect_list(response.get("messages") or ["The registry gives no reason."], str))


def _compare_here(client: Client, own_subject: str, schema: Schema, numbers: list[int]) -> list[str]:
    """Checks a schema against the subject's compatibility level in this process.

    The registry cannot do the check, because it lacks a file that the schema imports.
    """
    config = _setting(client, "config", own_subject)
    if problems := _invalid(schema, config):
        return problems
    config = {name: value for name, value in config.items() if isinstance(value, str) and name != "compatibilityGroup"}
    level = expect(config.get(settings.LEVEL), str)
    state = _stored(client, own_subject, numbers if level.endswith("_TRANSITIVE") else numbers[-1:])
    content = Content(schema.TYPE, schema.text)
    return compatibility.problems(state, config, content, schema, state.newest_first(own_subject))


def _stored(client: Client, own_subject: str, numbers: list[int]) -> State:
    """Returns a copy of these versions and of their references."""
    state = State()
    waiting = [(own_subject, number) for number in numbers]
    seen = set(waiting)
    for schema_id, (subject, number) in enumerate(waiting, 1):
        stored = saved_schema(client.call("GET", path_of("subjects", subject, "versions", number), deleted=True))
        content = Content(stored.schema_type, stored.text, tuple(map(Reference._make, stored.references)))
        key, value = records.schema_record(records.Version(subject, number, schema_id, content))
        state.replay(key, value, 0)
        context = subjects.context_of(subject)
        unseen = {(subjects.within(context, name), version) for _, name, version in stored.references} - seen
        waiting += sorted(unseen)
        seen |= unseen
    return state


def near_subjects(entry: Entry, known: list[str]) -> list[str]:
    """Returns up to three subjects that the user may have meant. Files are often named after a type, not a topic."""
    subject = entry.subject
    if own := subjects_of_path(entry.path, known):
        return own[:3]
    by_topic: dict[str, list[str]] = defaultdict(list)
    for name in sorted(known, key=lambda name: (name.endswith("-key"), name)):
        by_topic[_topic_letters(name)].append(name)
    wanted = _topic_letters(subject)
    parts = [letters for letters in (wanted, _topic_letters(subject.rpartition(".")[2])) if len(letters) > 2]
    containing = sorted((topic for topic in by_topic if any(part in topic for part in parts)), key=len)
    containing += [topic for topic in by_topic if len(topic) > 3 and topic in wanted]
    topics = dict.fromkeys([wanted, *containing, *closest(wanted, by_topic)])
    return [name for topic in topics for name in by_topic.get(topic, ())][:3]


def subjects_of_path(path: Path, known: list[str]) -> list[str]:
    """Returns the subjects that are the file's stem or the end of its path, the longest first.

    Which of them a file gets depends on the other files with which it is registered.
    """
    whole = Path(os.path.abspath(path)).as_posix()
    return sorted((name for name in known if whole.endswith(f"/{name}") or name == path.stem), key=len, reverse=True)


def _topic_letters(subject: str) -> str:
    return re.sub(r"-(?:key|value)$|[-_.]", "", subject.lower())


def versions_of(client: Client, subject: str) -> list[int]:
    """Returns the version numbers, of which a new subject has none. Raises RegistryError."""
    try:
        return sorted(expect_list(client.call("GET", path_of("subjects", subject, "versions")), int))
    except RegistryError as error:
        if error.code != Code.SUBJECT_NOT_FOUND:
            raise
        return []
