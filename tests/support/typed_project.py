"""A project whose topics declare the types of their keys and values."""

import json
from pathlib import Path

ORDER = {"id": "o-1", "price": {"cents": 5}}
ORDER_BYTES = b"\x0a\3o-1\x12\2\x08\5"
USER = {
    "type": "record",
    "name": "User",
    "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "int"}],
}
_ORDER_PROTO = """syntax = "proto3"; package shop; import "common/money.proto";
message Order { string id = 1; common.Money price = 2; } message Refund { string reason = 1; }"""
_PROJECT = """\
schemas = "schemas"

[topics.orders]
partitions = 6
key_type = "long"
value_type = "protos/shop/order.proto#Order"

[topics.users]
key_type = "integer"
value_type = "subject:user"
records = "users.csv"
key = "age"
"""


def write_schemas(folder: Path) -> None:
    files = {
        "user.avsc": json.dumps(USER),
        "schemas/user.avsc": json.dumps(USER),
        "protos/shop/order.proto": _ORDER_PROTO,
        "protos/common/money.proto": 'syntax = "proto3"; package common; message Money { int64 cents = 1; }',
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def write_project(folder: Path) -> Path:
    write_schemas(folder)
    (folder / "users.csv").write_text("name,age\nAl,3\n")
    (path := folder / "pykbroker.toml").write_text(_PROJECT)
    return path
