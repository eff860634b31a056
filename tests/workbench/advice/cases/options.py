"""Options that are invalid, or that need another."""

from tests.workbench.advice.case import SUBJECT, Case
from tests.workbench.schemas.avro.builders import logical, record

_SCHEMA = record("R", id="int", at=logical("long", "timestamp-millis"))
_ROWS = "id,at\n1,2026-03-01 14:00\n"
_MESSAGES = 'syntax = "proto3"; message R { int32 id = 1; string at = 2; } message Other {}'
_INT, _KEYS = {"type": "int"}, {"key_schema": SUBJECT}
_DROPPED = dict.fromkeys(["input", "key", "timestamp_field", "schema", "header_row"])
_LIVE = "kit page command"  # a project checks some keys before it reads the file


def _given(says, options, then, **more):
    return Case(says, "a.csv", _ROWS, options, then, **{"schema": _SCHEMA} | more)


CASES = [
    _given("must be one character", {"delimiter": ",,"}, {"delimiter": ","}),
    _given("must be a line number", {"header_row": 2, "last_row": 1}, {"last_row": {"header_row": 1, "last_row": 2}}),
    _given("must be a year", {"first_year": 30}, {"first_year": 1930}),
    _given(" needs ", {"clock_change": "later"}, {"clock_change": None, "time_zone": "Europe/Berlin"}),
    _given("cells stay text", {"schema": None, "decimal": ","}, {"decimal": None, "schema": SUBJECT}),
    _given("but there are only", {"units": ["on=days"]}, {"units": ["at=days"]}),
    _given("must be one of", {"units": ["hours"]}, {"units": ["at=days"]}),
    _given("two marks", {"decimal": [",", "."]}, {"decimal": ["id=,", "at=."]}),
    _given("two units", {"units": ["days", "seconds"]}, {"units": ["id=days", "at=seconds"]}),
    Case("to replace the names", "a.csv", _ROWS, {"column_names": "a,b"}, {"column_names": None}),
    _given("a name of its own", {"header_row": 1, "column_names": "id,id"}, {"column_names": "id,at"}),
    Case(
        "To name the columns",
        "a.csv",
        "1,2026-03-01\n",
        {"no_header": True, "columns": ["id,at"]},
        {"columns": None, "column_names": {"columns": None, "column_names": "id,at"}},
        schema=_SCHEMA,
    ),
    _given("is for Protobuf", {"message": "R"}, {"message": None}),
    _given("several messages", {}, {"message": "R"}, schema=_MESSAGES),
    _given(
        " needs ", {"schema": None, "message": "R"}, {"message": None, "schema": SUBJECT}, schema=_MESSAGES, only=_LIVE
    ),
    _given("that has the key", {"schema": None, **_KEYS}, {"key_schema": None, "key": "id"}, schema=_INT, only="page"),
    _given(
        "cells stay text",
        {"schema": None, "key": "id", "columns": ["at="], **_KEYS},
        {"columns": None, "schema": SUBJECT},
        schema=_INT,
        only=_LIVE,
    ),
    _given("the key of", {"schema": None, "fixed_key": "x", **_KEYS}, {"fixed_key": "1"}, schema=_INT),
    _given(
        "it applies only to",
        {"schema": None, "timestamp_field": "at", "units": ["id=rounded"]},
        {"units": None, "schema": SUBJECT},
        config={"retention.ms": -1},
    ),
    _given("must be one of lines", {"input": "xml"}, {"input": "csv"}, only="kit"),
    Case("the options for CSV", "a.csv", _ROWS, {"input": "lines", "key": "id"}, _DROPPED, only="kit page"),
    Case(
        "lines have no fields", "a.csv", _ROWS, {"input": "lines", "timestamp_field": "at"}, _DROPPED, only="kit page"
    ),
    _given("writes the file as it is", {"input": "binary"}, _DROPPED, only=_LIVE),
    Case("is for CSV, not for JSON", "a.json", '{"a": 1}', {"header_row": 1}, _DROPPED),
    _given("twice", {"columns": ["id=id", "id="]}, {"columns": ["id=id"]}),
    _given("use a name such as Europe/Berlin", {"time_zone": "Berlin"}, {"time_zone": "Europe/Berlin"}),
    _given("use a name such as utf-8", {"encoding": "ansi-8"}, {"encoding": "cp1251"}),
]
