"""Sample schemas, and Google's `protobuf` runtime as the reference implementation."""

import base64

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from pykbroker.workbench.schemas.protobuf import descriptor_writer, well_known
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

PROTO3 = """\ufeff// An order\r
syntax = 'proto3';\r
package shop.v1;
import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
option java_package = "com." "shop";
enum State { NEW = 0; LOST = -1; PAID = 0x2 [deprecated = true]; }
message Order { /* a comment; with { braces */
  oneof payment { string card = 8; Line voucher = 7; }
  int64 id = 2 [(confluent.field_meta).tags = "a", (confluent.field_meta).tags = "b", json_name = "ID"];
  message Line { optional sint32 count = 1; reserved 4, 2 to 3, 10 to max; reserved "old"; Empty none = 5; }
  repeated Line lines = 1;;
  map<string, Line> by_name = 3;
  google.protobuf.Timestamp at = 4;
  State state = 5;
}
message Empty {}
service Shop { rpc Buy (Order) returns (stream Empty) { option deprecated = true; } rpc Ping(Empty) returns (Empty) {} }
"""
PROTO2 = r"""
syntax = "proto2";
package old;
import "google/protobuf/descriptor.proto";
message Rule { optional float limit = 1; repeated string tags = 2; optional Rule next = 3; }
extend google.protobuf.FieldOptions { optional Rule rule = 50000; repeated sint64 marks = 50001; }
message Search {
  required string query = 1 [default = "a\"\n\303\251",
    (rule) = { limit: 0.1 tags: ["x"]; tags: "y" next < limit: -inf > }];
  optional bytes blob = 2 [default = "\xff\0z", (marks) = -3, (marks) = 010, (rule).next.limit = 2.0];
  repeated group Result = 3 { required string url = 4; map<int32, bool> seen = 5; }
  repeated int32 codes = 6 [packed = true];
  optional Mode mode = 7 [default = SLOW];
  optional double ratio = 8 [default = -1.5e3];
  enum Mode { option allow_alias = true; FAST = 1; SLOW = 2; QUICK = 1; reserved 5 to max; }
  extensions 100 to 199, 500;
}
extend Search { optional int32 rank = 100; }
"""
EDITION = """
edition = "2023";
option features.field_presence = IMPLICIT;
message Event {
  int32 plain = 1;
  int32 tracked = 2 [features.field_presence = EXPLICIT];
  repeated int32 spread = 3 [features.repeated_field_encoding = EXPANDED];
  Event inner = 4 [features = { message_encoding: DELIMITED }];
  reserved gone;
}
"""
SAMPLES = {"proto3": PROTO3, "proto2": PROTO2, "edition": EDITION}


def parse(text, references=None, **arguments):
    return ProtobufSchema.parse(text, references or {}, **arguments)


def proto3(text, references=None):
    return parse(f'syntax = "proto3"; {text}', references)


def descriptor(schema):
    return descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(schema.formatted("serialized")))


def stock_class(schema, name=None):
    """Returns the runtime's class for a message of `schema`, which may import well-known files."""
    pool = descriptor_pool.DescriptorPool()
    loaded = set()

    def add(file):
        for path in file.dependency:
            if path in loaded:
                continue
            loaded.add(path)
            imported = descriptor_pb2.FileDescriptorProto.FromString(descriptor_writer.write(well_known.load(path)))
            imported.name = path
            add(imported)
        pool.Add(file)

    add(descriptor(schema))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name or schema.names()[0]))
