"""Files in a doubtful encoding or format."""

import json

from tests.workbench.advice.case import Case
from tests.workbench.advice.cases.loads import DUMP, SAVED
from tests.workbench.schemas.avro.builders import record

_LINES = "page project command"  # the kit reads rows, unless it is told otherwise
_SCHEMA = record("R", id="int")
_KEYED, _JSON = '1|{"id": 1}\n', '{"id": 1, "o": {"id": 2}}\n'
_CSV_EXPORT = "partition,offset,timestamp,timestampType,value\n0,0,1,CREATE_TIME,a\n"
_NEARLY_A_DUMP = json.dumps(json.loads(DUMP) | {"note": "x"})
_EXPORTED = {"files": dict.fromkeys(["load", "load_dump", "records"], DUMP), "then": {"records": {}}}
_AS_LINES = {"key": None, "timestamp_field": None, "input": "lines"}

CASES = [
    # Encodings
    Case("or the file", "a.json", '{"a": "ü"}'.encode("cp1252"), {"encoding": "utf-8"}, {"encoding": "cp1252"}),
    Case("or name its encoding", "a.csv", "id,name\n1,Jürgen\n".encode("cp1252")),
    Case("UTF-16 without a byte order mark", "a.txt", "a\r\nb\r\n".encode("utf-16-le") * 20, only=_LINES),
    Case("If the whole file is UTF-16", "a.txt", "Имя\r\nАнна\r\n".encode("utf-16-le"), only=_LINES),
    # Lines, rows or one record
    Case("it is an image", "a.txt", b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\1\2\3\xff\n", only=_LINES),
    Case("a byte 0x0A would cut", "a.bin", b"\x08\x01\n\x02"),
    Case("has a CR inside it", "a.txt", "a\nb\rc\n", only=_LINES),
    Case("follows the Markdown code block", "a.txt", "```\na\n```\nb\n", only=_LINES),
    Case("merge conflict", "a.txt", "a\n<<<<<<< HEAD\nb\n", only=_LINES),
    Case("not valid JSON", "a.txt", "{\na\n"),
    Case("it is a web page", "a.csv", "<html>\n"),
    Case("does not start like a saved topic", "a.kafka", "a\n"),
    Case("a table with tabs", "a.txt", "a\tb\r\nc\td\r\n".encode("utf-16")),
    Case("the header of a single column", "a.txt", "a,\nb,\n", only="kit"),
    Case("is JSON, not CSV", "a.csv", _JSON),
    Case("a key before the value", "a.jsonl", _KEYED, only="kit page"),
    Case("a key before the value", "a.jsonl", _KEYED, only="project command"),
    # Fields
    Case("takes no path", "a.jsonl", _JSON, {"key": "o.id"}, {"key": "id"}),
    Case("with two values", "a.jsonl", '{"id": 1, "id": 2}\n', {"key": "id"}, {"key": None}),
    Case("no JSON or CSV rows", "a.txt", "k\n", {"key": "k"}, {"key": _AS_LINES}, only="kit page"),
    Case("a fixed key", "a.txt", "k\n", {"key": "k"}, {"key": None, "fixed_key": "k"}, {}, "project command", "key"),
    Case("but the input has none", "a.txt", "at\n", {"timestamp_field": "at"}, {"timestamp_field": _AS_LINES}),
    Case(
        "is a field of its rows", "a.jsonl", _JSON, {"fixed_key": "id"}, {"fixed_key": None}, {}, "command", "fixed_key"
    ),
    # Text for a schema
    Case("for plain values", "a.txt", "a\n", schema=["string", _SCHEMA]),
    Case("to write plain text", "a.txt", "a\n", schema=_SCHEMA),
    Case("to write plain text", "a.txt", "a\n", schema=_SCHEMA, declared="", only="kit page command"),
    Case(
        "to write plain text", "a.txt", "a\n", schema=_SCHEMA, declared="value_type = 'subject:t-value'", only="project"
    ),
    Case("to write it anyway", "a.bin", "a", {"input": "binary"}, schema=_SCHEMA, declared="", only="kit page command"),
    # Whole records
    Case("it is a saved topic", "a.kafka", SAVED, only="kit command"),
    Case("it is a dump of", "a.jsonl", DUMP, only="kit command"),
    Case("it is a dump of", "a.jsonl", DUMP, {"load_dump": False}),
    Case("it resembles a dump", "a.jsonl", _NEARLY_A_DUMP, **_EXPORTED),
    Case("a CSV export", "a.csv", _CSV_EXPORT, **_EXPORTED),
    Case("a CSV export", "a.csv", _CSV_EXPORT, files={"load": DUMP}, loads=True, only="kit command"),
]
