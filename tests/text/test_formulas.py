import pytest

from pykbroker.text.formulas import escape_formulas


@pytest.mark.parametrize("text", ["", "a=b", "a-b; c", "-5", "-0.50", "-1e-07", "2026-01-02"])
def test_numbers_and_other_text_stay(text):
    assert escape_formulas(text) == text


@pytest.mark.parametrize("escaped", ["'=1+1", "'+1", "'-5+A1", " \t'=A1", "a;'=A1;'-A2", 'a\n"\'=A1', "a\r'@A1"])
def test_each_sign_that_could_start_a_formula_gets_an_apostrophe(escaped):
    assert escape_formulas(escaped.replace("'", "")) == escaped
