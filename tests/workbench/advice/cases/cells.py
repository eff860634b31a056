"""Cells, columns and JSON members that are read with a schema, or as timestamps."""

from tests.workbench.advice.case import Case
from tests.workbench.schemas.avro.builders import array, decimal, logical, record

DATE, TIME, MOMENT = logical("int", "date"), logical("int", "time-millis"), logical("long", "timestamp-millis")
_BERLIN, _AT = {"time_zone": "Europe/Berlin"}, {"timestamp_field": "at"}
_INT = {"type": "int"}
_PROTO = 'syntax = "proto3"; message R { int32 id = 1; string day = 2; }'
_JSON_SCHEMA = {"type": "object", "properties": {"id": {}, "day": {}}}
_KEPT = {"retention.ms": -1}

_BY_HAND = {"schema": record("R", at=DATE), "declared": "", "names_options": False}


def _cells(says, kind, cells, options=(), then=(), **more):
    """Returns a case with the column `at`, whose `cells` are separated by |."""
    content = "id;at\n" + "".join(f"1;{cell}\n" for cell in cells.split("|"))
    schema = kind and record("R", id="int", at=kind)
    return Case(says, "a.csv", content, dict(options), dict(then), schema=schema, **more)


def _table(says, content, options=(), then=(), names_options=True, **fields):
    file = "a.jsonl" if content.startswith("{") else "a.csv"
    schema = record("R", **fields)
    return Case(
        says, file, content, dict(options), dict(then), schema=schema, config=_KEPT, names_options=names_options
    )


CASES = [
    # Numbers
    _cells("'1.200' can be read as", "double", "1.200"),
    _cells("cannot be read with", "double", "1.5", {"decimal": [","]}, {"decimal": None}),
    _cells("The file has both", "double", "1.5|2,5|1.234", names_options=False),
    _table("in an earlier line", "a,b\n" + "1,1.234\n" * 1001 + '1,"1,5"\n', a="int", b="double"),
    _table("Another column has '1,5'", "a;b\n1,5;52.520\n", a="double", b="double"),
    _table("Another column has '1,5'", "a;b;c\n1,5;1.5;1.234\n", a="double", b="double", c="double"),
    _cells("more precise than the field", decimal(6, 2), "1,2345"),
    _cells("how a spreadsheet shortens", "long", "1.23E+11"),
    _cells("without their currency", "double", "5 €|6 $"),
    _cells("'12%' can be read as", "double", "12%"),
    _cells("If it means no value", ["null", "int"], "k.A."),
    # Dates and times
    _cells("'01/03/2026' can be read as", DATE, "01/03/2026"),
    _cells("cannot be read with", DATE, "03/31/2026", {"date_order": "dmy"}, {"date_order": None}),
    _cells("The file has both", DATE, "13/03/2026|03/13/2026|01/02/2026", names_options=False),
    _table(
        "The file has both", "a;b;c\n13/03/2026;03/13/2026;01/02/2026\n", names_options=False, a=DATE, b=DATE, c=DATE
    ),
    _table("must have one order", "a;b\n03/31/2026;02.03.2026\n", a=DATE, b=DATE),
    _cells("'31.03.49' can be read as", DATE, "31.03.49"),
    _cells("listopada 2026' can be read as", DATE, "15 listopada 2026"),
    _cells("2569' can be read as", DATE, "31/03/2569"),
    _cells("a fraction of a day", TIME, "0.25"),
    _cells("which a date cannot hold", DATE, "31.03.2026 14:00"),
    _cells("give each column its unit", DATE, "46082", {"units": ["hhmm"]}, {"UNIT": "excel"}),
    _cells("If it is a count or a code", MOMENT, "1,5", then={"UNIT": "excel"}),
    _cells("'46082' can be read as", DATE, "46082"),
    _cells("is out of range", DATE, "1772323200"),
    _cells("uses CET at that time", MOMENT, "01.03.2026 14:00 MEZ", _BERLIN, {"HH:MM": "01:00"}),
    _cells("does not identify a time zone", MOMENT, "01.03.2026 14:00 CET"),
    _cells("skips or repeats", MOMENT, "25.10.2026 02:30", _BERLIN),
    # Columns
    _table("the header has only", "a,b\n1,2\n", {"columns": ["c=b"]}, {"columns": ["b=b"]}, a="int", b="int"),
    _table("no field matches", "id,prize\n1,2\n", id="int", price=("int", 0)),
    _table("both match", "Id,ID\n1,2\n", then={"FIELD": "old"}, id="int", old=("int", 0)),
    _table("matches the fields", "id,AB\n1,2\n", id="int", a_b=("int", 0), ab=("int", 0)),
    _table("is not a row number", ",id\n0,1\nx,2\n", then={"FIELD": "row"}, id="int", row=("string", "")),
    _table("and no column matches", ",id\n7,1\n", then={"FIELD": "row"}, id="int", row=("int", 0)),
    Case("under its own name", "a.csv", "id,dya\n1,2\n", then={"FIELD": "day"}, schema=_JSON_SCHEMA),
    Case("so it takes one column", "a.csv", "id,n\n1,2\n", schema=_INT),
    # JSON
    _table("'1772373600' can be read as", '{"o": {"at": [1772373600]}}\n', o=record("O", at=array(MOMENT))),
    _table("'1,200' can be read as", '{"price": "1,200"}\n', price="double"),
    _table("but no row has it", '{"a": 1}\n', {"columns": ["c=a"]}, {"columns": None}, a="int"),
    _table("two members in one field", '{"a": 1, "b": 2}\n', {"columns": ["b=a"]}, {"columns": ["b="]}, a="int"),
    Case("a record for each item", "a.txt", "[[], []]\n", schema=array(array("int"))),
    Case("line 2 is empty", "a.txt", '{"a": 1}\n\n{"a": 2}\n', schema=record("R", a="int"), only="pipe"),
    Case("line 2 is empty", "a.txt", "1\n\n2\n", schema=_INT, only="pipe"),
    Case("can be a tombstone", "a.txt", '{"a": 1}\nnull\n', schema=["null", record("R", a="int")], only="pipe"),
    # `load` has no options for cells.
    *(
        Case(says, "a.jsonl", f'{{"value": {{"at": {cell}}}}}', {}, **_BY_HAND, only="kit command", loads=True)
        for says, cell in [
            ("such as ISO 8601", 46082),
            ("is out of range", 1772323200),
            ("has the time of day", '"31.03.2026 14:00"'),
        ]
    ),
    Case(
        "such as ISO 8601", "a.jsonl", '{"value": {"at": 46082}}', {"input": "records"}, **_BY_HAND, only="page project"
    ),
    # Timestamps
    _cells("the timestamp in 'at'", None, "1772373600", _AT, config=_KEPT),
    _cells("the timestamp in 'at'", "long", "1772373600", _AT, config=_KEPT),
    _table("the column 'at'", "id,at\n1,2026-03-01\n", _AT, {"FIELD": "day"}, id="int", day=(DATE, 0)),
    _table("line 1", '{"id": 1, "at": "2026-03-01"}\n', _AT, {"FIELD": "day"}, id="int", day=(DATE, 0)),
    Case(
        "line 1",
        "a.jsonl",
        '{"id": 1, "at": "2026-03-01"}',
        _AT,
        {"FIELD": "day"},
        only="kit",
        schema=_JSON_SCHEMA | {"additionalProperties": False},
    ),
    Case("line 1", "a.jsonl", '{"id": 1, "at": "2026-03-01"}', _AT, {"FIELD": "day"}, only="kit", schema=_PROTO),
]
