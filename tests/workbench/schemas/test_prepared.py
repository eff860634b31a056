"""A schema prepares its readers and writers once, and only for the types that its values use."""

import gc
from contextlib import suppress
from types import FunctionType

import pytest

from pykbroker.workbench.schemas.base import DataError
from tests.workbench.schemas.avro.builders import array, logical, parse, record
from tests.workbench.schemas.protobuf.support import proto3

TREE = record("Tree", id="long", at=["null", logical("long", "timestamp-millis")], children=array("Tree"))
PROTO_TREE = "message Tree { int64 id = 1; repeated Tree children = 2; }"


def live_functions():
    functions = (each for each in gc.get_objects() if type(each) is FunctionType)
    return {each for each in functions if str(each.__module__).startswith("pykbroker.workbench.schemas.")}


def prepared(schema):
    return [name for name, node in schema.types.items() if node.prepared]


def test_a_long_chain_of_types_is_prepared_only_as_far_as_a_value_reaches():
    chain = [record("T0"), *(record(f"T{n}", next=["null", f"T{n - 1}"]) for n in range(1, 2000))]
    schema = parse(record("Top", all=array(chain), last="T1999"))
    assert prepared(schema) == []
    schema = parse(record("User", last="T1999"), schema)
    value = {"last": {"next": {"next": None}}}
    assert schema.decode(schema.encode(value)) == value
    assert sorted(prepared(schema)) == ["T1997", "T1998", "T1999", "User"]


def test_each_form_of_value_has_its_own_readers():
    schema = parse(TREE)
    data = schema.encode({"id": 1, "at": None, "children": [{"id": 2, "at": 1000, "children": []}]})
    for _ in range(2):
        assert schema.decode(data)["children"][0]["at"].second == 1
        assert schema.decode(data, as_json=True)["children"][0]["at"] == "1970-01-01 00:00:01+00:00"
        assert schema.decode_typed(data)["children"][0]["at"].value.nanos == 10**9


@pytest.mark.parametrize("schema", [parse(TREE), proto3(PROTO_TREE)], ids=["Avro", "Protobuf"])
def test_later_values_prepare_nothing_more(schema):
    def use(number):
        value = {"id": number, "children": []}
        for _ in range(1 + number % 20):
            value = {"id": number, "children": [value]}
        schema.decode(schema.encode(value))
        for key in (f"other{number}", str(number + 3)):
            with suppress(DataError):
                schema.encode(value | {key: {"uint64": 1}})

    use(0)
    before = live_functions()
    for number in range(1, 100):
        use(number)
    assert live_functions() <= before


def test_a_failure_in_the_first_value_leaves_no_half_prepared_type():
    schema = parse(record("R", a="int", b="string"))
    with pytest.raises(DataError, match=r"^a: expected int"):
        schema.encode({"a": "x", "b": "y"})
    with pytest.raises(DataError, match=r"^a: the bytes end too early"):
        schema.decode(b"")
    assert schema.decode(schema.encode({"a": 1, "b": "y"})) == {"a": 1, "b": "y"}
