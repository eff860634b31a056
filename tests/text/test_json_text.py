"""JSON that is parsed and written again, as the arguments of the HTTP API are."""

import pytest

from pykbroker.text.json_text import dumps, dumps_plain, loads
from pykbroker.workbench.admin.json_values import shape_of


@pytest.mark.parametrize(
    "text",
    [
        "1.10",
        "-0",
        "1e400",
        "1E-400",
        "9" * 5000,
        '{"a":1,"a":[{},[],true,null,0.5]}',
        r'["é\ud800\n"]',
        "[" * 500 + "]" * 500,
    ],
    ids=lambda text: text[:10],
)
def test_round_trip(text):
    assert dumps(loads(text.encode())) == shape_of(bytes).read(loads(text.encode()), "value") == text.encode()


@pytest.mark.parametrize(
    ("kind", "text", "expected"),
    [
        (int, "9007199254740993.0", 9007199254740993),
        (int, "1e3", 1000),
        (int, "-0", 0),
        (int, "0e99999999999999999999", 0),
        (float, "1.10", 1.1),
        (dict[str, str], '{"ratio": 0.10, "on": true}', {"ratio": "0.10", "on": "true"}),
        (list[tuple[str, bytes]], '{"a": 1.0, "a": 2.50}', [("a", b"1.0"), ("a", b"2.50")]),
    ],
)
def test_typed_arguments_are_exact(kind, text, expected):
    value = shape_of(kind).read(loads(text.encode()), "argument")
    assert (value, type(value)) == (expected, type(expected))


@pytest.mark.parametrize(
    ("kind", "text"), [(int, "1.0000000000000000001"), (int, "1e-400"), (float, "1e400"), (bytes, "NaN")]
)
def test_numbers_that_would_change_are_rejected(kind, text):
    with pytest.raises(ValueError, match=r"expected|finite"):
        shape_of(kind).read(loads(text.encode()), "argument")


def test_finished_json_is_inserted_and_the_limit_counts_bytes():
    value, text = {"é": [b'{"a":1}', None]}, '{"é": [{"a":1}, null]}'.encode()
    assert dumps(value, is_spaced=True, max_bytes=len(text)) == text
    with pytest.raises(ValueError, match="more than"):
        dumps(value, is_spaced=True, max_bytes=len(text) - 1)


@pytest.mark.parametrize("is_spaced", [False, True])
@pytest.mark.parametrize("value", [{"é\ud800": [1e30, -0.0, 2**70, True, None, {}, []], "b": '"\n\x7f'}, "é", 1.5])
def test_a_plain_value_has_the_same_text_and_limit(value, is_spaced):
    text = dumps(value, is_spaced=is_spaced)
    assert dumps_plain(value, is_spaced=is_spaced, max_bytes=len(text)) == text
    with pytest.raises(ValueError, match="more than"):
        dumps_plain(value, is_spaced=is_spaced, max_bytes=len(text) - 1)
