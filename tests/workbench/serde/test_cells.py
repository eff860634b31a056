"""CSV cells with a schema: a cell is stored with its one sensible reading, or the message names the option."""

import json
import re
from datetime import UTC, datetime
from functools import cache
from itertools import product

import pytest

from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.schema_records import Encoder, ValueEncoder, records_of
from pykbroker.workbench.serde.text import in_memory


def logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


DATE, MILLIS, TIME = logical("int", "date"), logical("long", "timestamp-millis"), logical("int", "time-millis")
MONEY = logical("bytes", "decimal", precision=20, scale=2)
STATE = {"type": "enum", "name": "State", "symbols": ["NEW", "ON_HOLD"]}
AT = "2026-03-01T14:00:00Z"


@cache
def encoder(schema_type, text):
    return Encoder("s", 1, schema_class(schema_type).parse(text, {}))


def avro(**fields):
    declared = [{"name": name, "type": node} for name, node in fields.items()]
    return encoder("AVRO", json.dumps({"type": "record", "name": "R", "fields": declared}))


def json_schema(more=(), **fields):
    declared = {name: {"type": node} if isinstance(node, str | list) else node for name, node in fields.items()}
    return encoder("JSON", json.dumps({"type": "object", "properties": declared, **dict(more)}))


def protobuf(**fields):
    body = "".join(f"{kind} {name} = {number};" for number, (name, kind) in enumerate(fields.items(), 1))
    return encoder("PROTOBUF", f'syntax = "proto3"; message R {{ {body} }} enum State {{ NEW = 0; PAID = 2; }}')


def load(schema, content, suffix=".csv", *, is_pipe=False, has_tombstones=False, **options):
    reading = ReadOptions(**options, front_end=COMMAND)
    file = in_memory(content.encode())
    records = records_of(file, suffix, None, reading, schema, is_pipe=is_pipe, has_tombstones=has_tombstones)
    return [record.value and schema.schema.decode(record.value[5:], as_json=True) for record in records]


def column(schema, cells, **options):
    quoted = ['"{}"\n'.format(cell.replace('"', '""')) for cell in cells.split("|")]
    values = load(schema, "".join(["f\n", *quoted]), **options)
    return [value.get("f", "absent") for value in values]


def with_t(value):
    """Returns Avro's text of a timestamp as Protobuf writes it."""
    return value.replace(" ", "T").replace("+00:00", "Z") if str(value).endswith("+00:00") else value


REALS = [avro(f="double"), json_schema(f="number"), protobuf(f="double")]
INTEGERS = [avro(f="long"), json_schema(f="integer"), protobuf(f="int64")]
BOOLEANS = [avro(f="boolean"), json_schema(f="boolean"), protobuf(f="optional bool")]
TIMESTAMPS = [avro(f=MILLIS), protobuf(f="google.protobuf.Timestamp")]
DATES = [avro(f=DATE), json_schema(f={"type": "string", "format": "date"})]


@pytest.mark.parametrize(
    ("schemas", "cells", "options", "expected"),
    [
        (REALS, "12,5|1.234,5|1 234,5|1\xa0234,5|1\u202f234,5|1.234", {}, [12.5, *[1234.5] * 4, 1234]),
        (REALS, "1,234|1,234.5|1'234.5|1\u2019234.5|12,34,567.5", {}, [1234, *[1234.5] * 3, 1234567.5]),
        (REALS, "1.234|-.5|+7|1e3|1.23E+11", {}, [1.234, -0.5, 7, 1000, 1.23e11]),
        (REALS, "(5.50)|5.5-|\u22125.5|-$5.50|\u0665\u066b\u0665|\uff15\uff0e\uff15", {}, [*[-5.5] * 4, 5.5, 5.5]),
        (REALS, "1,234|1.234|12,50 €", {"decimal": ","}, [1.234, 1234, 12.5]),
        (REALS, "12.5%", {"units": ["fraction"]}, [0.125]),
        (INTEGERS, " +007 |1.0|1e3|1.234.567|1 234", {}, [7, 1, 1000, 1234567, 1234]),
        (INTEGERS, "1.23E+11", {"units": ["f=rounded"]}, [123 * 10**9]),
        (BOOLEANS, "TRUE|WAHR|VRAI|ИСТИНА|1|FALSCH|YANLIŞ|no", {}, [True] * 5 + [False] * 3),
        (DATES, "01.03.2026|31.03.2026", {}, ["2026-03-01", "2026-03-31"]),
        (DATES, "02.03.2026|03.31.2026", {}, ["2026-02-03", "2026-03-31"]),
        (DATES, "02.03.2026", {"date_order": "mdy"}, ["2026-02-03"]),
        (DATES, "02.03.2026|2. 3. 2026|02.03.26", {}, ["2026-03-02"] * 3),
        (DATES, "3/31/26|3/31/85", {}, ["2026-03-31", "1985-03-31"]),
        (TIMESTAMPS[:1], "0|30000|60000", {}, [f"1970-01-01T00:{at}Z" for at in ("00:00", "00:30", "01:00")]),
        (TIMESTAMPS[:1], "45500|500", {}, ["1970-01-01T00:00:45.500000Z", "1970-01-01T00:00:00.500000Z"]),
        (REALS, "1e00005", {}, [100000]),
        (DATES, "3/1/2026|3/31/26", {}, ["2026-03-01", "2026-03-31"]),
        (DATES, "01/03/26", {"date_order": "dmy", "first_year": 1900}, ["1926-03-01"]),
        (DATES, "20260301|2026/3/1|2026. 3. 1.|2026年3月1日", {}, ["2026-03-01"] * 4),
        (DATES[:1], "2026-03-01 00:00:00|0001/01/01", {}, ["2026-03-01", "0001-01-01"]),
        ([avro(f=[DATE, "string"])], "2026-03-01|007|1.234", {}, [{"int": "2026-03-01"}, "007", "1.234"]),
        (DATES, "1-Mar-26|March 1st, 2026|Sonntag, 1. März 2026|1 de marzo de 2026", {}, ["2026-03-01"] * 4),
        (DATES, "1/3/2569|2569-03-01|1/3/69", {"date_order": "dmy", "units": ["buddhist"]}, ["2026-03-01"] * 3),
        (DATES, "31.12.2500", {"units": ["f=gregorian"]}, ["2500-12-31"]),
        (DATES, "2500-12-31|31.12.2999|01MAR2026", {}, ["2500-12-31", "2999-12-31", "2026-03-01"]),
        (DATES, "1. listopada 2026.", {"month_language": "croatian"}, ["2026-10-01"]),
        (DATES, "1 listopada 2026", {"month_language": "polish"}, ["2026-11-01"]),
        (DATES, "1. studenoga 2026.|1. listopadu 2026", {}, ["2026-11-01"] * 2),
        (DATES, "202603", {"units": ["yyyymm"]}, ["2026-03-01"]),
        (DATES[:1], "2024|20513", {}, ["1975-07-18", "2026-03-01"]),
        (DATES[:1], "2026-03-01 14:00", {"units": ["rounded"]}, ["2026-03-01"]),
        ([avro(f=["null", DATE])], "0000-00-00|#NV", {"nulls": ["0000-00-00", "#NV"]}, [None, None]),
        ([avro(f=["null", "string"])], ":|a", {"nulls": [":"]}, [None, "a"]),
        ([avro(f="string")], ':|="007"|="a"', {"nulls": [":"]}, [":", "007", '="a"']),
        (TIMESTAMPS[:1], "253402300799000", {}, ["9999-12-31T23:59:59Z"]),
        (TIMESTAMPS[:1], "202608100000|1772373600000", {}, ["1976-06-03T00:01:40Z", AT]),
        (TIMESTAMPS[:1], "2026-03-01 13:59:59.9996|2026-03-01 14:00:00.0004", {"units": ["rounded"]}, [AT] * 2),
        (
            TIMESTAMPS,
            "2026-07-01 12:00|2026-10-25 02:30|2026-03-29 02:30",
            {"time_zone": "Europe/Berlin", "clock_change": "later"},
            ["2026-07-01T10:00:00Z", "2026-10-25T01:30:00Z", "2026-03-29T01:30:00Z"],
        ),
        ([avro(f=TIME)], "1400|0930|5|2400", {"units": ["hhmm"]}, ["14:00:00", "09:30:00", "00:05:00", "00:00:00"]),
        ([avro(f=TIME)], "0|1000|50400000", {}, ["00:00:00", "00:00:01", "14:00:00"]),
        ([avro(f=MONEY)], "19.989999999999998|0.005", {"units": ["rounded"]}, ["19.99", "0.01"]),
        (REALS, " $-   |12,-|Fr. 12.\u2013|€5", {"units": ["any-currency"]}, [0, 12, 12, 5]),
        (INTEGERS, '1E+12|="00123"', {}, [10**12, 123]),
        (DATES, "46082", {"units": ["excel"]}, ["2026-03-01"]),
        (DATES[:1], "20513|0|2932896", {}, ["2026-03-01", "1970-01-01", "9999-12-31"]),
        (TIMESTAMPS, "1772373600000|2026-03-01 14:00|2026-03-01 15:00:00+01", {}, [AT] * 3),
        (TIMESTAMPS, "3/1/2026 2:00 PM|3/1/2026 9 am GMT-5|3/1/2026, 14.00.00 UTC", {"date_order": "mdy"}, [AT] * 3),
        (TIMESTAMPS, "2026/3/1 下午2:00|Sun, 01 Mar 2026 14:00:00 GMT", {}, [AT] * 2),
        (TIMESTAMPS, "2026-03-01 12:00 AM", {}, ["2026-03-01T00:00:00Z"]),
        (TIMESTAMPS, f"2026-03-01 15:00|2026-03-01 15:00 CET|{AT}", {"time_zone": "Europe/Berlin"}, [AT] * 3),
        (TIMESTAMPS, "1772373600", {"units": ["f=seconds"], "time_zone": "+01:00"}, [AT]),
        (TIMESTAMPS, "46082,625", {"units": ["excel"], "time_zone": "+01:00"}, [AT]),
        (TIMESTAMPS, "46082.58333", {"units": ["excel"]}, [AT]),
        (TIMESTAMPS[:1], "1000", {}, ["1970-01-01T00:00:01Z"]),
        ([avro(f=TIME)], "14:00|2:00 PM|14h00|50400000|0.583333", {}, ["14:00:00"] * 5),
        ([avro(f=MONEY)], "1.234,5|7", {}, ["1234.50", "7.00"]),
        ([protobuf(f="confluent.type.Decimal")], "12,50", {}, ["12.50"]),
        ([protobuf(f="google.type.Date")], "2026-03-01", {}, [{"year": 2026, "month": 3, "day": 1}]),
        ([avro(f=STATE)], "NEW|on hold", {}, ["NEW", "ON_HOLD"]),
        ([protobuf(f="State")], "2|paid", {}, ["PAID", "PAID"]),
        ([avro(f="double"), protobuf(f="double")], "NaN|-inf", {}, ["NaN", "-Infinity"]),
        ([avro(f=["null", "int"]), json_schema(f=["null", "integer"])], "|NULL|#N/A|5", {}, [None, None, None, 5]),
        ([avro(f="string"), json_schema(f="string"), json_schema(f={})], "007| 1,5 |", {}, ["007", " 1,5 ", ""]),
        ([avro(f=["string", "null"])], "|null", {}, [None, "null"]),
        ([avro(f=["string", "int", "double"])], "7|007|1,5|1.5|NaN", {}, [7, "007", "1,5", 1.5, {"double": "NaN"}]),
        ([json_schema(f=["integer", "string"])], "1", {}, ["1"]),
        ([json_schema(f={"enum": [1, "x"]})], "1|x|X", {}, [1, "x", "x"]),
        ([json_schema(f="integer"), json_schema(f={"type": "string", "minLength": 1})], "", {}, ["absent"]),
        (
            [avro(f={"type": "array", "items": "int"}), json_schema(f="array"), protobuf(f="repeated int32")],
            "[1, 2]",
            {},
            [[1, 2]],
        ),
        ([protobuf(f="google.protobuf.Struct")], '{"a": ""}', {}, [{"a": ""}]),
    ],
)
def test_a_cell_means_the_same_in_every_format(schemas, cells, options, expected):
    for schema in schemas:
        assert list(map(with_t, column(schema, cells, **options))) == expected


@pytest.mark.parametrize(
    ("schemas", "cells", "options", "message"),
    [
        (
            REALS,
            "1,234",
            {},
            "line 2 .*: f: '1,234' can be read as 1234 with --decimal '.', or 1.234 with --decimal ','",
        ),
        (REALS, "1.5|2,5|1.234", {}, "line 4 .* The file has both '1.5' and '2,5'"),
        (REALS, "1.5", {"decimal": ","}, "cannot be read with --decimal ','"),
        (REALS, "12%", {}, "12 with --unit f=percent, or 0.12 with --unit f=fraction"),
        (REALS, "$5|5 €", {}, "other cells of the column have"),
        (REALS, "1,23,4", {}, "expected a number such as 1234.5"),
        (REALS, "1e400", {}, "expected a number"),
        (INTEGERS, "-3.000|-100", {}, "-3000 with --decimal ','. The column also has '-100'"),
        (INTEGERS, "1.5", {}, "--unit f=rounded to store 2"),
        (INTEGERS, "1.23457e+11", {}, "last digits may be lost"),
        ([avro(f=MONEY)], "19.9899", {}, "--unit f=rounded to store 19.99"),
        (TIMESTAMPS[:1], "2026-03-01 14:00:00.123456", {}, "--unit f=rounded to store 2026-03-01T14:00:00.123Z"),
        (DATES[:1], "31.12.2500", {}, "2500-12-31 with --unit f=gregorian, or 1957-12-31 with --unit f=buddhist"),
        (DATES[:1], "1. listopada 2026.", {}, "2026-10-01 with --month-language croatian, or 2026-11-01 with"),
        (DATES[:1], "202603", {}, "2026-03-01 with --unit f=yyyymm"),
        (DATES[:1], "010326", {}, "2026-03-01 with --unit f=ddmmyy"),
        ([avro(f=TIME)], "50400000|0930", {}, "09:30:00 with --unit f=hhmm"),
        ([avro(f=["null", DATE])], "0000-00-00", {}, "set --null 0000-00-00"),
        (REALS, "1", {"decimal": ["g=,"]}, "--decimal names the column 'g'"),
        (INTEGERS, "NA", {}, "expected an integer"),
        (BOOLEANS, "maybe", {}, "expected true or false"),
        (DATES[:1], "01/03/2026", {}, "2026-03-01 with --date-order dmy, or 2026-01-03 with --date-order mdy"),
        (DATES[:1], "13/03/2026|03/13/2026|01/02/2026", {}, "line 4 .* The file has both"),
        (DATES, "03/31/2026", {"date_order": "dmy"}, "cannot be read with --date-order dmy"),
        (DATES[:1], "01032026", {}, "2026-03-01 with --unit f=ddmmyyyy"),
        (DATES[:1], "2026-03-01 14:00", {}, "has the time of day 14:00:00"),
        (DATES[:1], "31.02.2026", {}, "expected a date such as 2026-03-31"),
        (DATES[:1], "", {}, "the cell is empty.* Fill in the cell, or make the field optional"),
        (TIMESTAMPS[:1], "1772373600", {}, "1970-01-21 .* f=millis, or 2026-03-01 14:00:00 with --unit f=seconds"),
        ([avro(f=logical("long", "timestamp-micros"))], "1772373600000", {}, "14:00:00 with --unit f=millis"),
        (TIMESTAMPS, "1772373600000", {"units": ["seconds"]}, "not a valid timestamp in the unit seconds"),
        (TIMESTAMPS, "2026-03-01 14:00 CST", {}, "abbreviation CST.* --time-zone"),
        (REALS, "1", {"units": ["g=seconds"]}, "--unit names the column 'g'"),
        (REALS, "1", {"columns": ["g="]}, "--column names the column 'g'"),
        (REALS, "1", {"units": ["seconds", "millis"]}, "two units"),
        (REALS, "1", {"time_zone": "../Mars"}, "unknown --time-zone"),
    ],
)
def test_a_rejection_names_the_readings_or_the_accepted_form(schemas, cells, options, message):
    for schema in schemas:
        with pytest.raises(ValueError, match=message):
            column(schema, cells, **options)


@pytest.mark.parametrize("content", ['lat,v\n52.520,"12,5"', "lat;v\n52.520;12,5", "lat;v\n52,520;12.5"])
def test_another_column_does_not_multiply_a_fraction(content):
    schema = avro(lat="double", v="double")
    with pytest.raises(ValueError, match=r"52520 with --decimal 'lat=.*Another column has"):
        load(schema, content)
    mark = content.partition("52")[2][0]
    assert load(schema, content, decimal=[f"lat={mark}"]) == [{"lat": 52.52, "v": 12.5}]


def advised(error):
    """Returns the options of each setting in an error message."""
    settings = re.findall(r"(?:with|[Ss]et) --([a-z-]+) '?([^ ']*[^ ',.]|[.,](?='))", str(error))
    return [
        {{"unit": "units"}.get(name, name.replace("-", "_")): int(value) if value.isdigit() else value}
        for name, value in settings
    ]


@pytest.mark.parametrize(
    ("schemas", "cells", "readings"),
    [
        (REALS, "1.200", [1.2, 1200]),
        (REALS, "3.000|100", [3, 3000]),
        (INTEGERS, "1.000", [1, 1000]),
        (INTEGERS, "1.25E+11", [125 * 10**9]),
        ([avro(f=MONEY)], "-1.500|2", ["-1.50", "-1500.00"]),
        (TIMESTAMPS[:1], "1772373600|1772373600", ["1970-01-21T12:19:33.600000Z", AT]),
        (TIMESTAMPS[:1], "202608100000", ["1976-06-03T00:01:40Z", "2026-08-10T00:00:00Z"]),
        (TIMESTAMPS[:1], "46082|20000", ["1970-01-01T00:00:46.082000Z", "2026-03-01T00:00:00Z"]),
        (TIMESTAMPS, str(10**17), ["1973-03-03T09:46:40Z"]),
        ([avro(f=TIME)], "1400|2000", ["00:00:01.400000", "14:00:00", "00:23:20"]),
        (DATES[:1], "46082|20000", ["2096-03-02", "2026-03-01"]),
        (DATES[1:], "46082", ["2026-03-01", "2096-03-02"]),
        (DATES[:1], "2024|2025", ["1975-07-18", "2024-01-01"]),
        (DATES, "01/03/2026", ["2026-03-01", "2026-01-03"]),
    ],
)
def test_each_setting_in_the_error_of_a_doubtful_cell_gives_its_reading(schemas, cells, readings):
    for schema, delimiter in product(schemas, ";\t"):
        content = "".join(f"{cell}{delimiter}x\n" for cell in ["f", *cells.split("|")])
        with pytest.raises(ValueError, match="line 2") as error:
            load(schema, content, columns=["x="])
        assert [
            with_t(load(schema, content, columns=["x="], **each)[0]["f"]) for each in advised(error.value)
        ] == readings


@pytest.mark.parametrize("schema", DATES)
def test_a_short_year_is_at_most_ten_years_ahead(schema, monkeypatch):
    monkeypatch.setattr("pykbroker.workbench.serde.cells.time_reader._MAX_YEARS_AHEAD", 2036 - datetime.now(UTC).year)
    assert column(schema, "31.03.36") == ["2036-03-31"]
    with pytest.raises(ValueError, match="line 2") as error:
        column(schema, "31.03.48")
    assert [column(schema, "31.03.48|31.03.26", **each) for each in advised(error.value)] == [
        [f"{year}-03-31", "2026-03-31"] for year in (1948, 2048)
    ]


@pytest.mark.parametrize("cell", ["2026-10-25 02:30", "2026-03-29 02:30"])
def test_a_time_that_daylight_saving_repeats_or_skips_is_an_error(cell):
    with pytest.raises(ValueError, match=r"with --clock-change earlier, or .* with --clock-change later"):
        column(TIMESTAMPS[0], cell, time_zone="Europe/Berlin")


@pytest.mark.parametrize("late_rows", [0, 2100])
@pytest.mark.parametrize(
    ("schema", "doubtful", "settling", "expected"),
    [
        (REALS[0], "1.200", "2,5", 1200),
        (DATES[0], "01/03/2026", "31/03/2026", "2026-03-01"),
        (avro(f=TIME), "1400", "50400000", "00:00:01.400000"),
    ],
)
def test_a_cell_in_any_later_row_settles_its_column(schema, doubtful, settling, expected, late_rows):
    content = "".join(f"{cell};x\n" for cell in ["f", *[doubtful] * (late_rows + 1), settling])
    assert load(schema, content, columns=["x="])[:-1] == [{"f": expected}] * (late_rows + 1)


def test_another_column_can_put_the_month_first_in_a_date_with_points():
    assert load(avro(a=DATE, b=DATE), "a,b\n02.03.2026,03.31.2026") == [{"a": "2026-02-03", "b": "2026-03-31"}]


def test_row_names_without_a_header_cell_are_left_out_or_stored():
    schema = avro(id="int", name="string")
    assert load(schema, '"id","name"\n"1",5,"a"') == [{"id": 5, "name": "a"}]
    with pytest.raises(ValueError, match="--column =FIELD"):
        load(schema, '"id","x"\n"a",5,6')
    assert load(schema, '"id","x"\n"a",5,6', columns=["=name", "x="]) == [{"id": 5, "name": "a"}]


def test_another_column_shows_the_decimal_mark():
    values = load(avro(count="int", price="double"), "count;price\n1.000;2\n5;2,5")
    assert values == [{"count": 1000, "price": 2}, {"count": 5, "price": 2.5}]


def test_a_late_cell_that_contradicts_an_earlier_reading_is_an_error():
    with pytest.raises(ValueError, match=r"line 1503 .*'1.234' can be read as .* does not fit '2,5'"):
        load(REALS[0], "f,x\n1.234,x\n" + "1,x\n" * 1500 + '"2,5",x', columns=["x="])


def test_no_record_precedes_the_error_in_a_short_pipe():
    records = records_of(in_memory(b'f\n1\n"1,234"'), "", None, ReadOptions(), REALS[0], is_pipe=True)
    with pytest.raises(ValueError, match="line 3"):
        next(records)


ORDERS = [
    avro(id="int", unit_price="double"),
    protobuf(id="int32", unit_price="double"),
    json_schema({"additionalProperties": False}, id="integer", unit_price="number"),
    json_schema(id="integer", unit_price="number"),
]


@pytest.mark.parametrize("schema", ORDERS)
@pytest.mark.parametrize(
    ("content", "options"),
    [
        ("ID,Unit Price\n1,2.5", {}),
        (",id,unitPrice\n0,1,2.5", {}),
        ("Unnamed: 0,id,unit_price\n0,1,2.5", {}),
        ("Report,March\nid,unit_price\n1,2.5", {}),
        ("Nr;Preis;Notiz\n1;2,5;x", {"columns": ["Nr=id", "Preis=unit_price", "Notiz="]}),
    ],
)
def test_columns_are_matched_with_fields(schema, content, options):
    assert load(schema, content, **options) == [{"id": 1, "unit_price": 2.5}]


@pytest.mark.parametrize("schema", ORDERS[:3])
@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("id,unit_pric\n1,2", "--column unit_pric=unit_price to store .* --column unit_pric= to leave it out"),
        ("Id,ID\n1,2", "the columns 'Id' and 'ID' both match the field id"),
        (",id,unit_price\nAnna,1,2", "--column =FIELD"),
    ],
)
def test_a_column_without_a_field_is_rejected(schema, content, message):
    with pytest.raises(ValueError, match=message):
        load(schema, content)


def test_an_open_json_schema_rejects_a_column_that_may_be_meant_for_a_property():
    assert load(ORDERS[3], "id,unit_price,note\n1,2,3") == [{"id": 1, "unit_price": 2, "note": "3"}]
    with pytest.raises(ValueError, match=r"--column Preis=FIELD .* --column Preis=Preis"):
        load(ORDERS[3], "id,Preis\n1,2")
    assert load(ORDERS[3], "id,Preis\n1,2", columns=["Preis=Preis"]) == [{"id": 1, "Preis": "2"}]


def test_an_unnamed_column_may_hold_the_ids():
    with pytest.raises(ValueError, match="--column =FIELD"):
        load(ORDERS[1], ",unit_price\n4711,2")
    assert load(ORDERS[1], ",unit_price\n4711,2", columns=["=id"]) == [{"id": 4711, "unit_price": 2}]


def test_an_empty_cell_takes_the_default():
    fields = [{"name": "a", "type": "int"}, {"name": "b", "type": "int", "default": 5}]
    schema = encoder("AVRO", json.dumps({"type": "record", "name": "R", "fields": fields}))
    assert load(schema, "a,b\n1,") == [{"a": 1, "b": 5}]


def test_a_key_column_is_read_like_a_cell_and_may_be_left_out_of_the_value():
    options = ReadOptions(columns=["Day="])
    for keys in (encoder("AVRO", json.dumps(DATE)), avro(day=DATE)):
        [record] = records_of(in_memory(b"Day,f\n31.03.2026,1"), ".csv", "day", options, REALS[0], keys)
        assert record.key == avro(day=DATE).encode({"day": "2026-03-31"})


def nested(node):
    return {"type": "record", "name": "N", "fields": [{"name": "at", "type": node}]}


@pytest.mark.parametrize("suffix", [".json", ".jsonl", ""])
@pytest.mark.parametrize(
    ("schema", "form"),
    [
        (TIMESTAMPS[0], '{"f": %s}'),
        (avro(f=["null", nested(MILLIS)]), '{"f": {"at": %s}}'),
        (avro(f={"type": "array", "items": nested(MILLIS)}), '{"f": [{"at": %s}]}'),
    ],
)
def test_json_seconds_for_milliseconds_are_an_error(schema, form, suffix):
    with pytest.raises(ValueError, match="line 1") as error:
        load(schema, form % 1772373600, suffix)
    assert load(schema, form % 1772373600, suffix, **advised(error.value)[1]) == load(schema, form % f'"{AT}"', suffix)


def test_a_later_json_row_settles_the_unit():
    assert load(avro(f=TIME), '{"f": 1400}\n{"f": 50400000}', ".jsonl") == [{"f": "00:00:01.400000"}, {"f": "14:00:00"}]


@pytest.mark.parametrize(
    ("schemas", "value", "options"),
    [
        ([*TIMESTAMPS, json_schema(f={"type": "string", "format": "date-time"})], 1772373600, {"units": "f=seconds"}),
        (TIMESTAMPS, "1772373600", {"units": "seconds"}),
        (TIMESTAMPS, "2026-03-01 15:00:00", {"time_zone": "Europe/Berlin"}),
        (TIMESTAMPS, "2026-10-25T02:30:00", {"time_zone": "Europe/Berlin", "clock_change": "later"}),
        (DATES, "01/03/48", {"date_order": "dmy", "first_year": 1930}),
        (DATES, "1 listopada 2026", {"month_language": "polish"}),
        (DATES[:1], "31.03.2026", {}),
        (REALS, "1.200", {"decimal": ","}),
        (REALS, "12%", {"units": "fraction"}),
        ([avro(f=MONEY), *INTEGERS], 19.9899, {"units": "rounded"}),
        ([avro(f=["null", "string"]), avro(f=["null", DATE]), protobuf(f="optional int32")], "-", {"nulls": "-"}),
        ([avro(f=["null", "int"])], -999, {"nulls": "-999"}),
        ([avro(f="string"), json_schema(f="string")], "1.200", {"decimal": ","}),
    ],
)
def test_an_option_acts_on_json_as_on_csv(schemas, value, options):
    options = options | {"columns": ["Old=f", "note="]}
    for schema, suffix in product(schemas, (".json", "")):
        expected = load(schema, f"Old;note\n{value};x", **options)
        assert load(schema, json.dumps({"Old": value, "note": 1}), suffix, **options) == expected


def test_an_option_acts_on_nested_json():
    time = {"type": "string", "format": "date-time"}
    for schema in (
        avro(f={"type": "array", "items": MILLIS}),
        protobuf(f="repeated google.protobuf.Timestamp"),
        json_schema(f={"type": "array", "items": time}),
    ):
        [value] = load(schema, '{"f": [1772373600]}', ".json", units="f=seconds")
        assert list(map(with_t, value["f"])) == [AT]


@pytest.mark.parametrize("suffix", [".json", ""])
@pytest.mark.parametrize("options", [{"columns": "g=f"}, {"units": "g=seconds"}, {"decimal": "g=,"}])
def test_an_option_for_a_missing_json_field_is_an_error(options, suffix):
    with pytest.raises(ValueError, match="names the column 'g'"):
        load(REALS[0], '{"f": 1}', suffix, **options)


@pytest.mark.parametrize(
    ("schema_type", "schema", "lines"),
    [
        ("AVRO", "string", ['"a,b"', '""', '"null"', '"7"']),
        ("AVRO", "bytes", ['"\\u0000ÿ"', '""']),
        ("AVRO", "long", ["7", "-9223372036854775808"]),
        ("AVRO", "double", ['"NaN"', "1.234", "1e+100", '"-Infinity"']),
        ("AVRO", "boolean", ["true", "false"]),
        ("AVRO", "null", ["null"]),
        ("AVRO", STATE, ['"NEW"']),
        ("AVRO", DATE, ['"2026-03-01"']),
        ("AVRO", MONEY, ['"1.50"']),
        ("AVRO", ["null", "string", "int"], ["null", '"7"', "7"]),
        ("AVRO", ["string", {"type": "map", "values": "int"}], ['"a"', '{"a":1}']),
        ("AVRO", {"type": "array", "items": "int"}, ["[1,2]", "[]"]),
        ("JSON", {"type": "string"}, ['"a"', '"b"']),
        ("JSON", {"type": ["string", "number", "null"]}, ["1.10", '"1"', "null"]),
        ("JSON", {"type": "array"}, ["[1,[2]]", "[]"]),
        ("JSON", {}, ['"a"', "1", "null", '{"a":1}', "true"]),
        ("PROTOBUF", "package google.protobuf; message StringValue { string value = 1; }", ['"a"', '""']),
        ("PROTOBUF", "message M { double d = 1; }", ['{"d":"NaN"}']),
    ],
)
def test_decoded_output_is_read_back(schema_type, schema, lines):
    is_proto = schema_type == "PROTOBUF"
    schema = encoder(schema_type, f'syntax = "proto3"; {schema}' if is_proto else json.dumps(schema))
    for part in (lines, *([line] for line in lines)):
        records = records_of(in_memory("\n".join(part).encode()), "", None, ReadOptions(), schema, is_pipe=True)
        printed = [schema.schema.decode(record.value[5:], as_json=True) for record in records]
        assert printed == list(map(json.loads, part))


def test_an_empty_line_is_a_tombstone_only_on_request():
    schema = encoder("AVRO", '"string"')
    assert load(schema, '\n"a"\n\n', "", is_pipe=True, has_tombstones=True) == [None, "a", None]
    assert load(schema, '"a"\n\n', "") == ["a"]
    with pytest.raises(ValueError, match=r"line 2 is empty. Set -Z"):
        load(schema, '"a"\n\n', "", is_pipe=True)


def test_null_among_objects_in_a_pipe_has_two_readings_if_the_schema_allows_null():
    schema, text = encoder("JSON", "{}"), '{"a":1}\nnull\n'
    with pytest.raises(ValueError, match="a tombstone with --input jsonl, or the value null with --input lines"):
        load(schema, text, "", is_pipe=True)
    for suffix, has_tombstones, value in ((".jsonl", False, None), ("", False, None), ("", True, b"null")):
        file = in_memory(text.encode())
        [_, record] = records_of(file, suffix, None, ReadOptions(), schema, has_tombstones=has_tombstones)
        assert (record.value and record.value[5:]) == value
    assert ValueEncoder(schema, ReadOptions()).of_text(b"null", "line 2")[5:] == b"null"


@pytest.mark.parametrize(("text", "items"), [('{"type": ["array", "object"]}', [{"a": 1}, {"a": 2}]), ("{}", [1, 2])])
def test_a_list_has_two_readings_if_its_items_fit_the_schema_too(text, items):
    schema, content = encoder("JSON", text), json.dumps(items)
    with pytest.raises(ValueError, match="each item with --input json, or as one record with --input jsonl"):
        load(schema, content, "")
    assert (load(schema, content, ".json"), load(schema, content, ".jsonl")) == (items, [items])


@pytest.mark.parametrize(("schema", "stored"), [("{}", b'"7"'), ('{"type": "integer"}', b"7")])
def test_digits_in_an_option_stay_a_string_if_a_json_schema_has_no_type(schema, stored):
    assert ValueEncoder(encoder("JSON", schema), ReadOptions()).of_text(b"7", "the key")[5:] == stored


def test_a_list_is_split_unless_the_schema_is_for_lists():
    assert load(encoder("AVRO", '"int"'), "[1, 2]", "") == [1, 2]
    assert load(encoder("JSON", "{}"), '[{"a": 1}]', "") == [{"a": 1}]
    assert load(encoder("AVRO", '{"type": "array", "items": "int"}'), "[[1], [2]]", "") == [[1], [2]]


def test_two_abbreviations_with_one_offset_are_an_error():
    assert column(TIMESTAMPS[0], "01.03.2026 15:00 MEZ", time_zone="+01:00") == column(TIMESTAMPS[0], AT)
    with pytest.raises(ValueError, match="both MEZ and MESZ"):
        column(TIMESTAMPS[0], "25.12.2026 02:30 MEZ|25.07.2026 02:30 MESZ", time_zone="+01:00")


@pytest.mark.parametrize("name", ["MESZ", "CET"])
def test_an_abbreviation_that_the_zone_does_not_use_is_explained(name):
    with pytest.raises(ValueError, match=f"{name}, but Europe/Berlin uses CEST"):
        column(avro(f=MILLIS), f"2026-07-01 12:00 {name}", time_zone="Europe/Berlin")


def test_a_date_with_points_that_another_column_turns_around_is_an_error():
    schema, content = avro(d=DATE, e=DATE), "d;e\n02.03.2026;03/31/2026"
    with pytest.raises(ValueError, match=r"Another column has '03/31/2026'.* 2026-02-03, set --date-order mdy"):
        load(schema, content)
    assert load(schema, content, date_order="mdy") == [{"d": "2026-02-03", "e": "2026-03-31"}]
