"""Builders for Avro schemas, and fastavro as the reference implementation."""

import json
from io import BytesIO

import fastavro

from pykbroker.workbench.schemas.avro.schema import AvroSchema


def parse(schema, *references, is_new=True):
    return AvroSchema.parse(json.dumps(schema), {str(at): one for at, one in enumerate(references)}, is_new=is_new)


def record(name, /, **fields):
    """Returns a record. A field is a type, or a tuple of a type and its default."""
    return {
        "type": "record",
        "name": name,
        "fields": [
            {"name": key, "type": field[0], "default": field[1]}
            if isinstance(field, tuple)
            else {"name": key, "type": field}
            for key, field in fields.items()
        ],
    }


def enum(name, *symbols):
    return {"type": "enum", "name": name, "symbols": list(symbols)}


def fixed(name, size):
    return {"type": "fixed", "name": name, "size": size}


def array(items):
    return {"type": "array", "items": items}


def mapping(values):
    return {"type": "map", "values": values}


def logical(base, name):
    return {"type": base, "logicalType": name}


def decimal(precision, scale):
    return logical("bytes", "decimal") | {"precision": precision, "scale": scale}


def doubling(depth, leaf=None):
    """Returns a small schema whose only valid value contains 2**depth records."""
    return record(f"R{depth}", a=doubling(depth - 1, leaf), b=f"R{depth - 1}") if depth else leaf or record("R0")


def stock_encode(schema, value):
    fastavro.schemaless_writer(out := BytesIO(), schema, value)
    return out.getvalue()


def stock_decode(data, writer, reader=None):
    return fastavro.schemaless_reader(BytesIO(data), writer, reader)
