"""Reads the text of a rule. Text that may be meant as something else is rejected, and can be put in double quotes.

1..5  1.00..99.99  2026-01-01..2026-12-31   a range
a,b  a*9,b  "a, b",null                     a choice, with weights. One word is a constant
keys:TOPIC                                  one of the topic's keys
c-{n}  {uuid}  {name} ({1..5})              text around placeholders and rules
"""

import re
from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from itertools import pairwise
from typing import Final, Literal, NamedTuple

MAX_RULE_LENGTH: Final = 100_000
_MAX_DEPTH: Final = 10  # of braces
_MAX_DIGITS: Final = 100  # of a range's end
_PLAIN_NUMBER: Final = r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?"
_NUMBER: Final = re.compile(rf"{_PLAIN_NUMBER}(?:[eE][-+]?[0-9]+)?")
_RANGE: Final = re.compile(rf"({_PLAIN_NUMBER}) *\.\. *({_PLAIN_NUMBER})")
_DATES: Final = re.compile(r"([0-9]{4}-[0-9]{2}-[0-9]{2}) *\.\. *([0-9]{4}-[0-9]{2}-[0-9]{2})")
_WEIGHT: Final = re.compile(r"(.*)\* *([0-9]{1,9}(?:\.[0-9]{1,9})?)", re.DOTALL)
_QUOTED: Final = r'"(?:[^"]|"")*+"'
_TOKEN: Final = re.compile(rf'{_QUOTED}|[^{{}},"]+|.', re.DOTALL)

Kind = Literal["text", "integer", "real", "boolean", "null"]


class Constant(NamedTuple):
    text: str
    kind: Kind = "text"


class Range(NamedTuple):
    """The ends are included, and count units of the last decimal."""

    low: int
    high: int
    decimals: int


class Dates(NamedTuple):
    low: date
    high: date


class Choice(NamedTuple):
    options: list[Rule]
    weights: list[float]


class Template(NamedTuple):
    parts: list[Rule]


class Placeholder(NamedTuple):
    """`name` is n, uuid, now or a method of Faker."""

    name: str


class Keys(NamedTuple):
    topic: str


type Rule = Constant | Range | Dates | Choice | Template | Placeholder | Keys


def parse(text: str) -> Rule:
    """Raises ValueError."""
    if len(text) > MAX_RULE_LENGTH:
        raise ValueError(f"a rule may have {MAX_RULE_LENGTH:,} characters")
    tokens = _tokens(text.strip())
    if any(token.startswith("{") for token in tokens):  # the rest is text, as in `{last_name}, {first_name}`
        if any(token == "," and (after[0] != " " or after.strip() == "null") for token, after in pairwise(tokens)):
            raise ValueError(
                "a comma beside braces may be a choice or text. Put a choice in braces, as in {{email},null}, or "
                'write the comma as {","}'
            )
        rule = _template(tokens)
        if isinstance(rule, Choice) and text.count("{") == 1:  # the braces are needless, so they may mean placeholders
            raise ValueError(
                "write a plain choice without braces. Each placeholder in a choice needs its own, as in "
                "{{email}*9,null}, and takes no arguments"
            )
        return rule
    return _choice(tokens)


def parts_of(rule: Rule) -> Iterator[Rule]:
    """Yields the rule, and all rules within it."""
    yield rule
    for inner in rule.options if isinstance(rule, Choice) else rule.parts if isinstance(rule, Template) else ():
        yield from parts_of(inner)


def _tokens(text: str) -> list[str]:
    """Splits the text into commas, quoted texts, outermost pairs of braces, and the text between them."""
    tokens: list[str] = []
    depth = start = 0
    for match in _TOKEN.finditer(text):
        start = start if depth else match.start()
        depth += {"{": 1, "}": -1}.get(match[0], 0)
        if not 0 <= depth <= _MAX_DEPTH:
            break
        if not depth:
            tokens.append(text[start : match.end()])
    if depth:
        raise ValueError("its braces do not match. Put a literal brace in double quotes")
    return tokens


def _choice(tokens: list[str]) -> Rule:
    groups: list[list[str]] = [[]]
    for token in tokens:
        groups.append([]) if token == "," else groups[-1].append(token)
    texts = ["".join(group).strip() for group in groups]
    if len(texts) == 1:
        return _single(texts[0], is_alone=True)
    weighted = [_WEIGHT.fullmatch(text) for text in texts]
    weights = [float(match[2]) if match else 1.0 for match in weighted]
    if not any(weights):
        raise ValueError("all its weights are 0")
    texts = [match[1].strip() if match else text for match, text in zip(weighted, texts, strict=True)]
    return Choice([_single(text, is_alone=False) for text in texts], weights)


def _single(text: str, *, is_alone: bool) -> Rule:
    if re.fullmatch(_QUOTED, text):
        return Constant(text[1:-1].replace('""', '"'))
    if not text:
        raise ValueError(f'{"it" if is_alone else "a choice"} is empty. Write "" for an empty text, or null')
    if not is_alone and (text.count("(") != text.count(")") or text.count("[") != text.count("]")):
        raise ValueError(
            "a comma splits its brackets. A placeholder takes no arguments. Put literal text in double quotes, and "
            'also the JSON for a list in a schema: "[1,2]"'
        )
    if is_alone and (ranged := _range(text)):
        return ranged
    if text.startswith("keys:"):
        if not (is_alone and re.fullmatch(r"[\w.-]+", topic := text.removeprefix("keys:").strip())):
            raise ValueError("keys: takes one topic. In a choice it needs braces, as in {{keys:TOPIC}*9,null}")
        return Keys(topic)
    if _NUMBER.fullmatch(text):
        return Constant(text, "integer" if text.lstrip("-").isdigit() else "real")
    if text in ("true", "false", "null"):
        return Constant(text, "null" if text == "null" else "boolean")
    return _template(_tokens(text))


def _range(text: str) -> Range | Dates | None:
    result: Range | Dates
    if match := _DATES.fullmatch(text):
        result = Dates(*map(date.fromisoformat, match.groups()))
        is_reversed = result.low > result.high
    elif (match := _RANGE.fullmatch(text)) and len(text) < 2 * _MAX_DIGITS:
        ends = [end.partition(".") for end in match.groups()]
        decimals = max(len(fraction) for _, _, fraction in ends)
        low, high = (int(whole + fraction.ljust(decimals, "0")) for whole, _, fraction in ends)
        result, is_reversed = Range(low, high, decimals), low > high
    else:
        return None
    if is_reversed:
        raise ValueError(f"the range ends before it starts. Write {match[2]}..{match[1]}")
    return result


def _template(tokens: list[str]) -> Rule:
    parts: list[Rule] = []
    for token in tokens:
        if token.startswith("{"):
            inner = token[1:-1].strip()
            is_name = inner.isidentifier() and inner not in ("true", "false", "null")
            parts.append(Placeholder(inner) if is_name else _in_braces(inner))
        elif ".." in token:
            raise ValueError(
                "a range is two numbers or two dates, as in 1..5, 0.50..9.99 or 2026-01-01..2026-12-31, without "
                "leading zeros or times. Elsewhere it needs braces, as in c-{1..5} or {{1..5},null}. Put literal dots "
                "in double quotes"
            )
        elif "*" in token:
            raise ValueError("* gives one of several choices a weight, as in a*9,b. Put a literal * in double quotes")
        elif '"' in token:
            raise ValueError('double quotes must enclose a whole choice, and a quote within them is written ""')
        else:
            parts.append(Constant(token))
    return parts[0] if len(parts) == 1 else Template(parts)


def _in_braces(text: str) -> Rule:
    rule = _choice(_tokens(text))
    if isinstance(rule, Constant | Template) and not text.startswith('"') and "{" not in text:
        raise ValueError(f"{{{text[:60]}}} is no placeholder, range or choice")
    return rule


def decimal_text(units: int, decimals: int) -> str:
    """Returns a number of a Range with all its decimals."""
    return f"{Decimal(f'{units}e-{decimals}'):f}"
