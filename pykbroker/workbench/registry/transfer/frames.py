"""Finds the schema ids and GUIDs in records, and rewrites those that another registry has changed.

Binary data can look framed by chance, so the first bytes alone are never a reason to rewrite it.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.text import words
from pykbroker.workbench.serde.framing import (
    FRAME_BYTES,
    KEY_HEADER,
    MAX_LIKELY_ID,
    VALUE_HEADER,
    Frame,
    SchemaKey,
    frame_of,
    with_schema_key,
)
from pykbroker.workbench.serde.record import NewRecord, Record
from pykbroker.workbench.serde.saved_schema import KEY, VALUE, Place, SavedSchema
from pykbroker.workbench.serde.type_codecs.windows import is_window

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_cache import SchemaCache

_MAX_USES = 1000  # of each kind, because each costs a request
_MAX_SAMPLES = 20
_MAX_SAMPLE_BYTES = 20_000  # a use gets no further sample once it has this many bytes
_LONG_BYTES = 8
_SCHEMA_HEADERS = {KEY_HEADER, VALUE_HEADER, KEY_HEADER.encode(), VALUE_HEADER.encode()}


class Use(NamedTuple):
    """An id or GUID that the keys or the values seem to have. `is_likely` says whether it deserves a warning."""

    role: str
    key: SchemaKey
    is_in_header: bool
    is_likely: bool


def _has_size(role: str, data: bytes, size: int) -> bool:
    """Returns whether the data has `size` bytes, without the window of a key."""
    return len(data) == size or (role == KEY and is_window(data, size))


@lru_cache(_MAX_USES)
def _use(role: str, key: SchemaKey, is_in_header: bool, is_long_key: bool) -> Use:
    is_likely = isinstance(key, int) and 0 < key < MAX_LIKELY_ID and not is_long_key
    return Use(role, key, is_in_header, is_likely or is_in_header)


def _frames(record: Record | NewRecord) -> list[tuple[Use, Frame]]:
    """Returns the frames of the key and the value. Most data has none, which its first byte shows."""
    key, value, headers, frames = record.key, record.value, [], []
    for header in record.headers or ():
        if header[0] in _SCHEMA_HEADERS:
            headers.append(header)
    if (headers or (key and key[0] < 2)) and (frame := frame_of(key, headers, is_key=True)):
        is_long_key = _has_size(KEY, frame.payload, _LONG_BYTES - FRAME_BYTES)
        frames.append((_use(KEY, frame.key, frame.is_in_header, is_long_key), frame))
    if (headers or (value and value[0] < 2)) and (frame := frame_of(value, headers)):
        frames.append((_use(VALUE, frame.key, frame.is_in_header, False), frame))
    return frames


class Findings(NamedTuple):
    """The content of a Uses, in a form that can be sent to another process."""

    samples: list[tuple[Use, list[bytes]]]
    roles_with_numbers: frozenset[str]


class Uses:
    """Collects the ids and GUIDs that records seem to have, each with some payloads."""

    def __init__(self) -> None:
        self._roles_with_numbers: set[str] = set()
        self.samples: dict[Use, set[bytes]] = {}
        self._counts: Counter[tuple[str, bool]] = Counter()

    def add(self, records: Iterable[Record | NewRecord]) -> None:
        for record in records:
            frames = _frames(record)
            for use, frame in frames:
                self.add_payload(use, frame.payload)
            if (key := record.key) and KEY not in self._roles_with_numbers and _has_size(KEY, key, _LONG_BYTES):
                self._add_number(KEY, frames)
            if (value := record.value) and len(value) == _LONG_BYTES:
                self._add_number(VALUE, frames)

    def findings(self) -> Findings:
        samples = [(use, sorted(payloads)) for use, payloads in self.samples.items()]
        return Findings(samples, frozenset(self._roles_with_numbers))

    def merge(self, findings: Findings) -> None:
        self._roles_with_numbers |= findings.roles_with_numbers
        for use, payloads in findings.samples:
            for payload in payloads:
                self.add_payload(use, payload)

    def _add_number(self, role: str, frames: list[tuple[Use, Frame]]) -> None:
        if not any(use.role == role and use.key for use, _ in frames):
            self._roles_with_numbers.add(role)

    def may_be_numbers(self, use: Use) -> bool:
        """Returns whether the data has the size of a Long or a Double."""
        payloads, size = self.samples[use], _LONG_BYTES - FRAME_BYTES
        return all(_has_size(use.role, payload, size) for payload in payloads)

    def are_numbers(self, use: Use) -> bool:
        """Returns whether the data has the size of a Long or a Double, like other data that has no schema id."""
        return use.role in self._roles_with_numbers and self.may_be_numbers(use)

    def add_payload(self, use: Use, payload: bytes) -> None:
        if (samples := self.samples.get(use)) is not None:
            if len(samples) < _MAX_SAMPLES and sum(map(len, samples)) < _MAX_SAMPLE_BYTES:
                samples.add(payload)
        elif self._counts[use.role, use.is_likely] < _MAX_USES:
            self._counts[use.role, use.is_likely] += 1
            self.samples[use] = {payload}

    def lost(self, former: Iterable[SavedSchema], schemas: Iterable[SavedSchema]) -> set[str]:
        """Returns the subjects of those `former` schemas whose ids the records still have, but `schemas` do not."""
        missing = {use.key for use in self.samples} - {key for schema in schemas for key in (schema.id, schema.guid)}
        return {
            schema.subject for schema in former if schema.used_by and not missing.isdisjoint((schema.id, schema.guid))
        }

    def warn_of_missing(self, schemas: Iterable[SavedSchema], reason: str, warn: Callable[[str], object]) -> None:
        """Warns if a likely id is not among `schemas`."""
        known = {key for schema in schemas if not schema.is_earlier for key in (schema.id, schema.guid)}
        if missing := {str(use.key) for use in self.samples if use.is_likely and use.key not in known}:
            warn(
                f"the records seem to have schema ids ({words.names(missing)}) whose schemas are not in the file. "
                f"Another registry may have other schemas with these ids, and consumers then misread them. {reason}"
            )


class Rewriter:
    """Gives records the ids that their schemas have now. `restored` is the result of restore()."""

    def __init__(self, schemas: Sequence[SavedSchema], restored: Mapping[Place, SavedSchema]) -> None:
        schemas = [schema for schema in schemas if not schema.is_earlier]
        self._schemas = {schema.place: schema for schema in schemas}
        self._changes: dict[tuple[str, SchemaKey | None], tuple[SavedSchema, SchemaKey | None]] = {}
        for role in KEY, VALUE:
            # Two contexts can have the same id. The schema that the role uses comes last, and so takes precedence.
            for _, place in sorted((role in schema.used_by, schema.place) for schema in schemas):
                old = self._schemas[place]
                new = restored.get(place, old)
                self._changes[role, old.id] = old, new.id
                self._changes[role, old.guid] = old, new.guid or new.id
        self._parser: SchemaCache | None = None
        self._rewritten: Counter[tuple[str, SchemaKey, SchemaKey]] = Counter()
        self._doubted: Counter[tuple[str, SchemaKey]] = Counter()

    @property
    def changes_ids(self) -> bool:
        return any(old not in (None, new) for (_, old), (_, new) in self._changes.items())

    @property
    def may_change_keys(self) -> bool:
        return any(
            role == KEY and KEY in schema.used_by and old not in (None, new)
            for (role, old), (schema, new) in self._changes.items()
        )

    def rewrite(self, record: NewRecord) -> NewRecord:
        for use, frame in _frames(record):
            schema, new = self._changes.get((use.role, use.key), (None, None))
            if schema is None or new is None or new == use.key:
                continue
            if use.is_in_header or (use.role in schema.used_by and self._fits(schema, use, frame)):
                self._rewritten[use.role, use.key, new] += 1
                is_key = use.role == KEY
                data, headers = with_schema_key(getattr(record, use.role), record.headers or (), new, is_key=is_key)
                record = (record._replace(key=data) if is_key else record._replace(value=data))._replace(
                    headers=headers
                )
            else:
                self._doubted[use.role, use.key] += 1
        return record

    def _fits(self, schema: SavedSchema, use: Use, frame: Frame) -> bool:
        from pykbroker.workbench.registry.transfer.references import can_check, fits, parser_of

        self._parser = self._parser or parser_of(self._schemas)
        return fits(self._parser, schema.place, frame.payload, use.role) or (
            use.is_likely and not can_check(self._parser, schema)
        )

    def report(self, tell: Callable[[str], object], warn: Callable[[str], object]) -> None:
        """Passes to `tell` what was rewritten, and to `warn` which records may be misread."""
        for (role, old, new), count in self._rewritten.items():
            tell(f"rewrote the schema id {old} to {new} in {words.count(count, role)}, to match this registry")
        for (role, old), count in self._doubted.items():
            warn(
                f"left {words.count(count, role)} unchanged whose first bytes look like the schema id {old}, because "
                "the bytes may be other binary data. That schema has another id in this registry, so a deserializer "
                "would misread them"
            )
