"""Hypothesis strategies for field filters, and for records in which a shortcut could overlook a match."""

from hypothesis import strategies as st

from pykbroker.workbench.serde.framing import AVRO_CONTAINER, KEY_HEADER, VALUE_HEADER, framed
from tests.workbench.serde.test_decoding import FRAMED

_FRAMED = [data for data, _ in FRAMED.values()]
_NUMBERS = ["7", "7.0", "70e-1", "0.7E+1", "0", "-0", "-0.0", "0.1", "0.10000000000000000001", "8", "1e400"]
_NUMBERS += ["9007199254740993", "9007199254740992.0", "1e99999999999999999999", "7" * 700, "7" * 5000]
_STRINGS = ['"A"', r'"\u0041"', '"a"', '"7"', '"07"', '""', '"é"', r'"\u00e9"', r'"\ud800"', '"true"', '"None"']
_STRINGS += ['"2026-03-01"', '"2026-03-01T01:00:00+01:00"']
_OTHERS = ["true", "false", "null", "NaN", "-Infinity", "07", '"\0"', '"\n"']  # the last five are not JSON
_NAMES = st.sampled_from(['"a"', '"a"', r'"\u0061"', '"b"', '"A"', '"0"', '"id"'])
_LITERALS = [
    "7",
    "7.0",
    '"7"',
    '"07"',
    '"true"',
    "0",
    "0.1",
    "9007199254740993",
    "1e400",
    "inf",
    "nan",
    "A",
    "a",
    "é",
    "A*",
    "None",
]
_LITERALS += ['""', "2026-03-01", "2026-03-01T00:00:00Z", "TRUE", """'{"a":7}'"""]
_FIELDS = ["a", "a", "b", "id", "a.a", "a.b", "a[0]", "a.0", "a[*]", "[*].a", "$value", "$key", "$key.a", "$headers.a"]


def _objects(values):
    members = st.lists(st.tuples(_NAMES, st.sampled_from([":", " : "]), values).map("".join), max_size=3)
    return members.map(lambda pairs: "{" + ",".join(pairs) + "}")


_scalars = st.sampled_from(_NUMBERS) | st.sampled_from(_STRINGS) | st.sampled_from(_OTHERS)
_values = st.recursive(
    _scalars,
    lambda inner: _objects(inner) | st.lists(inner, max_size=3).map(lambda items: f"[{','.join(items)}]"),
    max_leaves=4,
)
_spaced = st.tuples(
    st.sampled_from(["", "", "", "", " ", "\ufeff", "\f"]),
    _objects(_values) | _values,
    st.sampled_from(["", "", "", "", "\r\n", "\f", "\xa0", "\0", "x", "{}"]),
).map("".join)
_parts = st.one_of(
    _objects(_scalars | _values).map(str.encode),
    _spaced.map(str.encode),
    st.builds(
        str.encode, _spaced, st.sampled_from(["utf-16", "utf-16-le", "utf-32-be", "latin-1"]), st.just("replace")
    ),
    st.sampled_from(
        [None, b"", b"A", b"[" * 5000, *_FRAMED, AVRO_CONTAINER, (7).to_bytes(8), (7).to_bytes(4), b"\1" * 20]
    ),
)
_headers = st.lists(
    st.tuples(
        st.sampled_from(["a", "b", KEY_HEADER, VALUE_HEADER]), st.sampled_from([None, b"7", b"A", framed(2, b"")])
    ),
    max_size=2,
)
_conditions = st.tuples(
    st.sampled_from(_FIELDS),
    st.sampled_from(["=", "=", "!=", "<", "<=", ">", ">=", "contains"]),
    st.sampled_from(_LITERALS),
).map(" ".join)

valid_scalars = st.sampled_from([*_NUMBERS[:-3], *_STRINGS, *_OTHERS[:3]])
filters = st.lists(_conditions, min_size=1, max_size=2).map(" and ".join)
records = st.tuples(_parts, _parts, _headers)  # the key, the value and the headers
