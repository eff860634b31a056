"""Avro, JSON Schema and Protobuf: parsing, compatibility, and the encoding of values. It does no I/O.

base         Schema, the interface of the three formats, with its errors and limits
formats      parses a schema of any format, and imports that format when it is first used
avro/        Avro
json_schema/ JSON Schema
protobuf/    Protobuf
"""
