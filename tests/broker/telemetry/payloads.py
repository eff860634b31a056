"""Builds client telemetry payloads by hand, in the protobuf wire format."""

import struct


def varint(value):
    """Encodes a varint. As in protobuf, negative numbers are 64-bit two's complement."""
    value &= (1 << 64) - 1
    out = bytearray()
    while value > 127:
        out.append(value & 127 | 128)
        value >>= 7
    return bytes([*out, value])


def field(number, value):
    """Encodes a field. Strings, bytes and lists are length-delimited, ints are varints, and floats are doubles."""
    if isinstance(value, list):
        value = b"".join(value)
    if isinstance(value, str):
        value = value.encode()
    if isinstance(value, bytes):
        return varint(number << 3 | 2) + varint(len(value)) + value
    if isinstance(value, float):
        return varint(number << 3 | 1) + struct.pack("<d", value)
    return varint(number << 3) + varint(value)


def fixed64(number, value):
    return varint(number << 3 | 1) + struct.pack("<q", value)


def attribute(number, key, value):
    """Encodes a KeyValue with a string value."""
    return field(number, [field(1, key), field(2, [field(1, value)])])


def payload(*metrics, resource=()):
    """Encodes MetricsData with one scope. Each metric is a list of encoded fields. `resource` lists attributes."""
    scope = field(2, [field(1, [field(1, "a scope")]), *(field(2, [*metric]) for metric in metrics)])
    return field(1, [field(1, [*resource]), scope])
