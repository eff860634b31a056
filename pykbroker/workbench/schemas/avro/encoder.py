"""Encodes a value in Avro's binary encoding.

Each type gets its writer when the first value needs it. A record or a collection looks up the writers of its parts
only when it is written, so recursive types need no special case.

A decimal is never rounded. Bytes may be a string with one character for each byte. An omitted field gets its default,
or null if it is nullable.
"""

from collections.abc import Callable, Mapping
from functools import cached_property
from typing import Any, Final, NamedTuple, TypeAlias

from pykbroker.workbench.schemas.avro.branches import (
    CHARACTERS_PER_STEP,
    Branches,
    is_optional,
    reading_steps,
    sole_branches,
)
from pykbroker.workbench.schemas.avro.logical import is_unconverted_decimal, looks_like_number
from pykbroker.workbench.schemas.avro.model import (
    NO_DEFAULT,
    Collection,
    Field,
    Node,
    RecordSchema,
    Union,
    describe,
    shorten,
)
from pykbroker.workbench.schemas.avro.paths import LimitError, too_deep, within
from pykbroker.workbench.schemas.avro.scalars import Form, mismatch, scalar_encoder, show, utf8, varint
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, MAX_VALUE_ITEMS, DataError

MAX_ENCODED_BYTES: Final = 100 * 2**20  # defaults can make a value much larger than its input

_Writer: TypeAlias = Callable[["_Encoder", Any, int], None]  # takes the encoder, the value and the depth


class _Encoded(NamedTuple):
    data: bytes
    losses: int  # the number of parts that were rounded


def encode(root: Node, value: Any, form: Form) -> bytes:
    """Returns the bytes of `value`. Raises DataError."""
    encoder = _Encoder()
    _writer(root, form)(encoder, value, 0)
    return bytes(encoder.out)


def _writer(node: Node, form: Form) -> _Writer:
    write: _Writer | None = node.prepared.get(form)
    if write is None:
        if isinstance(node, Union):
            write = _named_branch_writer(node) if form is Form.STANDARD else _union_writer(node, form)
        elif isinstance(node, RecordSchema):
            write = _record_writer(node, form)
        elif isinstance(node, Collection):
            write = _collection_writer(node, form)
        else:
            write = _scalar_writer(node, form)
        node.prepared = {**node.prepared, form: write}
    return write


def _scalar_writer(node: Node, form: Form) -> _Writer:
    encode_scalar = scalar_encoder(node, form)

    def write(encoder: _Encoder, value: Any, depth: int) -> None:
        data, is_exact = encode_scalar(value)
        out = encoder.out
        if is_exact and len(out) + len(data) <= MAX_ENCODED_BYTES:
            out += data  # this saves a call for nearly every field
        else:
            encoder.append(data, not is_exact)

    return write


def _record_writer(record: RecordSchema, form: Form) -> _Writer:
    names, allows_other_keys = frozenset(record.fields), form is Form.DEFAULT
    fields: list[tuple[str, _Writer]] | None = None

    def write(encoder: _Encoder, value: Any, depth: int) -> None:
        nonlocal fields
        if depth >= MAX_VALUE_DEPTH:
            raise too_deep()
        if not isinstance(value, (dict, Mapping)):  # the test for dict is much faster
            raise mismatch(record, value)
        encoder.count(len(names))
        if not (allows_other_keys or names.issuperset(value)):
            raise _no_field(record, next(key for key in value if key not in names))
        if fields is None:
            fields = [(name, _writer(field.type, form)) for name, field in record.fields.items()]
        depth += 1
        try:
            for name, write_field in fields:
                if name in value:
                    write_field(encoder, value[name], depth)
                elif form is Form.STANDARD:
                    raise DataError("the field is missing; Avro's JSON encoding needs even a field with a default")
                else:
                    _write_omitted(encoder, record.fields[name], depth)
        except DataError as error:
            raise within(name, error) from None

    return write


def _write_omitted(encoder: _Encoder, field: Field, depth: int) -> None:
    if not is_optional(field):
        raise DataError(f"the field is missing and has no default; give a value of {describe(field.type)}")
    try:
        _writer(field.type, Form.DEFAULT)(encoder, None if field.default is NO_DEFAULT else field.default, depth)
    except LimitError:
        raise
    except DataError as error:
        raise DataError(f"the field is missing and its default is invalid ({error}); give a value") from None


def _collection_writer(node: Collection, form: Form) -> _Writer:
    is_map = node.kind == "map"
    types: Any = (dict, Mapping) if is_map else (list, tuple)

    def write(encoder: _Encoder, value: Any, depth: int) -> None:
        if depth >= MAX_VALUE_DEPTH:
            raise too_deep()
        if not isinstance(value, types):
            raise mismatch(node, value)
        encoder.count(len(value))
        if value:
            encoder.append(varint(len(value)))
        write_item = _writer(node.item, form)
        for key, item in value.items() if is_map else enumerate(value):
            if is_map:
                if not isinstance(key, str):
                    raise DataError(f"the keys of a map are strings, but got {show(key)}")
                data = utf8(key)
                encoder.append(varint(len(data)) + data)
            try:
                write_item(encoder, item, depth + 1)
            except DataError as error:
                raise within(key, error) from None
        encoder.append(b"\0")

    return write


def _union_writer(union: Union, form: Form) -> _Writer:
    positions = sole_branches(union) if form is Form.VALUE else {}
    by_type = {each: (varint(at), _writer(union.branches[at], form)) for each, at in positions.items()}

    def write(encoder: _Encoder, value: Any, depth: int) -> None:
        sole = by_type.get(type(value))
        # A long string counts towards the work limit, even if it has only one branch.
        if sole is None or (type(value) is str and len(value) >= CHARACTERS_PER_STEP):
            encoder.union(union, value, form, depth)
        else:
            encoder.append(sole[0])
            sole[1](encoder, value, depth)

    return write


def _named_branch_writer(union: Union) -> _Writer:
    def write(encoder: _Encoder, value: Any, depth: int) -> None:
        named = {"null": None} if value is None else value
        if not (isinstance(named, dict) and len(named) == 1 and named.keys() <= union.positions.keys()):
            raise DataError(f'{show(value)} names no branch of {describe(union)}; write it as {{"BRANCH": VALUE}}')
        [(label, inner)] = named.items()
        encoder.append(varint(union.positions[label]))
        _writer(union.branches[union.positions[label]], Form.STANDARD)(encoder, inner, depth)

    return write


class _Encoder:
    """Holds the bytes and the limits of one value, and selects the branches of its unions."""

    def __init__(self) -> None:
        self.out = bytearray()
        self._losses = 0
        self._items = 0
        self._steps = 0
        # Caches the result for each union and value, because nested unions would otherwise take exponential time. An
        # entry keeps its value alive, so that the value's id() is not reused.
        self._results: dict[tuple[Union, int, Form], tuple[Any, _Encoded | DataError]] = {}
        self._open_choices = 0

    def append(self, data: bytes, losses: int = 0) -> None:
        if len(self.out) + len(data) > MAX_ENCODED_BYTES:
            raise LimitError(f"the encoded value has more than {MAX_ENCODED_BYTES:,} bytes")
        self.out += data
        self._losses += losses

    def count(self, items: int) -> None:
        self._items += items
        if self._items > MAX_VALUE_ITEMS:
            raise LimitError(f"the value has too many fields and items; the limit is {MAX_VALUE_ITEMS:,}")

    def _spend(self, steps: int) -> None:
        self._steps += steps
        if self._steps > MAX_VALUE_ITEMS:
            raise LimitError('selecting the branches of unions takes too many steps; name them, as in {"string": "x"}')

    @cached_property
    def _branches(self) -> Branches:
        return Branches(self._spend)

    def union(self, union: Union, value: Any, form: Form, depth: int) -> None:
        """Writes `value` as a branch of the union.

        It takes the branch that the value names. Otherwise it takes the most suitable of the branches that round the
        fewest parts of the value.
        """
        named = None if form is Form.DEFAULT else self._branches.named(union, value)
        options = [(position, value) for position in self._branches.candidates(union, value, form)]
        if named:
            options.insert(0, named)
        if not options:
            options = [(self._closest(union, value), value)]
        if len(options) == 1:
            position, inner = options[0]
            self.append(varint(position))
            _writer(union.branches[position], form)(self, inner, depth)
            return
        key = (union, id(value), form)
        if key in self._results:
            result = self._results[key][1]
        else:
            self._open_choices += 1
            result = self._choose(union, value, options, form, depth, is_named=named is not None)
            self._open_choices -= 1
            if self._open_choices and isinstance(value, Mapping | list | tuple):
                self._results[key] = value, result
        if isinstance(result, DataError):
            raise DataError(result.problem, result.path)
        self.append(*result)

    def _choose(
        self, union: Union, value: Any, options: list[tuple[int, Any]], form: Form, depth: int, *, is_named: bool
    ) -> _Encoded | DataError:
        start, losses = len(self.out), self._losses
        best: _Encoded | None = None
        errors: list[DataError] = []
        for attempt, (position, inner) in enumerate(options):
            items = self._items
            try:
                _writer(union.branches[position], form)(self, inner, depth)
            except LimitError:
                raise
            except DataError as error:
                if union.branches[position].kind != "null":
                    errors.append(error)
            else:
                if best is None or self._losses - losses < best.losses:
                    best = _Encoded(varint(position) + self.out[start:], self._losses - losses)
                if best.losses == 0 or form is Form.DEFAULT or (is_named and attempt == 0):
                    break
            finally:
                written = len(self.out) - start
                del self.out[start:]
                self._losses = losses
            # The items of a discarded attempt count towards the work limit, not towards the value's limit on items.
            self._spend(1 + self._items - items + written // 1000 + reading_steps(inner))
            self._items = items
        if best is not None:
            return best
        deepest = max(errors, key=lambda error: error.path.count(".") + error.path.count("[") + bool(error.path))
        return deepest if deepest.path or is_named or len(errors) == 1 else _no_branch(union, value)

    def _closest(self, union: Union, value: Any) -> int:
        """Returns the position of the record that shares the most field names with `value`, or of an ignored decimal.

        That branch's error best explains why no branch takes the value. Raises DataError if there is no such branch.
        """
        shared: dict[int, int] = {}
        for position, branch in enumerate(union.branches if isinstance(value, Mapping) else ()):
            self._spend(1 + len(branch.fields) if isinstance(branch, RecordSchema) else 1)
            if isinstance(branch, RecordSchema):
                shared[position] = sum(name in value for name in branch.fields)
        if looks_like_number(value):
            shared = {at: 1 for at, branch in enumerate(union.branches) if is_unconverted_decimal(branch)}
        if len(shared) == 1 or any(shared.values()):
            return max(shared, key=shared.__getitem__)
        raise _no_branch(union, value)


def _no_field(record: RecordSchema, key: Any) -> DataError:
    names = shorten(", ".join(name[:100] for name, _ in zip(record.fields, range(100), strict=False)))
    problem = DataError(f"the {describe(record)} has no such field; its fields are: {names or 'none'}")
    return within(key if isinstance(key, str) else show(key), problem)


def _no_branch(union: Union, value: Any) -> DataError:
    return DataError(f"{show(value)} fits no branch of {describe(union)}")
