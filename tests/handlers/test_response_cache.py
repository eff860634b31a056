"""Prepared answers: the same bytes for the same question, as long as what they hang on stays the same."""

from pykbroker.handlers.response_cache import ResponseCache


def test_an_answer_is_found_again_and_is_the_askers_own() -> None:
    answers = ResponseCache()
    assert answers.find("image 1", "who?", 10.0) is None
    answers.keep("who?", bytearray(b"me"))
    found = answers.find("image 1", "who?", 10.5)
    assert found == b"me"
    found[:] = b"it"
    assert answers.find("image 1", "who?", 10.5) == b"me"
    assert answers.find("image 1", "what?", 10.5) is None


def test_it_lasts_as_long_as_its_basis_and_not_for_ever() -> None:
    answers = ResponseCache()
    for basis, now in (("image 1", 10.0), ("image 2", 10.1), ("image 1", 10.2), ("image 1", 11.3)):
        assert answers.find(basis, "who?", now) is None
        answers.keep("who?", bytearray(b"me"))
    assert answers.find("image 1", "who?", 11.4) == b"me"


def test_what_is_kept_is_bounded() -> None:
    answers = ResponseCache()
    answers.find("image", 0, 1.0)
    answers.keep("large", bytearray(100_000))
    assert answers.find("image", "large", 1.0) is None
    for number in range(1000):
        answers.keep(number, bytearray(10_000))
    kept = [number for number in range(1000) if answers.find("image", number, 1.0) is not None]
    assert 999 in kept
    assert len(kept) < 110
