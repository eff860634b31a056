"""Patterns: the names of character classes, remembered results, and syntax that needs backtracking."""

import re
from itertools import product

import pytest

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.json_schema import patterns, work
from pykbroker.workbench.schemas.json_schema.patterns import Pattern
from pykbroker.workbench.schemas.json_schema.work import Budget, TooComplex
from tests.support.work_meter import WorkMeter
from tests.workbench.schemas.json_schema.support import parse


@pytest.mark.parametrize(
    ("name", "member", "other"),
    [
        ("Letter", "é", "1"),
        ("Alpha", "a", "é"),
        ("IsAlphabetic", "é", "_"),
        ("XDigit", "F", "g"),
        ("digit", "৪", "a"),
        ("gc=Uppercase_Letter", "É", "é"),
        ("Script=Greek", "λ", "l"),
        ("IsLatin", "l", "λ"),
    ],
)
def test_patterns_have_the_class_names_of_java_and_ecmascript(name: str, member: str, other: str) -> None:
    for pattern, good, bad in ((rf"^\p{{{name}}}+$", member, other), (rf"^[\P{{{name}}}]$", other, member)):
        schema = parse({"pattern": pattern})
        assert schema.decode(schema.encode(good)) == good
        with pytest.raises(DataError, match="match"):
            schema.encode(bad)


@pytest.mark.parametrize("source", [r"^[a-c]+1$", r"\ba", r"(?m)^a$", r"(?i)a.c", r"(?<!b)é"])
def test_remembered_results_agree_with_re(source: str) -> None:
    pattern, stock = Pattern(source), re.compile(source.replace("1$", r"1\Z"), re.ASCII)
    for letters in product("abC1 \né", repeat=3):
        text = "".join(letters)
        assert pattern.is_in(text, Budget(1000)) == bool(stock.search(text)), text


def test_a_text_of_a_known_form_is_not_searched_but_is_charged() -> None:
    pattern, meter = Pattern("^[A-Z]{2}[0-9]+$"), WorkMeter()
    for number in range(100, 300):
        assert pattern.is_in(f"DE{number}", Budget(1000))
    with meter.counting():
        assert pattern.is_in("FR987", Budget(1000))
    assert meter.lines < 30
    with pytest.raises(TooComplex):
        pattern.is_in("FR987", Budget(5))


def test_the_remembered_results_are_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    remembered: dict[tuple[str, str], tuple[bool, int]] = {}
    monkeypatch.setattr(patterns, "_remembered", remembered)
    monkeypatch.setattr(patterns, "_MAX_REMEMBERED", 5)
    pattern = Pattern("a")
    for length in range(30):
        assert pattern.is_in("b" * length + "a", Budget(1000))
    assert 0 < len(remembered) <= 5


@pytest.mark.parametrize(
    ("source", "good", "bad"), [(r"^(\w)\1$", "aa", "éé"), ("^a++[ab]", "aab", "aaa"), (r"\p{InGreek}", "λ", "l")]
)
def test_further_syntax_of_java_is_evaluated(source: str, good: str, bad: str) -> None:
    assert [Pattern(source).is_in(text, Budget(1000)) for text in (good, bad)] == [True, False]


def test_a_timeout_is_an_error_and_not_a_mismatch(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(work, "MAX_BACKTRACKING_SECONDS", 0.01)
    with pytest.raises(DataError, match=r"the pattern .* takes too much time"):
        parse({"not": {"pattern": r"^(a|aa)+\1$"}}).encode("a" * 100 + "!")
