"""Makes the records of one run. All front ends use it. Its functions block, and raise ValueError."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from importlib import import_module
from itertools import batched, chain, count, cycle, islice, repeat
from json.encoder import encode_basestring
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pykbroker.text import json_text, words
from pykbroker.text.near_names import closest
from pykbroker.workbench.generating import rule_values
from pykbroker.workbench.generating.draws import ITEM, Draw, Draws
from pykbroker.workbench.generating.rules import Keys, Rule, parse, parts_of
from pykbroker.workbench.loading.content import Rows
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, DataError
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.encoders import Encoders
from pykbroker.workbench.serde.json_file import Row
from pykbroker.workbench.serde.options import FrontEnd, ReadOptions
from pykbroker.workbench.serde.record import NewRecord, new_record

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder

DEFAULT_COUNT: Final = 10
MAX_SEED: Final = 2**31 - 1
_BLOCK_RECORDS: Final = 200
_ATTEMPTS: Final = 300  # to draw a record that fits the constraints of its schema
_MAX_NAME_DEPTH: Final = 20
_FORMATS: Final = {AVRO: "avro", PROTOBUF: "protobuf", JSON: "json_schema"}


class Recipe(NamedTuple):
    """`rules` has the text of each field's rule, and `key` names a field. A `total` of None never ends.

    `first` is the {n} of the first record. With `over`, the times are spread over so many past milliseconds.
    """

    rules: Mapping[str, str]
    seed: int
    total: int | None = DEFAULT_COUNT
    key: str | None = None
    first: int = 1
    over: int | None = None


def key_topics(rules: Mapping[str, str]) -> list[str]:
    """Returns the topics that the rules name with `keys:`. It checks what can be checked without a schema."""
    parts = (part for rule in _parsed(rules).values() for part in parts_of(rule))
    return list(dict.fromkeys(part.topic for part in parts if isinstance(part, Keys)))


def first_number(offsets: Iterable[tuple[int, int]]) -> int:
    """Returns the first {n} for a topic with these start and end offsets, so that a second run repeats no key.

    That is one more than the records it has ever had, because the remaining ones may have the highest numbers.
    """
    pairs = list(offsets)
    return 1 + sum(end for _, end in pairs) if any(start < end for start, end in pairs) else 1


def _now() -> int:
    return time.time_ns() // 1_000_000


class Generator:
    """The constructor checks the rules, so that one which cannot work is rejected before the first write.

    `encoders` come from encoders_for_rows(). `keys_of` returns a topic's live_keys(). `now` returns milliseconds.
    """

    def __init__(
        self,
        recipe: Recipe,
        encoders: Encoders,
        keys_of: Callable[[str], list[Any]],
        front_end: FrontEnd,
        now: Callable[[], int] = _now,
    ) -> None:
        self._recipe, self._front_end, self._now = recipe, front_end._replace(time_option="over"), now
        self._encoder, key_encoder = encoders
        self._time = self._started = now()
        rules = _parsed(recipe.rules)
        if not (rules or self._encoder):
            raise ValueError(f"there is nothing to generate: give a rule for each field, or {front_end.name('schema')}")
        if recipe.over and not recipe.total:
            raise ValueError(f"{front_end.name('over')} needs {front_end.name('count')}")
        self._draws = Draws(recipe.seed, self._times)
        ends = [recipe.first, recipe.first + (recipe.total or 1) - 1]
        values = rule_values.RuleValues(self._draws, ends, cache(keys_of))
        self._rows = (
            _SchemaRows(self._encoder, rules, recipe, values, self._draws, front_end) if self._encoder else None
        )
        self._json = None if self._rows else _JsonRows(rules, recipe.key, values)
        self._encode_key: Callable[[Any], bytes | None] = json_text.to_bytes
        if key_encoder and recipe.key:
            self._encode_key = _key_encoding(key_encoder, recipe.key, front_end)

    def _times(self, numbers: Sequence[int]) -> list[int]:
        _, _, total, _, first, over = self._recipe
        if not (over and total):
            return [self._time] * len(numbers)
        return [self._started - over + over * (number - first + 1) // total for number in numbers]

    def records(self, pace: Callable[[Iterable[int]], Iterable[int]] | None = None) -> Iterator[NewRecord]:
        """Returns the records, once. `pace` delays the number of each, which then gets the time at which it is due."""
        first, total = self._recipe.first, self._recipe.total
        numbers = count(first) if total is None else range(first, first + total)
        blocks = zip(pace(numbers)) if pace else batched(numbers, _BLOCK_RECORDS, strict=False)
        return chain.from_iterable(map(self._block, blocks))

    def _block(self, numbers: Sequence[int]) -> Iterator[NewRecord]:
        self._time, nothing = self._now(), repeat(None)
        rows = self._rows or self._json
        assert rows is not None
        values, keys = rows.draw(numbers)
        encoded = map(self._encode_key, keys) if self._recipe.key else nothing
        times = self._times(numbers) if self._recipe.over else nothing
        return map(new_record, zip(values, encoded, nothing, nothing, times, nothing, strict=False))

    def content(self, rules: WriteRules, pace: Callable[[Iterable[int]], Iterable[int]] | None = None) -> Rows:
        """Returns the records for loading's write_file(). They are made while they are written."""
        records = self.records(pace)
        first = [next(records)]
        has_event_time = bool(self._recipe.over)
        rows = chain(first, records)
        return Rows(
            rows, rules, self._front_end, extremes=lambda: first, has_event_time=has_event_time, is_streamed=True
        )

    def shown(self, record: NewRecord) -> str:
        """Returns a record's value as the JSON that `consume --decode` prints and `produce` reads."""
        assert record.value is not None
        if self._encoder is None:
            return record.value.decode()
        return json_text.dumps(self._encoder.decode(record.value)).decode()


@contextmanager
def _naming(name: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise ValueError(f"the rule for {words.name(name)}: {error}") from None


def _parsed(rules: Mapping[str, str]) -> dict[str, Rule]:
    parsed = {}
    for name, text in rules.items():
        with _naming(name):
            steps = name.split(".")
            if not all(steps) or len(steps) > _MAX_NAME_DEPTH or "[" in name:
                raise ValueError("that is no field. A nested one is written address.city, also within a schema's list")
            if outer := next((own for at in range(len(steps)) if (own := ".".join(steps[:at])) in rules), None):
                raise ValueError(f"{words.name(outer)} has a rule too")
            parsed[name] = parse(text)
    return parsed


def _named(name: str, draw: Draw) -> Draw:
    def named(numbers: Sequence[int]) -> list[Any]:
        with _naming(name):
            return draw(numbers)

    return named


def _put(tree: dict[str, Any], path: Sequence[str], leaf: object) -> None:
    for name in path[:-1]:
        tree = tree.setdefault(name, {})
    tree[path[-1]] = leaf


def _require_key(key: str, names: Iterable[str]) -> None:
    if key not in (names := list(names)):
        near = closest(key, names)
        advice = f"did you mean {near[0]}?" if near else f"there is {words.names(names, 20) or 'none'}"
        raise ValueError(f"the key must be a field at the top level, and {words.name(key)} is not; {advice}")


def _key_encoding(encoder: Encoder, name: str, front_end: FrontEnd) -> Callable[[Any], bytes | None]:
    from pykbroker.workbench.serde.schema_records import ValueEncoder

    keys = ValueEncoder(encoder, ReadOptions(front_end=front_end.without_options), name=name)
    return lambda value: keys.of_json_field(_KeyRow(0, {name: value}, None), name)


class _KeyRow(Row):
    place = "a record"


class _JsonRows:
    """Makes JSON objects without a schema, by filling the rules' JSON into one template."""

    def __init__(self, rules: dict[str, Rule], key: str | None, values: rule_values.RuleValues) -> None:
        tree: dict[str, Any] = {}
        for name, rule in rules.items():
            with _naming(name):
                _put(tree, name.split("."), _named(name, values.of_field(name, rule, rule_values.JSON).draw))
        self._draw = {name: _json_draw(own) for name, own in tree.items()}
        self._template, self._key = _template(tree), key
        if key:
            _require_key(key, tree)

    def draw(self, numbers: Sequence[int]) -> tuple[list[bytes], Iterable[Any]]:
        columns = {name: draw(numbers) for name, draw in self._draw.items()}
        values = list(map(str.encode, map(self._template.__mod__, zip(*columns.values(), strict=True))))
        return values, map(_json_key, columns.get(self._key or "", ()))


def _template(names: Iterable[str]) -> str:
    return "{" + ",".join(encode_basestring(name).replace("%", "%%") + ":%s" for name in names) + "}"


def _json_draw(node: Draw | dict[str, Any]) -> Draw:
    if not isinstance(node, dict):
        return node
    fill, draws = _template(node).__mod__, list(map(_json_draw, node.values()))
    return lambda numbers: list(map(fill, zip(*(draw(numbers) for draw in draws), strict=True)))


def _json_key(text: str) -> Any:
    return text[1:-1] if text[0] == '"' and "\\" not in text else json_text.loads(text.encode())


class _SchemaRows:
    """Makes the values of a schema. A field without a rule gets a value of its type."""

    def __init__(
        self,
        encoder: Encoder,
        rules: dict[str, Rule],
        recipe: Recipe,
        values: rule_values.RuleValues,
        draws: Draws,
        front_end: FrontEnd,
    ) -> None:
        from pykbroker.workbench.generating import fields

        self._encoder, self._key = encoder, recipe.key
        self._fixed: dict[str, list[Any]] = {}  # the values that a rule must give in turn while it is checked
        names = [name.partition(".")[0] for name in (*rules, *filter(None, [recipe.key]))]
        columns = encoder.schema.columns(names, message=encoder.message)
        if columns.whole.has("array") and not columns.fields:
            columns = fields.fields_in(columns.whole, "the schema") if rules else columns
        tree: dict[str, Any] = {}
        samples = {}
        for name, rule in rules.items():
            with _naming(name):
                path, column = fields.find(columns, name)
                if (item := fields.item_of(column)) and not values.gives_lists(name, rule):
                    path, column = [*path, ITEM], item
                draw, samples[name] = values.of_field(name, rule, fields.form_of(name, column, encoder, front_end))
            _put(tree, path, self._fixable(name, _named(name, draw)))
        self._is_plain_key = False
        if recipe.key:
            _require_key(recipe.key, [*columns.fields, *tree])
            tree.setdefault(recipe.key, {})
            own = columns.fields.get(recipe.key)
            self._is_plain_key = bool(own and {each.kind for each in own.types} <= {"null", "integer", "text"})
        module = import_module(f"{__package__}.{_FORMATS[encoder.schema.TYPE]}")
        self._fixed = {name: own for name, own in samples.items() if own}
        self._draw: Draw = module.draw_of(encoder.schema, encoder.message, tree or None, draws)
        self._encode_all = module.block_encoder(encoder) if encoder.schema.TYPE == AVRO else None
        if self._draw is None:
            wanted = f" that has {words.names(tree)}" if tree else ""
            raise ValueError(f"no value of {words.name(encoder.subject)}{wanted} was found")
        for name, own_samples in samples.items():
            for sample in own_samples:
                self._fixed = {name: [sample]}
                self._fitting(recipe.first)
        self._fixed = {}

    def _fixable(self, name: str, draw: Draw) -> Draw:
        def fixable(numbers: Sequence[int]) -> list[Any]:
            return list(islice(cycle(self._fixed[name]), len(numbers))) if name in self._fixed else draw(numbers)

        return fixable

    def draw(self, numbers: Sequence[int]) -> tuple[list[bytes], Iterable[Any]]:
        rows = self._draw(numbers)
        values = self._encoded(rows, numbers)
        return values, map(self._key_of, rows, values)

    def _encoded(self, rows: list[Any], numbers: Sequence[int]) -> list[bytes]:
        """Encodes the rows, and replaces those that do not fit."""
        values: list[bytes] = []
        if self._encode_all:
            with suppress(DataError):  # the loop finds the row
                return list(self._encode_all(rows))
        for at, row in enumerate(rows):
            try:
                values.append(self._encoder.encode(row))
            except DataError:
                rows[at], data = self._fitting(numbers[at])
                values.append(data)
        return values

    def _fitting(self, number: int) -> tuple[Any, bytes]:
        for _ in range(_ATTEMPTS):
            (row,) = self._draw([number])
            try:
                return row, self._encoder.encode(row)
            except DataError as error:
                problem = error
        raise ValueError(f"a value does not fit {words.name(self._encoder.subject)}: {problem}")

    def _key_of(self, row: Any, data: bytes) -> Any:
        """Returns the key's field as `consume --decode` shows it, so that `produce` would give the same key."""
        if self._is_plain_key and type(row) is dict and type(value := row[self._key]) in (str, int):
            return value
        return self._encoder.decode(data).get(self._key)
