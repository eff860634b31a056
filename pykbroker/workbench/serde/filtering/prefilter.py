"""Rules out records from their stored bytes, so that a filter with `= text` decodes only a few.

A record is ruled out if it lacks the text, and the filter would read it without a schema or with one that allow() has
accepted. So a record with an unknown schema id still reaches the filter. A damaged value may not.
"""

import re
from base64 import b64decode
from collections.abc import Callable, Collection, Iterator
from itertools import chain
from typing import TYPE_CHECKING, Final, cast
from uuid import UUID

from pykbroker.errors import MalformedFrame
from pykbroker.record.batch import BatchHeader
from pykbroker.record.reader import BatchRecord, iterate_payload
from pykbroker.record.runs import PartPattern, iterate_run, record_starts, split
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, Schema
from pykbroker.workbench.serde.decoding import Lookup
from pykbroker.workbench.serde.filtering.byte_search import ByteSearch
from pykbroker.workbench.serde.filtering.comparison import Comparison
from pykbroker.workbench.serde.filtering.literal import Literal
from pykbroker.workbench.serde.filtering.syntax import HEADERS, KEY, Condition
from pykbroker.workbench.serde.framing import (
    KEY_HEADER,
    NO_SCHEMA_PATTERN,
    VALUE_HEADER,
    Headers,
    frame_of,
    part_has_schema,
)

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.avro.schema import AvroSchema
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

_RUN_RECORDS: Final = 128  # are ruled out together
_MAX_SCHEMAS: Final = 100  # each one compiles a pattern again
_MIN_GAIN: Final = 3  # ruling out pays if it leaves at most one in this many records
_MAX_PAUSE_RECORDS: Final = 50_000
_BASE64: Final = re.compile(r"([A-Za-z0-9+/]{4})*[A-Za-z0-9+/]{2}([A-Za-z0-9+/][A-Za-z0-9+/=]|==)")
# Avro's bytes are read as Latin-1, and invalid text gets replacement characters.
_NOT_STORED_AS_UTF_8: Final = re.compile("[\x80-\xff\ud800-\udfff\ufffd]")
_JSON_IN_UTF_8: Final = b'{"'  # JSON with a schema may also be UTF-16

Prefix = tuple[bool, bytes]  # whether it is for keys, and the first bytes of the data of one schema


def needs_text(condition: Condition) -> bool:
    """Returns whether only a stored text or UUID, or an enum's symbol, can fulfil the condition."""
    literal, text = condition.literal, condition.literal.text
    # Even in quotes, a number can equal a decimal, which is shown as text but is not stored as text.
    readings = literal.boolean, Literal(text, is_quoted=False).number, literal.time, literal.duration
    if condition.operator != "=" or literal.is_null or any(reading is not None for reading in readings):
        return False
    is_hex_or_json = text.lstrip().startswith(("0x", "0X", "{", "["))
    # Invalid text is shown as an object with the field base64.
    is_base64 = condition.path[-1:] in (["base64"], [None]) and _BASE64.fullmatch(text)
    return bool(text) and not (is_hex_or_json or is_base64)


class Prefilter:
    """Serves one topic. At least one condition must fulfil needs_text().

    It rules out nothing while `is_ready` returns false. `prefixes` are those of the schemas that allow() has accepted.
    """

    def __init__(
        self,
        conditions: list[tuple[Condition, Comparison]],
        is_ready: Callable[[], bool],
        prefixes: Collection[Prefix] = (),
    ) -> None:
        self._texts = {condition.literal.text for condition, _ in conditions if needs_text(condition)}
        self._searches = [
            (comparison, needs_text(condition), _searches_of(condition))
            for condition, comparison in conditions
            if condition.operator in ("=", "!=")
        ]
        self._is_ready = is_ready
        # These are by whether it is the key, for the parts that the filter reads.
        self._prefixes: dict[bool, tuple[bytes, ...]] = {}
        self._patterns: dict[bool, PartPattern] = {}
        for is_key in {condition.part == KEY for condition, _ in conditions if condition.part != HEADERS}:
            self._set_prefixes(is_key, *(prefix for is_for_keys, prefix in prefixes if is_for_keys == is_key))
        self._headers = [(KEY_HEADER if is_key else VALUE_HEADER).encode() for is_key in self._prefixes]
        self._pause = 0  # the number of records that are still to be parsed without a test
        self._missed = 0  # the number of records since a test last paid

    @property
    def prefixes(self) -> list[Prefix]:
        return [(is_key, prefix) for is_key, prefixes in self._prefixes.items() for prefix in prefixes]

    def allow(self, data: bytes | None, headers: Headers, lookup: Lookup, *, is_key: bool) -> bool:
        """Accepts the schema of a key or value that the filter sees, if the decoder cannot make up the text with it.

        Returns whether data like this can be ruled out. Raises what `lookup` raises.
        """
        if data is None or is_key not in self._prefixes or data.startswith(self._prefixes[is_key]):
            return True
        if (frame := frame_of(data, headers, is_key=is_key)) is None or frame.is_in_header:
            return not part_has_schema(data, headers, is_key=is_key)
        if len(self._prefixes[is_key]) >= _MAX_SCHEMAS or not self._is_stored_by(schema := lookup(frame.key)):
            return False
        prefix = data[: len(data) - len(frame.payload)] + _JSON_IN_UTF_8 * (schema.TYPE == JSON)
        if prefix not in self._prefixes[is_key]:
            self._set_prefixes(is_key, *self._prefixes[is_key], prefix)
        return data.startswith(prefix)

    def forget_schemas(self) -> None:
        for is_key in self._prefixes:
            self._set_prefixes(is_key)

    def may_be_in(self, data: bytes) -> bool:
        """Returns False if `data` lacks a text that a match needs, and names no schema in a header.

        The filter tests its conditions in order, up to the first that fails. Until a value has equalled its text, a
        condition that is tested must see that text in any case, because its hint depends on that.
        """
        lower = data.lower()
        for comparison, is_needed, searches in self._searches:
            if any(search.may_be_in(lower) for search in searches):
                if not comparison.has_hit:
                    return True
            elif is_needed:
                return any(map(data.__contains__, self._headers))
        return True

    def pauses_for(self, count: int) -> bool:
        """Returns whether the caller should parse all of the next `count` records, because that is faster."""
        if self._pause < count:
            return False
        self._pause -= count
        self._missed += count
        return True

    def records(self, header: BatchHeader, payload: bytes) -> Iterator[BatchRecord]:
        """Yields the records of a decompressed batch that are not ruled out. Raises InvalidRecord."""
        try:
            starts = record_starts(payload)
        except IndexError, MalformedFrame:
            starts = [0]
        if (len(starts) - 1, starts[-1]) != (header.record_count, len(payload)):
            return iterate_payload(header, payload)  # which reports the damage
        runs = self.runs(payload, starts, range(header.record_count))
        return chain.from_iterable(iterate_run(header, payload, starts, run) for run in runs)

    def runs(self, payload: bytes, starts: list[int], indexes: range, direction: int = 1) -> Iterator[range]:
        """Yields the runs among `indexes` that are not ruled out, the last one first if `direction` is -1."""
        for run in split(indexes, _RUN_RECORDS)[::direction]:
            yield from self._select(payload, starts, run)[::direction]

    def _select(self, payload: bytes, starts: list[int], run: range) -> list[range]:
        if self.pauses_for(len(run)):
            return [run]
        if self._is_ready() and len(kept := self._kept(payload, starts, run)) * _MIN_GAIN <= len(run):
            self._pause = self._missed = 0
            return [range(index, index + 1) for index in sorted(kept)]
        self._missed += len(run)
        self._pause = min(self._missed, _MAX_PAUSE_RECORDS)  # so the pauses double
        return [run]

    def _kept(self, payload: bytes, starts: list[int], run: range) -> Collection[int]:
        try:
            kept = {index for pattern in self._patterns.values() for index in pattern.mismatches(payload, starts, run)}
        except IndexError, MalformedFrame:
            return run  # the parser reports the damage
        if self.may_be_in(payload[starts[run.start] : starts[run.stop]]):
            kept.update(index for index in run if self.may_be_in(payload[starts[index] : starts[index + 1]]))
        return kept

    def _set_prefixes(self, is_key: bool, *prefixes: bytes) -> None:
        self._prefixes[is_key] = prefixes
        self._patterns[is_key] = PartPattern(b"|".join([*map(re.escape, prefixes), NO_SCHEMA_PATTERN]), is_key=is_key)

    def _is_stored_by(self, schema: Schema) -> bool:
        """Returns whether a value of the schema can equal the texts only if it stores them.

        Avro is read with the writer's schema, which applies no default. An absent field of Protobuf is null, zero,
        empty or an enum's symbol, whichever default it declares.
        """
        if schema.TYPE == PROTOBUF:
            return not any(map(cast("ProtobufSchema", schema).may_make_up, self._texts))
        if schema.TYPE != AVRO:
            return schema.TYPE == JSON
        from pykbroker.workbench.schemas.avro.model import Enum

        types = cast("AvroSchema", schema).types.values()
        return all(self._texts.isdisjoint(each.symbols) for each in types if isinstance(each, Enum))


def _searches_of(condition: Condition) -> list[ByteSearch]:
    """Returns a search for each spelling of the literal."""
    text, uuid = condition.literal.text, condition.literal.uuid
    spellings = {text.lower(), str(UUID(bytes=uuid))} if uuid else {_fixed_piece(text)}
    data = b64decode(text) if _BASE64.fullmatch(text) else b""  # Protobuf's bytes are shown in base64
    return [ByteSearch(spelling, is_for_lower_case=True, other_form=data) for spelling in spellings]


def _fixed_piece(text: str) -> str:
    """Returns the longest piece whose bytes differ at most in ASCII's case, whatever the case and the outer spaces."""
    masked = "".join(char if char.isascii() or char.lower() == char.upper() else "\ufffd" for char in text.strip())
    return max(_NOT_STORED_AS_UTF_8.split(masked), key=len)
