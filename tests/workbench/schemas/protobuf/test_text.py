"""Parsing, the canonical and normalized texts, and descriptors."""

import base64
import importlib

import pytest
from google.protobuf import descriptor_pb2

from pykbroker.workbench.schemas.base import SchemaError
from pykbroker.workbench.schemas.protobuf import well_known
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from tests.workbench.schemas.protobuf.support import PROTO2, PROTO3, SAMPLES, descriptor, parse, proto3, stock_class

CANONICAL = """\
syntax = "proto3";
package shop.v1;

import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "com.shop";

message Order {
  int64 id = 2 [
    (confluent.field_meta).tags = "a",
    (confluent.field_meta).tags = "b",
    json_name = "ID"
  ];
  repeated Line lines = 1;
  map<string, Line> by_name = 3;
  google.protobuf.Timestamp at = 4;
  State state = 5;

  oneof payment {
    string card = 8;
    Line voucher = 7;
  }

  message Line {
    reserved 4, 2 to 3, 10 to max;
    reserved "old";
\x20\x20
    optional sint32 count = 1;
    Empty none = 5;
  }
}
message Empty {}
enum State {
  NEW = 0;
  LOST = -1;
  PAID = 2 [deprecated = true];
}

service Shop {
  rpc Buy (Order) returns (stream Empty) {
    option deprecated = true;
  };
  rpc Ping (Empty) returns (Empty);
}
"""


def test_the_canonical_text_has_confluents_layout():
    schema = parse(PROTO3)
    assert schema.text == schema.formatted(None) == schema.formatted("other") == CANONICAL
    assert schema.names() == ["shop.v1.Order", "shop.v1.Order.Line", "shop.v1.Empty"]


def test_normalization_sorts_and_qualifies():
    schema = parse(
        'syntax = "proto2"; package p; import "confluent/meta.proto"; message A { reserved 9, 7 to 7; '
        "map<int32, A> m = 2; optional A a = 1 [deprecated = true, "
        '(confluent.field_meta).tags = "t", (.confluent.field_meta).doc = "d"]; }'
    )
    assert schema.normalized() == (
        'package p;\n\nimport "confluent/meta.proto";\n\nmessage A {\n  reserved 7;\n  reserved 9;\n\n'
        '  optional .p.A a = 1 [\n    (confluent.field_meta) = {\n      doc: "d",\n      tags: "t"\n    },\n'
        "    deprecated = true\n  ];\n  map<int32, .p.A> m = 2;\n}\n"
    )


@pytest.mark.parametrize("name", SAMPLES)
def test_text_normalized_and_serialized_forms_are_equivalent(name):
    schema = parse(SAMPLES[name])
    from_descriptor = parse(schema.formatted("serialized"))
    assert parse(schema.text).text == schema.text
    assert parse(schema.text).formatted("serialized") == schema.formatted("serialized")
    assert parse(schema.normalized()).normalized() == schema.normalized() == from_descriptor.normalized()
    assert parse(parse(from_descriptor.text).formatted("serialized")).text == from_descriptor.text
    assert not schema.incompatibilities(from_descriptor) + from_descriptor.incompatibilities(schema)
    assert not schema.hazards(from_descriptor)
    stock_class(schema)
    stock_class(parse(schema.normalized()))


def test_descriptor_keeps_json_names_maps_presence_and_defaults():
    order = stock_class(parse(PROTO3)).DESCRIPTOR
    assert [order.fields_by_name[name].json_name for name in ("id", "by_name")] == ["ID", "byName"]
    assert order.fields_by_name["by_name"].message_type.GetOptions().map_entry
    assert order.nested_types_by_name["Line"].fields_by_name["count"].has_presence
    search = stock_class(parse(PROTO2), "old.Search")()
    assert (search.query, search.blob, search.mode, search.ratio) == ('a"\né', b"\xff\0z", 2, -1500)


def test_custom_options_can_be_left_out():
    text = parse(PROTO2).formatted("ignore_extensions")
    assert [word for word in ("(rule)", "extend", "extensions", "packed") if word in text] == ["packed"]


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(path for path in well_known.PATHS if path.startswith("google/protobuf/")))
def test_the_well_known_files_match_the_runtimes(path):
    def fields(file):
        return {
            (field.full_name, field.number, field.describe_type(), field.is_repeated)
            for message in file.walk()
            for field in message.fields
        }

    module = importlib.import_module(path.removesuffix(".proto").replace("/", ".") + "_pb2")
    stock = parse(base64.b64encode(module.DESCRIPTOR.serialized_pb).decode())
    assert fields(stock.file) == fields(well_known.load(path))
    assert parse(parse(stock.text).formatted("serialized")).text == stock.text


@pytest.mark.slow
def test_all_well_known_files_load_in_the_runtime():
    imports = "".join(f'import "{path}";' for path in sorted(well_known.PATHS) if "/types/" not in path)
    schema = proto3(imports + "message A { google.type.Money m = 1; confluent.type.Decimal d = 2; }")
    assert stock_class(schema)(m={"units": 3}).m.units == 3
    assert ProtobufSchema.imports(f'import "b.proto"; {imports} import public "a.proto";') == ["b.proto", "a.proto"]


def test_public_imports_are_transitive():
    base = proto3("package a.b; message Base {}")
    middle = proto3('import public "base.proto";', {"base.proto": base})
    top = proto3('package a.c; import "middle.proto"; message T { b.Base b = 1; }', {"middle.proto": middle})
    assert descriptor(top).message_type[0].field[0].type_name == ".a.b.Base"
    assert (descriptor(top).dependency, descriptor(middle).public_dependency) == (["middle.proto"], [0])
    assert middle.names() == ["a.b.Base"]


def test_descriptor_lists_only_the_needed_and_available_imports():
    schema = proto3('import "rules.proto"; message A { google.protobuf.Duration d = 1 [(rules).min = 1]; }')
    assert descriptor(schema).dependency == ["google/protobuf/duration.proto"]
    assert "(rules).min = 1" in schema.text
    stock_class(schema)


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("message A {\n  int32 a = 1\n}", "Line 3, column 1: Expected ';', but found '}'"),
        ("message A {\r\n B b = 1; }", "Line 2, column 2: Unknown type B in A.b"),
        ('import "b.proto"; message A { B b = 1; }', "add a reference for the import 'b.proto'"),
        ("message A { int32 a = 1; int32 b = 1; }", "A.b has the number 1, which a has too"),
        ("message A { int32 a = 1; int32 a = 2; }", "A.a is declared twice"),
        ("message A { int32 a = 0; }", "use one from 1 to 536870911"),
        ("message A { required int32 a = 1; }", "remove the word"),
        ("message A { map<float, A> a = 1; }", "invalid key type"),
        ("message A { oneof o { repeated A a = 1; } }", "remove 'repeated'"),
        ("message A { option map_entry = true; }", "must have the fields key = 1 and value = 2"),
        ("enum E {}", "has no values"),
        ("enum E { A = 2147483648; }", "fits in an int32"),
        ("message A { /* open", "The comment is not closed"),
        ('option a = "open', "The string is not closed"),
        ("message A {", "found the end of the schema"),
        ("message Ä {}", "Unexpected character 'Ä'"),
    ],
)
def test_invalid_schema_is_rejected_with_the_cause(text, error):
    with pytest.raises(SchemaError) as caught:
        proto3(text)
    assert error in str(caught.value)


@pytest.mark.parametrize("text", ["", " ", "garbage", "AAAA", "a", '{"type": "string"}', 'syntax = "proto4";'])
def test_text_that_is_not_protobuf_is_rejected(text):
    with pytest.raises(SchemaError):
        parse(text)


def test_a_descriptor_cannot_inject_text():
    file = descriptor_pb2.FileDescriptorProto(name="a", message_type=[{"name": "A {} message B"}])
    with pytest.raises(SchemaError, match="invalid name"):
        parse(base64.b64encode(file.SerializeToString()).decode())


def test_a_stored_schema_may_lack_labels():
    text = "message A { int32 a = 1; }"
    with pytest.raises(SchemaError, match="needs optional, required or repeated"):
        parse(text)
    assert parse(text, is_new=False).decode(b"\0\x08\x01") == {"a": 1}


def test_an_escaped_surrogate_pair_is_one_character():
    schema = parse(r'syntax = "proto2"; message M { optional string s = 1 [default = "a\ud83d\ude00\u00e9"]; }')
    assert descriptor(schema).message_type[0].field[0].default_value == "a😀é"
