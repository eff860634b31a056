"""Builds a request from plain data, and finds the fields that a response leaves empty. Both follow the schemas."""

from collections.abc import Iterator, Mapping
from typing import Any

from pykbroker.protocol.schema import MessageSchema, schemas


def request_of(api: str, version: int, fields: Mapping[str, Any]) -> Any:
    """Returns the request. A dict stands for a struct, and fields that `version` lacks are left out."""
    schema = schemas()[f"{api}Request"]
    return _struct(schema, schema.name, version, fields)


def _struct(schema: MessageSchema, name: str, version: int, values: Mapping[str, Any]) -> Any:
    struct = schema.struct_class(name)()
    fields = {field.attribute: field for field in schema.structs[name]}
    for attribute, value in values.items():
        field = fields[attribute]
        if not field.is_in(version):
            continue
        if field.struct is None or value is None:
            setattr(struct, attribute, value)
        elif field.array:
            setattr(struct, attribute, [_struct(schema, field.struct, version, each) for each in value])
        else:
            setattr(struct, attribute, _struct(schema, field.struct, version, value))
    return struct


def empty_fields(api: str, version: int, responses: list[Any]) -> list[str]:
    """Returns the paths of the version's fields that are empty or have their default in all the responses."""
    schema = schemas()[f"{api}Response"]
    return list(_empty_fields(schema, schema.name, version, responses))


def _empty_fields(schema: MessageSchema, name: str, version: int, structs: list[Any]) -> Iterator[str]:
    defaults = type(structs[0])()
    for field in schema.structs[name]:
        if not field.is_in(version):
            continue
        empty = (getattr(defaults, field.attribute), None, [], "", b"")
        values = [value for struct in structs if (value := getattr(struct, field.attribute)) not in empty]
        if not values:
            yield field.attribute
        elif field.struct is not None:
            children = [child for value in values for child in (value if field.array else [value])]
            yield from (f"{field.attribute}.{path}" for path in _empty_fields(schema, field.struct, version, children))
