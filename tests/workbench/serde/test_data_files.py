"""Reading data files: the content stays unchanged, and each guess about the format is safe or reported."""

import csv
import gzip
import io
import json
import re
from contextlib import suppress
from itertools import islice

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde import csv_cells, schema_records, text
from pykbroker.workbench.serde.file_records import records_of
from pykbroker.workbench.serde.options import COMMAND, KIT, PROJECT, ReadOptions
from pykbroker.workbench.serde.text import in_memory, line_runs, text_lines

ANNA = [{"id": "1", "name": "Anna"}]
PARQUET = b"PAR1\x15\x04\x15\x20\nid\n\x00\x00PAR1"


def read(content, suffix=".csv", key=None, **options):
    file = in_memory(content.encode() if isinstance(content, str) else content)
    return list(records_of(file, suffix, key, ReadOptions(**options)))


def rows(content, suffix=".csv", key=None, **options):
    return [json.loads(record.value) for record in read(content, suffix, key, **options)]


def lines(content, *, is_literal=False, **options):
    numbered = line_runs(in_memory(content), ReadOptions(**options), is_literal=is_literal)
    return [line for _, values in numbered for line in values]


@pytest.mark.parametrize("number", ["1.10", "12345678901234567.89", "1e400", "-0", "1E+2", "[1.0,-0.00]", "9" * 5000])
@pytest.mark.parametrize(("suffix", "form"), [(".json", "[ %s ]"), (".json", "%s"), (".jsonl", "%s\n"), ("", "[%s]")])
def test_json_keeps_its_digits_in_values_and_keys(number, suffix, form):
    value = f'{{"id":{number}}}'
    [record] = read(form % value, suffix, "id")
    assert (record.value, record.key) == (value.encode(), number.encode())


def test_json_list_items_keep_their_spelling_and_line_numbers():
    records = read('\r[\r {"a": "\\ud800 \\" ]",\r "a": "\\u00e9"},\r\n"text", null\n]\n', ".json")
    expected = [(rb'{"a":"\ud800 \" ]","a":"\u00e9"}', 3), (b"text", 5), (None, 5)]
    assert [(record.value, record.line) for record in records] == expected


@pytest.mark.parametrize(
    ("content", "suffix", "expected"),
    [
        (",name\n0,Anna\n1,Tom", ".csv", [{"": "0", "name": "Anna"}, {"": "1", "name": "Tom"}]),
        ('"","name"\n"1","Anna"', ".csv", [{"": "1", "name": "Anna"}]),
        (",name,city\n0,Anna,Rome", ".csv", [{"": "0", "name": "Anna", "city": "Rome"}]),
        (";name;\n0;Anna;", ".csv", [{"": "0", "name": "Anna"}]),
        (",id,name\n,1,Anna", ".csv", ANNA),
        ("name\nBerg, Anna", ".tsv", [{"name": "Berg, Anna"}]),
        ("name\nBerg, Anna\nOtt, Tom", ".tsv", [{"name": "Berg, Anna"}, {"name": "Ott, Tom"}]),
        ("a,b,c\td\n1,2,3\t", ".tsv", [{"a,b,c": "1,2,3", "d": ""}]),
        ("id;tags\n1;a,b,c\n2;d,e,f", ".csv", [{"id": "1", "tags": "a,b,c"}, {"id": "2", "tags": "d,e,f"}]),
        ('a,b\n"  a  ", "x\r\ny\rz" \n', ".csv", [{"a": "  a  ", "b": "x\r\ny\rz"}]),
        ('a,b\n \xa0x\xa0 ,5" nail\0', ".csv", [{"a": " \xa0x\xa0 ", "b": '5" nail\0'}]),
        ('a,b\n1,"\n```\n"', ".csv", [{"a": "1", "b": "\n```\n"}]),
        ('a\n"x,y"\n', ".csv", [{"a": "x,y"}]),
        ("id,name\r1,Anna\r\x1a", ".csv", ANNA),
        ("sep=;\r\nid;name\r\n1;Anna\r\n", ".csv", ANNA),
        ("id,name\n1,Anna".encode("utf-32"), ".csv", ANNA),
        ("#,name\n1,Anna", ".csv", [{"#": "1", "name": "Anna"}]),
        ("#id,name\na,Anna", ".csv", [{"#id": "a", "name": "Anna"}]),
        ('color,n\n#ff0000,1\n"# 2",2', ".csv", [{"color": "#ff0000", "n": "1"}, {"color": "# 2", "n": "2"}]),
        ("id,name\n\n1,Anna", ".csv", ANNA),
        ('"a","b"\n"1","\nx;y\n1;2\n3;4"', ".csv", [{"a": "1", "b": "\nx;y\n1;2\n3;4"}]),
        ("PAR1,PAR2\n1,2", ".csv", [{"PAR1": "1", "PAR2": "2"}]),
    ],
)
def test_safe_guesses_are_not_reported(content, suffix, expected):
    assert rows(content, suffix) == expected


def test_the_header_row_chooses_between_a_title_and_one_column():
    content = "genres\nAction|Drama\nComedy|Crime"
    assert rows(content, header_row=1) == [{"genres": "Action|Drama"}, {"genres": "Comedy|Crime"}]
    assert rows(content, header_row=2) == [{"Action": "Comedy", "Drama": "Crime"}]


@pytest.mark.parametrize("key", [None, "Day"])
@pytest.mark.parametrize(
    "titles",
    [
        "sales\n",
        "Account:;7\nDay:;Monday\n",
        "Account;7\n",
        "Sales, March\nBerg, Anna\nRome, Italy\n",
        "a,b\nc,d\ne,f\n\n",
    ],
)
def test_the_lines_above_a_table_change_neither_its_header_nor_its_delimiter(titles, key):
    records = rows(f"{titles}Day;Text;Sum\n1.3.26;Tea;1,5", key=key)
    assert records == [{"Day": "1.3.26", "Text": "Tea", "Sum": "1,5"}]


def test_a_footer_does_not_change_the_delimiter():
    with pytest.raises(ValueError, match=r"line 5 .* may be a footer"):
        rows("id,name\n1,Anna\n2,Tom\n\nchecked; by\nrows; 2\n")


def test_a_repeated_column_name_loses_no_value():
    records = rows("a,a,a_2,a\n1,2,3,4")
    assert records == [{"a": "1", "a_3": "2", "a_2": "3", "a_4": "4"}]


@pytest.mark.parametrize(
    ("schema_type", "source"),
    [
        ("AVRO", '{"type":"record","name":"R","fields":[{"name":"z","type":"string"},{"name":"a","type":"int"}]}'),
        ("JSON", '{"properties":{"z":{"type":"string"},"a":{"type":"integer"}},"additionalProperties":false}'),
        ("PROTOBUF", 'syntax = "proto3"; message R { string z = 1; int32 a = 2; }'),
    ],
)
def test_a_schema_names_the_columns_of_a_file_without_a_header(schema_type, source):
    schema = schema_class(schema_type).parse(source, {})

    def load(content, **options):
        reading, encoder = ReadOptions(**options), schema_records.Encoder("s", 1, schema)
        records = schema_records.records_of(in_memory(content), ".csv", None, reading, encoder)
        return [schema.decode(record.value[5:], as_json=True) for record in records]

    expected = [{"z": "x", "a": 1}, {"z": "y", "a": 2}]
    assert load(b"x;1\ny;2", no_header=True) == expected
    assert load(b"1,-,x\n2,-,y", no_header=True, column_names="a,note,z", columns=["note="]) == expected
    with pytest.raises(ValueError, match="If the file has no header, set `no_header`"):
        load(b"x;1\ny;2")


def test_a_file_without_a_header_may_have_short_rows():
    records = rows("1,Anna\n2\n1,Anna\n", no_header=True, column_names="id,name")
    assert records == [*ANNA, {"id": "2", "name": ""}, *ANNA]


def test_cells_may_be_large():
    cell = "x" * 140_000
    assert rows(f'a,b\n{cell},"{cell}"') == [{"a": cell, "b": cell}]


@pytest.mark.parametrize(
    ("content", "options", "expected"),
    [
        ("id,name\n1,Иван".encode("cp1251"), {"encoding": "Windows-1251"}, [{"id": "1", "name": "Иван"}]),
        ("a|b\nポ|表".encode("shift_jis"), {"encoding": "shift_jis"}, [{"a": "ポ", "b": "表"}]),
        ("id,name\n1,Anna".encode("utf-16-le"), {"encoding": "utf-16"}, ANNA),
        ("id,name\n1,Anna".encode("utf-8-sig"), {"encoding": "utf8"}, ANNA),
        ("id,name\n1,Anna".encode("utf-8-sig"), {"encoding": "cp1251"}, ANNA),
        ("id,name\n1,Anna".encode("utf-16-be"), {"encoding": "utf-16"}, ANNA),
        ("a;b,c\n1;2,3", {"delimiter": ","}, [{"a;b": "1;2", "c": "3"}]),
        ("id name\n1 Anna", {"delimiter": " "}, ANNA),
        ("id\tname\n1\tAnna", {"delimiter": r"\t"}, ANNA),
        ('a,"b\n\nid,name\n1,Anna', {"header_row": 3}, ANNA),
        ("1,Anna\n1,Anna", {"no_header": True, "column_names": "id, name"}, ANNA * 2),
        ("\n1;Anna;", {"no_header": True, "column_names": ["id", "name"]}, ANNA),
        ("[x];1,5;", {"no_header": True, "column_names": "a,b,c"}, [{"a": "[x]", "b": "1,5", "c": ""}]),
        ("n,\n1,Anna", {"header_row": 1, "column_names": "id,name"}, ANNA),
        ("Anna", {"no_header": True, "column_names": "name"}, [{"name": "Anna"}]),
        ("", {"no_header": True, "column_names": "name"}, []),
        ("2025,2026\n1,2", {"header_row": 1}, [{"2025": "1", "2026": "2"}]),
    ],
)
def test_options_override_the_guesses(content, options, expected):
    assert rows(content, "", **options) == expected


@pytest.mark.parametrize(
    ("content", "names"),
    [
        ("Year,2026\n\nregion,2025,2026\nN,1.5,2.5\nS,3.5,4.5", ["region", "2025", "2026"]),
        ("name,p_20260101\nAnn,1767225600\nBob,1767225601", ["name", "p_20260101"]),
        ("gene,SRR12345678\nTP53,0.123456789\nBRCA1,0.987654321", ["gene", "SRR12345678"]),
        ("region,2026\nNorth,1200 EUR\nSouth,3400 EUR", ["region", "2026"]),
        ("Date,Sales 2026\n2026-01-01,n/a\n2026-01-02,12", ["Date", "Sales 2026"]),
        ("country,2023\nde,up\nfr,down", ["country", "2023"]),
        ("Country,2026-01\nAlbania,NA\nAustria,3.4", ["Country", "2026-01"]),
        ("Acme,Sales\n\nProduct,2026-01,2026-02\nTea,10,12\nMilk,3,4", ["Product", "2026-01", "2026-02"]),
        ("Item,Jan-26\nRent,-\nFood,300", ["Item", "Jan-26"]),
        ("Day,Menu 2026\nMonday,Pasta\nTuesday,Soup", ["Day", "Menu 2026"]),
    ],
)
def test_a_name_may_resemble_a_title_or_an_id(content, names):
    assert [list(row) for row in rows(content, ".csv")] == [names] * 2


@pytest.mark.parametrize("content", ["Sales report,\nid,city", "Sales report\n\nRegion,Seller", "Region,Seller"])
def test_a_report_may_have_no_records(content):
    assert rows(content, ".csv") == []


@pytest.mark.parametrize(
    ("content", "suffix", "options", "message"),
    [
        (PARQUET, ".csv", {}, "a Parquet file"),
        ('a,b\n1,"x"y', ".csv", {}, "line 2 is not valid CSV: 'y' follows a closing quote"),
        ('a,b\n1,2\n3,"x\n4,5', ".csv", {}, "line 3 is not valid CSV: a quote is not closed"),
        ("a,b\n1,2,3\n4,5,6", ".csv", {}, "line 2 has a value in a column"),
        ("a,b\nx,1\ny,z,w\nv,2", ".csv", {}, "line 3 has a value in a column"),
        ("name,city\nBerg, Anna,Rome\nOtt, Tom,Oslo", ".csv", {}, "line 2 has a value in a column"),
        ("1.3.26;1.3.26;5\n2.3.26;2.3.26;6", ".csv", {}, "looks like data.* set `no_header`"),
        ("Report,2026\nid,n\na,1\nb,2", ".csv", {}, "If it is a title, set `header_row` to the line of the header"),
        ("cus_45300eba7X,sold out\ncus_009342757X,2026-01-09", ".csv", {}, "line 1 may be a record"),
        ("f0bcbbcbbfcdec53,Ann\nd8d019b8b1ca39a5,Tom", ".csv", {}, "line 1 may be a record"),
        ("3c45b4bddaf26244\n2839675821757618\n692323b292135b20", ".csv", {}, "line 1 may be a record"),
        ("Product,Tea,2026-03-01\nname,city,n\nann,Bonn,1", ".csv", {}, "'2026-03-01' looks like data.* a title"),
        ("Country,2023,2024\nDE,1,2", ".csv", {}, "If line 1 is the header, set `header_row=1`"),
        ("cus_45300eba,\ncus_741ca318,Leeds", ".csv", {}, "line 2 may be a record"),
        ("LH61,\nLH42,\nDE23,Leeds", ".csv", {}, "line 3 may be a record"),
        ('2026-01-16 23:00\t\n2026-01-17 18:00\t"Big" box\n2026-01-18 18:00\tx', ".tsv", {}, "line 1 may be a rec"),
        ("Rent,,850\nPay,2000,", ".csv", {}, "If the file has no header, set `no_header`"),
        ("1,2", ".csv", {"no_header": True}, "`no_header` needs `column_names`, or a `schema`"),
        ("1,2", ".csv", {"column_names": "a,b", "front_end": COMMAND}, "--columns needs --no-header"),
        ("1,2", ".csv", {"no_header": True, "header_row": 2}, "line 2 has no record"),
        ("1,2", ".csv", {"no_header": True, "column_names": "a,a"}, "a name of its own"),
        ("1,2", ".csv", {"no_header": True, "column_names": "a,b,c"}, "line 1 needs a cell for each of a, b, c, but"),
        ("1,2\n3,4,5", ".csv", {"no_header": True, "column_names": "a,b"}, "line 2 needs .* but has 3"),
        ("[]", ".json", {"no_header": True}, "`no_header` is for CSV"),
        ("a,b\n\n1,2", ".csv", {"header_row": 2}, "line 2 has no column names"),
        ("a,b", ".csv", {"header_row": 2**70}, "has no column names"),
        ("a,b", ".csv", {"header_row": 0}, "line number, 1 or more"),
        ("a,b", ".csv", {"delimiter": ";;"}, "one character"),
        ("a,b", ".csv", {"encoding": "punycode"}, "unknown `encoding`"),
        (b"a\nb\n\xff", ".csv", {"encoding": "utf-8"}, "line 3 is not UTF-8: correct `encoding`"),
        ("a\nb".encode("utf-16")[:-1], ".csv", {}, "line 2 is not UTF-16, because .* truncated in line 2"),
        ("[]", ".json", {"delimiter": ";"}, "for CSV"),
        ("[1,\n2,]", ".json", {}, "line 2 is not valid JSON"),
        ("[1 2]", ".json", {}, "line 1 is not valid JSON"),
        ("[1] 2", ".json", {}, "Extra data"),
        ("[", ".json", {}, "is not valid JSON"),
        pytest.param("[" * 200_000, ".json", {}, "nested too deeply|is not valid JSON", id="deep"),
        (r'[1, "\ud800"]', ".json", {}, "item 2 in line 1 has a string with half a surrogate pair"),
        ('{"Id":1,"ID":2}', ".json", {"key": "id"}, "has no field 'id'"),
    ],
)
def test_rejections_name_the_cause(content, suffix, options, message):
    with pytest.raises(ValueError, match=message):
        read(content, suffix, **options)


def test_lines_and_rows_have_a_limit(monkeypatch):
    monkeypatch.setattr(text, "MAX_PIECE", 20)
    monkeypatch.setattr(csv_cells, "MAX_PIECE", 20)
    with pytest.raises(ValueError, match="line 2 is too long"):
        read("a\n" + "x" * 20)
    with pytest.raises(ValueError, match="line 2 is not valid CSV: a quote is not closed within"):
        read('a\n"' + "x\n" * 20 + '"')


@pytest.mark.slow
@given(st.lists(st.lists(st.text('ab ,;\t"\r\n`é', min_size=1), min_size=2, max_size=2)), st.sampled_from(",;\t|"))
def test_quoted_cells_written_by_the_csv_module_round_trip(table, delimiter):
    file = io.StringIO(newline="")
    csv.writer(file, delimiter=delimiter, quoting=csv.QUOTE_ALL).writerows([["x", "y"], *table])
    assert rows(file.getvalue()) == [{"x": x, "y": y} for x, y in table]


@pytest.mark.parametrize(
    ("content", "options", "expected"),
    [
        (b"a\rb\r\rc", {}, [b"a", b"b", b"c"]),
        (b" a \r\n  \nb\r\r\n", {}, [b" a ", b"  ", b"b"]),
        (b"a\rb\rc\n", {}, [b"a", b"b", b"c"]),
        (b"a\rb\rc\n", {"is_literal": True}, [b"a\rb\rc"]),
        (b"\x01\r\x02", {}, [b"\x01\r\x02"]),
        (b"```\na\n```\n \n", {}, [b"a"]),
        (b"a\n```\nb\n```", {}, [b"a", b"```", b"b", b"```"]),
        (PARQUET, {"is_literal": True}, PARQUET.split(b"\n")),
        (b"\0\0\0*", {}, [b"\0\0\0*"]),
        (b"a\0b\nc\0d\n", {}, [b"a\0b", b"c\0d"]),
        (b"\xc8\xe2\n", {}, [b"\xc8\xe2"]),
        (b"\xc8\xe2\n", {"encoding": "cp1251"}, ["Ив".encode()]),
        ("é\rb\r".encode("utf-16"), {}, ["é".encode(), b"b"]),
        ("é\r\nb\r\n".encode("utf-16-le"), {"encoding": "utf-16"}, ["é".encode(), b"b"]),
    ],
)
def test_plain_text_is_split_into_lines(content, options, expected):
    assert lines(content, **options) == expected


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"a\rb\nc\n", "line 1 has a CR inside it"),
        (b"a\rb\rc\nd\r", "line 1 has a CR inside it"),
        (b"```\na\n```\nHope that helps\n", "line 4 follows the Markdown code block that starts in line 1"),
        (b"a\nb" + bytes(16), "ends with zero bytes in line 2"),
        (b"a\n" + "b\r\n".encode("utf-16-le"), "line 2 mixes UTF-16"),
        ("é\r\nb\r\n".encode("utf-16-le"), "UTF-16.* set `encoding='utf-16"),
        (("one line\n" * 9).encode("utf-16-be"), "UTF-16.* set `encoding='utf-16-be"),
    ],
)
def test_doubtful_plain_lines_need_the_literal_format(content, message):
    with pytest.raises(ValueError, match=f"{message}.*To write its lines unchanged, use `input='lines'`"):
        lines(content)
    expected = [line.removesuffix(b"\r") for line in content.split(b"\n") if line]
    assert lines(content, is_literal=True) == expected


class Pipe(io.RawIOBase):
    """Returns one piece for each read."""

    def __init__(self, pieces):
        self.pieces = list(pieces)

    def readable(self):
        return True

    def readinto(self, buffer):
        piece = self.pieces.pop(0) if self.pieces else b""
        buffer[: len(piece)] = piece
        return len(piece)


def runs(pipe):
    return line_runs(io.BufferedReader(pipe), ReadOptions())


def test_complete_lines_are_yielded_together_before_more_is_read():
    pipe = Pipe([b"a\n", b"b\r\nc\nd\xc3", b"\xa9", b"\ne\nf"])
    seen = [(first, values, len(pipe.pieces)) for first, values in runs(pipe)]
    assert seen == [(1, [b"a"], 3), (2, [b"b", b"c"], 2), (4, ["dé".encode(), b"e"], 0), (6, [b"f"], 0)]


@pytest.mark.parametrize("head", [b"a\n", b"\n", b"```\n"])
@pytest.mark.parametrize("odd", [b"", b"\r", b"x\r\r", b"x\ry", b"```", b"\xff", b"\xef\xbb\xbfx", b"x\x0cy", b"\0"])
@pytest.mark.parametrize("form", [b"%s\nb\nc\n", b"b\n%s\nc\n", b"b\nc\n%s\n", b"b\nc\n%s"])
def test_lines_and_errors_do_not_depend_on_read_boundaries(head, odd, form):
    def events(pieces):
        seen = []
        try:
            for first, values in runs(Pipe(pieces)):
                seen.extend(enumerate(values, first))
        except ValueError as error:
            seen.append(str(error))
        return seen

    # The first block is read line by line, because it may start with a byte-order mark.
    assert events([head, form % odd]) == events([head + form % odd])


def test_a_line_without_an_end_is_read_only_up_to_the_limit(monkeypatch):
    monkeypatch.setattr(text, "MAX_PIECE", 20)
    assert list(runs(Pipe([b"a\n", b"b" * 18 + b"\nc\n"]))) == [(1, [b"a"]), (2, [b"b" * 18]), (3, [b"c"])]
    with pytest.raises(ValueError, match="line 2 is too long"):
        list(runs(Pipe([b"a\n", b"b" * 19 + b"\n"])))
    pipe = Pipe([b"a\n", b"b\nc\n", *[b"x" * 10] * 5])
    with pytest.raises(ValueError, match="line 4 is too long"):
        list(runs(pipe))
    assert len(pipe.pieces) == 3


@pytest.mark.parametrize(
    "content",
    [
        PARQUET,
        b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1",
        gzip.compress(b"a", mtime=0),
        b"Obj\x01",
        b"%PDF-1.7\n",
        bytes(range(256)),
    ],
    ids=["parquet", "xls", "gzip", "avro", "pdf", "unknown"],
)
def test_binary_files_are_rejected(content):
    with pytest.raises(ValueError, match=r"not text.*input='lines'"):
        lines(content)


def test_without_options_no_encoding_is_guessed():
    with pytest.raises(ValueError, match="line 1 is not UTF-8"):
        list(text_lines(in_memory(b"caf\xe9\n")))
    assert list(text_lines(in_memory("a\né".encode()[:-1]))) == ["a\n", "\ufffd"]


def test_the_error_about_an_unnamed_column_says_how_to_name_it():
    content = "Text,Amount,\nRent,5,\nPay,7,CR"
    with pytest.raises(ValueError, match="`header_row=1` and `column_names`"):
        rows(content)
    assert [row["sign"] for row in rows(content, header_row=1, column_names="text,amount,sign")] == ["", "CR"]


@pytest.mark.parametrize(
    ("content", "line"),
    [
        ('"id" "name"\n"1" 1 "Berg, Anna"\n', 1),
        ('"id,name\n1,Anna\n', 1),
        ('id,name\n1,Anna\n# by Berg, "Anna\n2,Tom\n', 3),
    ],
)
def test_a_stray_quote_in_the_header_or_a_comment_is_rejected(content, line):
    with pytest.raises(ValueError, match=f"line {line} is not valid CSV: .*quote.*set `delimiter`"):
        read(content)


def test_a_stray_quote_is_allowed_in_a_title_a_comment_and_a_single_column():
    assert rows('# a, "b\n# c" d\nid,name\n1,Anna') == ANNA
    assert rows('"Sales" report\n\nregion,n\nNorth,5') == [{"region": "North", "n": "5"}]
    assert rows('Size, "big" or not\nyes') == [{'Size, "big" or not': "yes"}]
    assert rows('Size, "big" or not\nyes, very', ".tsv") == [{'Size, "big" or not': "yes, very"}]
    table = rows('"Sales" report, 2026\nid,name\n1,Anna')
    assert table == ANNA


@given(
    st.lists(st.sampled_from(['"', ",", ";", " ", "\n", "# ", "id", "1"])).map("".join), st.sampled_from([None, " "])
)
def test_any_text_gives_rows_or_a_message(content, delimiter):
    with suppress(ValueError):
        assert all(rows(content, delimiter=delimiter))


def test_a_label_row_above_a_record_is_the_header():
    assert rows("Name:,Age\nAl,3\nBo,4") == [{"Name:": "Al", "Age": "3"}, {"Name:": "Bo", "Age": "4"}]


def test_each_object_of_several_lines_is_yielded_before_more_is_read():
    pipe = Pipe([b'{\n  "a": {\n    "b": 1\n  }\n}\n', b"{}\n", b'{\n  "a": [\n  ]\n}\n', b'{\n  "a" 1\n}\n'])
    records = records_of(io.BufferedReader(pipe), "", None, ReadOptions(), is_pipe=True)
    seen = [(record.line, record.value, len(pipe.pieces)) for record in islice(records, 3)]
    assert seen == [(1, b'{"a":{"b":1}}', 3), (6, b"{}", 2), (7, b'{"a":[]}', 1)]
    with pytest.raises(ValueError, match="line 12 is not valid JSON"):
        next(records)


def test_several_lists_are_split_only_if_they_have_objects():
    assert rows('[\n{"a":1}\n]\n[\n{"a":2}\n]\n', ".json") == [{"a": 1}, {"a": 2}]
    with pytest.raises(ValueError, match="line 4 follows a list"):
        rows("[\n1\n]\n[\n2\n]\n", ".json")


@pytest.mark.parametrize(
    ("front_end", "advice"), [(COMMAND, "-K '|'"), (PROJECT, '`key_separator = "|"`'), (KIT, "`input='lines'`")]
)
def test_a_key_before_a_json_value_names_an_option_of_the_front_end(front_end, advice):
    with pytest.raises(ValueError, match=re.escape(f"has a key before the value. Set {advice}")):
        read('1|{"id":1}\n', ".json", front_end=front_end)


def stored(schema_type, source, content):
    schema = schema_class(schema_type).parse(source, {})
    encoder = schema_records.Encoder("s", 1, schema)
    [record] = schema_records.records_of(in_memory(content), ".json", None, ReadOptions(), encoder)
    return schema.decode(record.value[5:], as_json=True)


def test_a_json_number_for_a_date_counts_days():
    source = '{"type":"record","name":"R","fields":[{"name":"due","type":{"type":"int","logicalType":"date"}}]}'
    assert stored("AVRO", source, b'{"due":29220}') == {"due": "2050-01-01"}


@pytest.mark.parametrize("kind", ["double", "float", "google.protobuf.DoubleValue"])
def test_a_number_beyond_a_protobuf_double_is_rejected(kind):
    source = f'syntax = "proto3"; import "google/protobuf/wrappers.proto"; message R {{ {kind} x = 1; }}'
    assert stored("PROTOBUF", source, b'{"x":"Infinity"}') == {"x": "Infinity"}
    with pytest.raises(ValueError, match="in the range of"):
        stored("PROTOBUF", source, b'{"x":3e308}')
