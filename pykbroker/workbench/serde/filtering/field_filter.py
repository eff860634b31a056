"""Selects records by the fields of their decoded values, as in `customer.id = 7 and price > 10`.

Its notices go to standard error in consume, to `notices` over HTTP, and into the kit's TimeoutError or its notices.
"""

import json
from collections.abc import Callable, Collection, Iterator
from typing import Any

from pykbroker.workbench.schemas.typed import Branch
from pykbroker.workbench.serde.data_types import NO_TYPES, TopicTypes
from pykbroker.workbench.serde.decoding import Decoded, Lookup, decode, without_schema
from pykbroker.workbench.serde.filtering.comparison import Comparison, Raw
from pykbroker.workbench.serde.filtering.notice import Findings, Notice
from pykbroker.workbench.serde.filtering.paths import Path
from pykbroker.workbench.serde.filtering.plain import decode_plain, json_fault, parse_fields
from pykbroker.workbench.serde.filtering.prefilter import Prefilter, Prefix, needs_text
from pykbroker.workbench.serde.filtering.syntax import HEADERS, KEY, VALUE, Condition, parse
from pykbroker.workbench.serde.framing import Headers, part_has_schema
from pykbroker.workbench.serde.record import name_bytes
from pykbroker.workbench.serde.shown import header_number

FIRST_RECORDS = 50  # are always decoded, for the notices
_MAX_PROBLEMS = 3
_LONG_BYTES = 8
_NOT_JSON = "not JSON"  # a kind of problem
_WITH_FIELDS = (dict, list, Branch)

Decode = Callable[[bool], Decoded]  # returns the key for true and the value for false, decoded with `is_typed`


class FieldFilter:
    """Conditions that must all hold. manual/records.md and its reference describe them.

    A filter remembers what it saw in the records, so use one for each search, and show its notices() to the user.
    """

    def __init__(self, *texts: str) -> None:
        """Parses the filters in `texts`. Raises ValueError."""
        self.examined = 0
        self._tests = [_Test(condition) for text in texts for condition in parse(text)]
        parts = {test.condition.part for test in self._tests}
        self._reads_key, self._reads_value = KEY in parts, VALUE in parts
        self._reads_only_fields = parts == {VALUE} and all(test.condition.path for test in self._tests)

    def matches(
        self, key: bytes | None, value: bytes | None, headers: Headers, lookup: Lookup, types: TopicTypes = NO_TYPES
    ) -> bool:
        """Returns whether a record matches."""
        if not self.reads_any(*types) and (is_match := self.matches_plain(key, value, headers)) is not None:
            return is_match

        def decoded(is_key: bool) -> Decoded:
            data, declared = (key, types.key) if is_key else (value, types.value)
            return decode(data, headers, lookup, is_key=is_key, is_typed=True, declared=declared)

        return self.accepts(key, value, headers, decoded)

    @property
    def has_doubt(self) -> bool:
        """Returns whether any record may still disprove a notice, such as that no record has a field."""
        return any(test.has_doubt for test in self._tests)

    def prefilter(self, prefixes: Collection[Prefix] = ()) -> Prefilter | None:
        """Returns a new prefilter, or None if no condition needs a stored text. Check reads_any() first.

        It waits for the first records and the end of all doubts, unless it gets the `prefixes` of one that has waited.
        """

        def is_ready() -> bool:
            return bool(prefixes) or (self.examined >= FIRST_RECORDS and not self.has_doubt)

        if not any(needs_text(test.condition) for test in self._tests):
            return None
        return Prefilter([(test.condition, test.comparison) for test in self._tests], is_ready, prefixes)

    def reads_any(self, key_type: object, value_type: object) -> bool:
        """Returns whether a condition reads a part for which the caller has a declared type or a given schema."""
        return bool((key_type and self._reads_key) or (value_type and self._reads_value))

    def reads_schema(self, key: bytes | None, value: bytes | None, headers: Headers) -> bool:
        """Returns whether a condition reads a part of this record that names or contains a schema."""
        return (self._reads_value and part_has_schema(value, headers)) or (
            self._reads_key and part_has_schema(key, headers, is_key=True)
        )

    def matches_plain(self, key: bytes | None, value: bytes | None, headers: Headers) -> bool | None:
        """Returns whether a record matches, or None if that depends on a schema. Check reads_any() first.

        This is faster than accepts(). A record for which it returns None does not count as examined.
        """
        if self.reads_schema(key, value, headers):
            return None
        if not (self._reads_only_fields and value) or (fields := parse_fields(value)) is None:
            return self.accepts(key, value, headers, lambda is_key: decode_plain(key if is_key else value))
        self.examined += 1  # the most common case of accepts()
        is_match = True
        for test in self._tests:
            if is_match or test.has_doubt:
                is_match &= test.holds_in(fields)
        return is_match

    def accepts(self, key: bytes | None, value: bytes | None, headers: Headers, decoded: Decode) -> bool:
        """Returns whether a record matches. It calls `decoded` at most once for the key and once for the value."""
        self.examined += 1
        parts: dict[str, Decoded] = {}
        is_match = True
        for test in self._tests:
            part = test.condition.part
            if not is_match and not test.has_doubt:
                continue
            if part == HEADERS:
                is_match &= test.holds_for_headers(headers)
                continue
            if part not in parts:
                parts[part] = decoded(part == KEY)
            is_match &= test.holds_for(key if part == KEY else value, parts[part])
        return is_match

    def needs_schema(self, decoded: Decoded, *, is_key: bool) -> bool:
        """Returns whether a key or value that failed to decode prevents the record from matching."""
        return any(
            test.needs_schema(decoded) for test in self._tests if test.condition.part == (KEY if is_key else VALUE)
        )

    def notices(self, *, with_decoding: bool = True) -> list[Notice]:
        """Returns the notices about the records so far. `with_decoding` adds why some could not be decoded."""
        notices = [notice for at, test in enumerate(self._tests) for notice in test.notices(at) if self.examined]
        if with_decoding:
            problems = [problem for test in self._tests for problem in test.decoding_problems]
            notices += [Notice(f"A record that cannot be decoded does not match. {problem}") for problem in problems]
            notices += [Notice(test.decoding_doubt) for test in self._tests if test.decoding_doubt]
        return list({notice.text: notice for notice in notices}.values())

    def resolved(self) -> list[str]:
        """Returns the doubts that the records so far have disproved."""
        return [doubt for at, test in enumerate(self._tests) for doubt in test.resolved(at)]

    def findings(self) -> str:
        """Returns what matches_plain() has seen, for merge(). The text is empty if no record was examined.

        It is JSON in ASCII, because a field's name may have half a surrogate pair, which a broker call rejects.
        """
        return json.dumps([test.findings() for test in self._tests]) if self.examined else ""

    def merge(self, findings: str) -> None:
        """Adds the findings of a filter with the same conditions, so that notices() also covers its records."""
        if findings:
            self.examined = max(self.examined, 1)
            for test, other in zip(self._tests, json.loads(findings), strict=True):
                test.merge(Findings(*other))


class _Test:
    """Applies one condition to records."""

    def __init__(self, condition: Condition) -> None:
        self.condition = condition
        self.decoding_problems: list[str] = []
        self.decoding_doubt: str | None = None
        self._path = Path(condition.path)
        self.comparison = Comparison(condition)
        self._has_seen_fields = False

    @property
    def has_doubt(self) -> bool:
        """Returns whether a record can still disprove a notice, even if it fails another condition."""
        comparison = self.comparison
        return not (self._path.is_found and comparison.has_same_kind) or bool(
            comparison.doubt and not comparison.has_hit
        )

    def needs_schema(self, decoded: Decoded) -> bool:
        """Returns false if the data can be compared as Java's Long, which often starts like a schema id."""
        if not decoded.problem:
            return False
        may_be_long = len(decoded.value) == _LONG_BYTES and (
            decoded.key == 0 or self.condition.literal.number is not None
        )
        return bool(self.condition.path or decoded.type) or not may_be_long

    def holds_for(self, data: bytes | None, decoded: Decoded) -> bool:
        self.decoding_doubt = self.decoding_doubt or decoded.doubt
        if decoded.problem and self.needs_schema(decoded):
            if decoded.problem not in self.decoding_problems and len(self.decoding_problems) < _MAX_PROBLEMS:
                self.decoding_problems.append(decoded.problem)
            return False
        if decoded.problem and decoded.key:
            self.comparison.doubt = f"{self.condition.field} is read as a 64-bit integer. {decoded.problem}"
        if not self.condition.path:
            return self.holds_in(decoded.value if data is None or decoded.has_schema else Raw(data, decoded.value))
        if isinstance(decoded.value, _WITH_FIELDS):
            return self.holds_in(decoded.value)
        problems = self.comparison.problems
        if data and not decoded.has_schema and _NOT_JSON not in problems and (fault := json_fault(data)):
            problems[_NOT_JSON] = f"Records that are not valid JSON have no fields, so they do not match. One {fault}."
        return False

    def holds_in(self, root: Any) -> bool:
        self._has_seen_fields = True
        values = self._path.values(root)
        return self.comparison.holds(values[0]) if len(values) == 1 else any(map(self.comparison.holds, values))

    def holds_for_headers(self, headers: Headers) -> bool:
        """Tests each header with the name, because a name may be repeated."""
        pairs = [(name_bytes(name).decode(errors="replace"), data) for name, data in headers]
        wanted = [{name: _header(name, data)} for name, data in pairs if self.condition.path[:1] in ([name], [None])]
        self._has_seen_fields = True
        roots: list[Any] = wanted or [dict(pairs)]
        values = [value for root in roots for value in self._path.values(root)]
        return any(map(self.comparison.holds, values))

    def notices(self, at: int) -> Iterator[Notice]:
        condition, comparison = self.condition, self.comparison
        if not self._path.is_found:
            if condition.path:
                advice = self._path.advice() if self._has_seen_fields else " No record was decoded to fields."
                noun = "header" if condition.part == HEADERS else "field"
                yield Notice(f"No record has the {noun} {condition.field}.{advice}", f"field-{at}")
        elif comparison.mismatch and not comparison.has_same_kind:
            yield Notice(comparison.mismatch, f"kind-{at}")
        elif comparison.doubt and not comparison.has_hit and comparison.problems.keys() <= {_NOT_JSON}:
            yield Notice(comparison.doubt, f"literal-{at}")
        yield from map(Notice, comparison.problems.values())

    def resolved(self, at: int) -> Iterator[str]:
        if self._path.is_found:
            yield f"field-{at}"
        if self.comparison.has_same_kind:
            yield f"kind-{at}"
        if self.comparison.has_hit:
            yield f"literal-{at}"

    def findings(self) -> Findings:
        path, comparison = self._path, self.comparison
        of_path = path.is_found, path.deepest, [] if path.is_found else sorted(path.names)
        doubts = comparison.has_hit, comparison.doubt, comparison.has_same_kind, comparison.mismatch
        return Findings(self._has_seen_fields, *(of_path + doubts), comparison.problems)

    def merge(self, other: Findings) -> None:
        self._has_seen_fields |= other.has_seen_fields
        self._path.merge(other)
        self.comparison.merge(other)


def _header(name: str, data: bytes | None) -> Raw | None:
    return None if data is None else Raw(data, without_schema(data).value, header_number(name, data))
