"""Draws the values of a rule. A rule makes texts, and a Form turns them into JSON or into the value of a field."""

from collections.abc import Callable, Sequence
from datetime import UTC, date, datetime, time
from decimal import Decimal
from functools import lru_cache
from json.encoder import encode_basestring
from typing import Any, Final, NamedTuple

from pykbroker.system.installation import install_command
from pykbroker.text import json_text, words
from pykbroker.text.near_names import most_similar
from pykbroker.workbench.generating.draws import Draw, Draws, constant, converted, moment_text
from pykbroker.workbench.generating.rules import (
    Choice,
    Constant,
    Dates,
    Keys,
    Placeholder,
    Range,
    Rule,
    Template,
    decimal_text,
)

_OWN_PLACEHOLDERS: Final = ("n", "uuid", "now")
_CHECKED_KEYS: Final = 20
_CACHED_VALUES: Final = 10_000  # of a range

Convert = Callable[[str], Any]


class Form(NamedTuple):
    """Converts the text of each kind of value. `nested` gets JSON, and `time` gets milliseconds. Raises ValueError."""

    text: Convert
    integer: Convert
    real: Convert
    boolean: Convert
    null: Convert
    nested: Convert
    time: Callable[[int], Any]

    def for_text(self) -> Form:
        """Returns the form in which everything but null is text."""
        text = self.text
        return Form(text, text, text, text, self.null, text, lambda milliseconds: text(moment_text(milliseconds)))

    def of(self, value: Any) -> Any:
        """Converts a key, or a value of Faker."""
        if isinstance(value, datetime):
            return self.time(round(value.replace(tzinfo=value.tzinfo or UTC).timestamp() * 1000))
        if isinstance(value, str | date | time):
            return self.text(value if isinstance(value, str) else value.isoformat())
        if isinstance(value, Decimal):
            return self.real(f"{value:f}")
        kinds = {bool: self.boolean, int: self.integer, float: self.real, type(None): self.null}
        try:
            return kinds.get(type(value), self.nested)(json_text.dumps(value).decode())
        except TypeError, UnicodeDecodeError:
            raise ValueError("its values are not text, numbers or JSON") from None


JSON: Final = Form(encode_basestring, str, str, str, str, str, lambda milliseconds: f'"{moment_text(milliseconds)}"')
_TEXT: Final = Form(str, str, str, str, lambda _: "", str, moment_text)  # within a template


class Values(NamedTuple):
    """`samples` are the values that must fit before a record is written: constants, choices and the ends of ranges."""

    draw: Draw
    samples: list[Any]


class RuleValues:
    """`numbers` are those of the first and the last record. `keys_of` returns a topic's live_keys()."""

    def __init__(self, draws: Draws, numbers: Sequence[int], keys_of: Callable[[str], list[Any]]) -> None:
        self._draws, self._numbers, self._keys_of = draws, numbers, keys_of

    def of_field(self, name: str, rule: Rule, form: Form) -> Values:
        """Raises ValueError."""
        with self._draws.within(f"{name}="):
            return self._of(rule, form)

    def gives_lists(self, name: str, rule: Rule) -> bool:
        """Returns whether the rule is for a whole list, and not for its items. Raises ValueError."""
        draw, samples = self.of_field(name, rule, JSON)
        texts = {*samples, *draw([self._numbers[0]] * _CHECKED_KEYS)}
        return texts == {"null"} or any(text.startswith(("[", '"[')) for text in texts)

    def _of(self, rule: Rule, form: Form) -> Values:
        draws = self._draws
        match rule:
            case Constant(text, kind):
                value = getattr(form, kind)(text)
                return Values(constant(value), [value])
            case Range(low, high, 0):
                return self._between(low, high, lambda number: form.integer(str(number)))
            case Range(low, high, decimals):
                return self._between(low, high, lambda units: form.real(decimal_text(units, decimals)))
            case Dates(low, high):
                ends = low.toordinal(), high.toordinal()
                return self._between(*ends, lambda day: form.text(date.fromordinal(day).isoformat()))
            case Choice(options, weights):
                is_mixed = len(set(map(_kind, options)) - {"null"}) > 1
                inner = [self._of(option, form.for_text() if is_mixed else form) for option in options]
                samples = [sample for each in inner for sample in each.samples]
                if all(isinstance(option, Constant) for option in options):
                    return Values(draws.choice(samples, weights), samples)
                return Values(draws.one_of([each.draw for each in inner], weights), samples)
            case Template(parts):
                return _joined([self._of(part, _TEXT) for part in parts], form.text)
            case Keys(topic):
                if not (keys := self._keys_of(topic)):
                    raise ValueError(f"{words.name(topic)} has no keys to draw from")
                return Values(converted(draws.choice(keys), form.of), list(map(form.of, keys[:_CHECKED_KEYS])))
        return self._placeholder(rule.name, form)

    def _between(self, low: int, high: int, convert: Callable[[int], Any]) -> Values:
        # The second value has all the decimals, which the ends may lack.
        samples = [convert(number) for number in (low, high, min(low + 1, high))]
        return Values(converted(self._draws.integers(low, high), lru_cache(_CACHED_VALUES)(convert)), samples)

    def _placeholder(self, name: str, form: Form) -> Values:
        if name == "n":
            draw = converted(converted(list, str), form.integer)  # the records' own numbers
        elif name == "now":
            draw = self._draws.moments(form.time)
        elif name == "uuid":
            draw = converted(self._draws.uuids(), form.text)
        else:
            draw = converted(self._fake(name), form.of)
            draw(self._numbers)  # a value that is no text fails now, but one that is too long is drawn again
            return Values(draw, [])
        return Values(draw, draw(self._numbers))

    def _fake(self, name: str) -> Draw:
        try:
            import faker
        except ModuleNotFoundError:
            raise ValueError(
                f"{{{name}}} is not {{n}}, {{uuid}} or {{now}}. The other placeholders need Faker, which is "
                f"pykbroker's extra `faker`. Install it with: {install_command('faker')}"
            ) from None
        fake = faker.Factory.create()
        fake.seed_instance(self._draws.random().getrandbits(64))
        known = {own for provider in fake.get_providers() for own in dir(provider) if not own.startswith("_")}
        known = {own for own in known if callable(getattr(fake, own, None))}
        if name not in known:
            longer = min((own for own in sorted(known) if own.startswith(name.lower())), key=len, default=None)
            near = longer or most_similar(name.lower(), [*_OWN_PLACEHOLDERS, *sorted(known)])
            raise ValueError(f"there is no placeholder {{{name}}}" + (f"; did you mean {{{near}}}?" if near else ""))
        make = getattr(fake, name)
        try:
            make()
        except (TypeError, faker.exceptions.BaseFakerException) as error:
            raise ValueError(f"Faker cannot make {{{name}}}: {error}") from None
        return lambda numbers: [make() for _ in numbers]


def _kind(rule: Rule) -> str:
    """Returns the JSON type of the rule's values, or a name for it if that depends on data."""
    match rule:
        case Constant(_, "integer" | "real") | Range() | Placeholder("n"):
            return "number"
        case Constant(_, kind):
            return kind
        case Choice(options):
            kinds = set(map(_kind, options)) - {"null"}
            return kinds.pop() if len(kinds) == 1 else "text"
        case Keys():
            return "key"
    return "text"


def _joined(parts: list[Values], convert: Convert) -> Values:
    def draw(numbers: Sequence[int]) -> list[Any]:
        return list(map(convert, map("".join, zip(*(part.draw(numbers) for part in parts), strict=True))))

    columns = [part.samples for part in parts]
    count = max(map(len, columns)) if all(columns) else 0
    return Values(draw, [convert("".join(own[at % len(own)] for own in columns)) for at in range(count)])
