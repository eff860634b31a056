"""Avro, JSON Schema and Protobuf: parsing, compatibility, and the encoding of values. It does no I/O.

base         Schema, the interface of the three formats, with its errors and limits
typed        decoded values that keep their types, such as an instant or a union's branch
columns      the fields of a schema as the columns of a table
floats       32-bit floats
formats      parses a schema of any format, and imports that format when it is first used
difference   lays out a schema for people, and compares two versions line by line
example      makes an example value for a schema of any format
avro/        Avro
json_schema/ JSON Schema
protobuf/    Protobuf
"""
