"""CSV files whose header, delimiter or end is in doubt."""

from tests.workbench.advice.case import Case
from tests.workbench.schemas.avro.builders import record

_NAMES, _SCHEMA = {"column_names": "id,n"}, record("R", id="int", n="int")
_NO_HEADER, _COMMA = {"no_header": True, **_NAMES}, {"delimiter": ","}


def _csv(says, content, *more, **named):
    return Case(says, "a.csv", content, *more, **named)


CASES = [
    # The header
    _csv("may be a record, because", "1,2\n3,4\n5,6\n", then={"header_row": 2, **_NAMES}),
    Case("looks like plain text", "a.txt", "a\nb\n", then={"column_names": "id"}, only="kit"),
    _csv("the header may be", "a,b\n\nid,n\n1,2\n"),
    _csv("Correct it", '"a"b\nx,y\nu,v\n'),
    _csv("has a stray quote", 'id,n"\n1,2\n'),
    _csv("underlines the header", "id,n\n---,---\n1,2\n"),
    _csv("has no column names", "id,n\n1,2\n", {"header_row": 5}, {"header_row": 1}),
    _csv(
        "with fields",
        "1,2\n3,4\n",
        {"no_header": True, "schema": None},
        {"no_header": {"no_header": None, "header_row": 1}, "schema": "s", **_NAMES},
        schema=_SCHEMA,
    ),
    _csv("If the file has no header", "a\nb\n", schema=record("R", id=("string", "")), then={"FIELD": "id"}),
    # The delimiter
    _csv("can be split at", "a,b;c\n1,2;3\n"),
    _csv("may have several cells", "Price (net, EUR)\n1,5\n2,5\n"),
    # Rows
    _csv("may be a record or a comment", "id,n\n1,2\n# 3,4\n5,6\n"),
    _csv("so it may be a title", "Title\n1,2\n3,4\n", _NO_HEADER, {"header_row": 2}),
    _csv("does not name", "a,b,\nx,y,z\nu,v,w\n", then={"delimiter": ";", "header_row": 2, "column_names": "a,b,c"}),
    _csv(
        "R's row names",
        "id,n\nx,y,z\n",
        _COMMA,
        {"delimiter": ";", "header_row": 2, "column_names": "row,id,n", "FIELD": "row"},
        {
            "delimiter": "id;n,_\nx;y,z,w\n",
            "header_row": "id,n\nrow,id,n\nx,y,z\n",
            "no_header": "id,n,\nx,y,z\n",
        },
        schema=record("R", row=("string", ""), id="string", n="string"),
    ),
    _csv(
        "needs a cell for each",
        "a,b,c\nx,y,z\n",
        _NO_HEADER | _COMMA,
        {"delimiter": ";", "column_names": "a,b,c", "header_row": 2},
        {"delimiter": "a;b\n", "header_row": "a,b,c\nx,y\n"},
    ),
    _csv("line 1 is not valid CSV", 'a;b,"c"d\nid;n\n1;2\n', _COMMA, {"delimiter": ";", "header_row": 2}),
    _csv("line 2 is not valid CSV", 'a;b,c\nx;y,"c"d\nid;n\n1;2\n', _COMMA, {"delimiter": ";", "header_row": 3}),
    _csv("may be a footer", "id,n\n1,2\n\nTotal\n", then={"last_row": 4}),
]
