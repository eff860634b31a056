"""A file with one reading needs no option. A file with two is an error, whose advice gives each of them."""

import json
import re

import pytest

from pykbroker.workbench.serde.input_file import InputFormat, InputReader
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.text import in_memory
from tests.workbench.loading import front_ends

ANNA = [{"id": "1", "name": "Anna"}]
PEOPLE = [{"Name": "Anna", "City": "Rome"}]
CONFLICT = "<<<<<<< HEAD\n{0}\n=======\n{0}\n>>>>>>> other\n"
POINTER = "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12\n"


def values(text, name="a.csv", key=None, form=None, **options):
    reader = InputReader(InputFormat(name, form, key), ReadOptions(front_end=COMMAND, **options))
    return [record.value.decode() for record in reader.records(in_memory(text.encode()))]


def rows(text, *arguments, **options):
    return list(map(json.loads, values(text, *arguments, **options)))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("People\n\nid,name\n1,Anna", ANNA),
        ("People\nid|name\n1|Anna", ANNA),
        ("People\nName,City\nAnna,Rome", PEOPLE),
        ("Sales 2026\nRegion,Boss\nNorth,Anna", [{"Region": "North", "Boss": "Anna"}]),
        ("By:,me\nOn:,2026-03-01\na,b,c\n1,2,3", [{"a": "1", "b": "2", "c": "3"}]),
        ("id,name\n\n1,Anna\n1,Anna", ANNA * 2),
        ("Name,City\nAnna,Rome\nAnna,Rome\n\nEd,Linz", [*PEOPLE, *PEOPLE, {"Name": "Ed", "City": "Linz"}]),
        ("Name,City\nAnna,Rome\nRe: Printer broken,", [*PEOPLE, {"Name": "Re: Printer broken", "City": ""}]),
        ("id\n1\n\n2", [{"id": "1"}, {"id": "2"}]),
        ("By,me\n\na,b,c\n1,2,3", [{"a": "1", "b": "2", "c": "3"}]),
        ("Name,City\n\nAnna,Rome\n,\n \nAnna,Rome", PEOPLE * 2),
        ("# exported, twice\nid,name\n1,Anna", ANNA),
        ("# a, b, c\n// d; e\nid;name\n1;Anna", ANNA),
        ("# exported\nname\nAnna", [{"name": "Anna"}]),
        ("id,name\n# note\n1,Anna\n# a, b, c\n# end", ANNA),
        ("# x,y\n1,2", [{"# x": "1", "y": "2"}]),
        ("# x, y\n1.5,2.5", [{"# x": "1.5", "y": "2.5"}]),
        ("# id,name\n1,Anna", [{"# id": "1", "name": "Anna"}]),
        ("# source, year\ncountry,2023\nDE,1.5", [{"country": "DE", "2023": "1.5"}]),
        ("item,30.01.2026,31.01.2026\ntea,1,2", [{"item": "tea", "30.01.2026": "1", "31.01.2026": "2"}]),
        ("region,<18,18-64,65+\nnorth,1,2,3", [{"region": "north", "<18": "1", "18-64": "2", "65+": "3"}]),
        ("id,Sales 2026\nanna,bob", [{"id": "anna", "Sales 2026": "bob"}]),
        ("Artikel;Preis, netto\nTee;1,50", [{"Artikel": "Tee", "Preis, netto": "1,50"}]),
        ("name\nBerg, Anna", [{"name": "Berg, Anna"}]),
        ("price\n12,5\n13,7", [{"price": "12,5"}, {"price": "13,7"}]),
        ("tags\na|b\nc|d|e", [{"tags": "a|b"}, {"tags": "c|d|e"}]),
        ('Size 5",n\na,1', [{'Size 5"': "a", "n": "1"}]),
        ("id,name\n1,Anna\n2\n1,Anna", [*ANNA, {"id": "2", "name": ""}, *ANNA]),
        ("id,name\n1,Anna\nid,name\n1,Anna", ANNA * 2),
        ("```csv\nid,name\n1,Anna\n```\n", ANNA),
        ('"name","n"\n"1","Anna",5\n', [{"": "1", "name": "Anna", "n": "5"}]),
        ('id,diff\n1,"a\n<<<<<<< HEAD\nb"', [{"id": "1", "diff": "a\n<<<<<<< HEAD\nb"}]),
    ],
)
def test_a_file_with_one_reading_needs_no_option(text, expected):
    assert rows(text) == expected


def test_other_formats_with_one_reading_need_no_option():
    assert rows("id;name\n1;Anna", "a.tsv") == ANNA
    assert rows(f"```json\n{json.dumps(ANNA, indent=1)}\n```", "a.json") == ANNA
    assert rows('{"id":1,"id":1}', "a.jsonl", "id") == [{"id": 1}]
    assert rows("Rent;850,00", no_header=True, column_names="a,b") == [{"a": "Rent", "b": "850,00"}]


# Each file, and the first record for each option in its error.
DOUBTFUL = {
    "Name\nMüller, Jörg\nMeier, Anna\n": {
        "header-row 1": {"Name": "Müller, Jörg"},
        "header-row 2": {"Müller": "Meier", "Jörg": "Anna"},
    },
    "Name\n\nMüller, Jörg\nMeier, Anna\n": {
        "header-row 1": {"Name": "Müller, Jörg"},
        "header-row 3": {"Müller": "Meier", "Jörg": "Anna"},
    },
    "Name\nCher\nA, B\nC, D\nE, F\n": {"header-row 1": {"Name": "Cher"}, "header-row 3": {"A": "C", "B": "D"}},
    "genres\nA|B\nC|D\n": {"header-row 1": {"genres": "A|B"}, "header-row 2": {"A": "C", "B": "D"}},
    "# of items,Name\nmany,Anna\n3,Tom\n": {
        "header-row 1": {"# of items": "many", "Name": "Anna"},
        "header-row 2": {"many": "3", "Anna": "Tom"},
    },
    "# of items,Town\nmany,rome\nFew,Oslo\n": {
        "header-row 1": {"# of items": "many", "Town": "rome"},
        "header-row 2": {"many": "Few", "rome": "Oslo"},
    },
    "# export\nitem,n\n# 2 pencils,5\ntea,1\n": {"header-row 2": {"item": "# 2 pencils", "n": "5"}},
    "item,n\n# 2 pencils,5\ntea,1\n": {"header-row 1": {"item": "# 2 pencils", "n": "5"}},
    "Report,May\n\nName,City\nAnna,Rome\n": {
        "header-row 1": {"Report": "Name", "May": "City"},
        "header-row 3": PEOPLE[0],
    },
    "Exported:,today\nid,name\n1,Anna\n": {
        "header-row 1": {"Exported:": "id", "today": "name"},
        "header-row 2": ANNA[0],
    },
    "Report\nid\n1\n2\n": {"header-row 1": {"Report": "id"}, "header-row 2": {"id": "1"}},
    'Report\n""\nemail\na@b\n': {"header-row 1": {"Report": ""}, "header-row 3": {"email": "a@b"}},
    'Report\n""\nname\nAnn\n': {"header-row 1": {"Report": ""}, "header-row 3": {"name": "Ann"}},
    "word\nword\n": {"header-row 1": {"word": "word"}},
    'id,name"\n1,Anna\n': {"header-row 1": {"id": "1", 'name"': "Anna"}},
    "a;b,c\n1;2,3\n": {"delimiter ';'": {"a": "1", "b,c": "2,3"}, "delimiter ','": {"a;b": "1;2", "c": "3"}},
}


@pytest.mark.parametrize("text", DOUBTFUL)
def test_the_error_names_an_option_for_each_reading(text):
    with pytest.raises(ValueError, match=r"line \d") as raised:
        rows(text)
    firsts = {}
    for option, value in re.findall(r"--(header-row|delimiter) (\w+|'.')", str(raised.value)):
        given = {"header_row": int(value)} if option == "header-row" else {"delimiter": value.strip("'")}
        firsts[f"{option} {value}"] = rows(text, **given)[0]
    assert firsts == DOUBTFUL[text]


@pytest.mark.parametrize(
    "text",
    [
        "1,Anna",
        "1,Anna\n2,Tom",
        "Rent,2000\nPay,850",
        "Alien,1979\nHeat,1995",
        "07 Nov 2013,Rent\n10 Dec 2013,Pay",
        "Rent,($5.00)\nPay,($3.50)",
        "Rent,5.00 EUR\nPay,3.50 USD",
        "LH123,Frankfurt\nBA456,London",
        "C-1001,Leeds\nC-1002,York",
        "ann@example.com,Leeds\nbo.li@example.org,York",
        "Shop,https://example.com\nBlog,http://example.org/a",
    ],
)
def test_a_first_row_like_the_others_may_be_a_record(text):
    with pytest.raises(ValueError, match=r"line 1 may be a record.* --no-header and --columns.* --header-row 1"):
        rows(text)
    assert len(rows(text, no_header=True, column_names="a,b")) == len(rows(text, header_row=1)) + 1


def test_a_short_first_row_without_a_header_may_be_a_title():
    text, options = "Konto 1\n1;Anna\n", {"no_header": True, "column_names": "id,name"}
    with pytest.raises(ValueError, match=r"may be a title.* --header-row 1"):
        rows(text, **options)
    assert rows(text, header_row=2, **options) == ANNA
    assert rows(text, header_row=1, **options) == [{"id": "Konto 1", "name": ""}, *ANNA]


def test_the_key_settles_the_header():
    assert rows("Name\nA, B\nC, D", key="Name") == [{"Name": "A, B"}, {"Name": "C, D"}]
    assert rows("id,18\n1,2", key="id") == [{"id": "1", "18": "2"}]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("code ,n\nA1 ,1\nA1,2\n", ["A1 ", "A1"]),
        ('Stock, March\n\ncode,n,note\nA1 ,1,"a, b"\n# by, me\n A1,2,\n', ["A1 ", " A1"]),
        ("code\nA1 \nA1\n", ["A1 ", "A1"]),
        ("code,n\nA1 ,1\nA1, 2\n", ["A1 ", "A1"]),
        ("code,n\nA1 , 1\nA1, 2\n", ["A1", "A1"]),
        ('code | n\n"A1 " | 1\nA1  | 2\n', ["A1 ", "A1"]),
    ],
)
def test_spaces_are_removed_only_in_a_typed_file(text, expected):
    assert [row["code"] for row in rows(text)] == expected


DAMAGED = {
    "open quote": ("a.csv", 'id,"name\n1,Anna\n', "line 1 is not valid CSV"),
    "text after a quote": ("a.csv", 'id,"name"x,city\n1,Anna,Rome\n', "line 1 is not valid CSV"),
    "quote that swallows a row": ("a.csv", '"id","name\n"a","Anna"\n"b","Tom"\n"c","Eva"\n', "line 1 is not valid CSV"),
    "quote in a comment": ("a.csv", '# by Berg, "Anna\nid,name\n1,Anna\n', "line 1 is not valid CSV"),
    "cut row": ("a.csv", "id,name,n\n1,Anna,5\n2,To", "truncated: line 3"),
    "cut row of two lines": ("a.csv", 'id,name,n\n1,Anna,5\n2,"T\nom"', "truncated: line 3"),
    "pointer for CSV": ("a.csv", POINTER, "git lfs pull"),
    "pointer for JSON": ("a.json", POINTER, "git lfs pull"),
    "pointer for lines": ("a.txt", POINTER, "git lfs pull"),
    "conflict in the header": ("a.csv", CONFLICT.format("id,name") + "1,Anna\n", "merge conflict in line 1"),
    "conflict in CSV": ("a.csv", "id,name\n" + CONFLICT.format("1,Anna"), "merge conflict in line 2"),
    "late conflict": ("a.csv", "n\n" + "1\n" * 1200 + CONFLICT.format(2), "merge conflict in line 1202"),
    "conflict in JSON": ("a.json", "[\n" + CONFLICT.format(1) + "]", "merge conflict in line 2"),
    "conflict in JSON lines": ("a.jsonl", "1\n" + CONFLICT.format(2), "merge conflict in line 2"),
    "conflict in lines": ("a.txt", "id,n\n1,2\n" + CONFLICT.format("3,4"), "merge conflict in line 3"),
    "one column": ("a.csv", "Name\nMüller, Jörg\nMeier, Anna\n", "the header may be line 1"),
    "comment": ("a.csv", "# export\nitem,n\ntea,1\n# 2 pencils,5\n", "line 4 may be a record or a comment"),
}


@pytest.fixture(scope="module")
def kafka():
    with front_ends.KafkaBroker(settings=front_ends.SETTINGS) as kafka:
        kafka.create_topic(front_ends.TOPIC, 1)
        yield kafka


@pytest.mark.slow
@pytest.mark.parametrize("case", DAMAGED)
def test_no_front_end_writes_a_damaged_or_doubtful_file(kafka, tmp_path, case):
    name, text, cause = DAMAGED[case]
    (path := tmp_path / name).write_bytes(text.encode())
    for front_end in ("plain_command", "plain_kit", "page", "project"):
        assert cause in front_ends.said_by(front_end, kafka, path), front_end
    assert kafka.records(front_ends.TOPIC) == []


@pytest.mark.slow
def test_the_command_shows_unconfirmed_names_and_counts_skipped_rows(tmp_path):
    (path := tmp_path / "a.csv").write_bytes(b"# export\nName,First name\nBerg,Anna\nName,First name\n# end\n")
    names, skipped = "Column names from line 2: Name, 'First name'\n", "Skipped 2 comments and 1 repeated header.\n"
    for options, expected in (({}, names + skipped), ({"key": "name"}, skipped)):
        outcome = front_ends.outcome_of("plain_command", path, partitions=1, options=options)
        assert (outcome.said, len(outcome.records)) == (expected, 1)


@pytest.mark.parametrize("text", [POINTER, "a\n" + CONFLICT.format("b")])
def test_the_advice_writes_the_lines_of_a_pointer_or_a_conflict(text):
    with pytest.raises(ValueError, match="set --input lines"):
        values(text, "a.txt")
    assert values(text, "a.txt", form="lines") == text.splitlines()


def test_a_key_field_with_two_values_is_rejected():
    with pytest.raises(ValueError, match="line 1 has the field 'id' with two values"):
        rows('{"id":1,"id":2}', "a.jsonl", "id")


@pytest.mark.parametrize(
    ("text", "first"),
    [
        (
            'Name, Vorname;Adresse\nMüller, Jörg;"Hauptstr. 1\nKöln, DE"\n',
            {"Name, Vorname": "Müller, Jörg", "Adresse": "Hauptstr. 1\nKöln, DE"},
        ),
        ("Preis (EUR, netto)\n12\n13\n", {"Preis (EUR, netto)": "12"}),
        ("id,note\n1, indented\n", {"id": "1", "note": " indented"}),
        ("id, name\n1, Anna\n2\n3, Tom", ANNA[0]),
        ('id,size\n1,24" wide\n', {"id": "1", "size": '24" wide'}),
        (",0,1\n0,a,b\n", {"": "0", "0": "a", "1": "b"}),
        ("col1,col2\nval1,val2\n", {"col1": "val1", "col2": "val2"}),
        ("Student,Grade\nAnna,absent\nTom,5\n", {"Student": "Anna", "Grade": "absent"}),
        ("Product,Stock\nTea,Sold out\nMilk,5\n", {"Product": "Tea", "Stock": "Sold out"}),
        ("sku,qty\nAB-1,\nCD-2,7\n", {"sku": "AB-1", "qty": ""}),
        ("x,y\nNA,NA\n1,2\n", {"x": "NA", "y": "NA"}),
        ("name,city\r\r\nAnna,\r\r\nTom,\r\r\n", {"name": "Anna", "city": ""}),
    ],
)
def test_an_awkward_table_is_read_exactly(text, first):
    assert rows(text)[0] == first


def test_a_column_of_decimal_commas_is_not_split_at_the_comma_in_its_name():
    text = "Preis (EUR, netto)\n12,5\n13,5\n"
    with pytest.raises(ValueError, match="--delimiter tab for only one column"):
        rows(text)
    assert rows(text, delimiter="tab")[0] == {"Preis (EUR, netto)": "12,5"}


@pytest.mark.parametrize("count", [2, 1500])
@pytest.mark.parametrize("footer", ["(2 rows)", "\nSource: the shop", ",\nReturns,\nid,name\n1,Tom", "\nPrinted,"])
def test_a_footer_is_rejected_and_its_advice_works(count, footer):
    text = "id,name\n" + "1,Anna\n" * count + footer + "\n"
    line = count + 2 + ("\n" in footer)
    with pytest.raises(ValueError, match=f"line {line} .* footer.* --last-row {line - 1} "):
        rows(text)
    assert rows(text, last_row=line - 1) == ANNA * count
    assert len(rows(text, last_row=text.count("\n"))) > count


def test_the_last_row_is_read_to_its_end_and_no_further():
    assert rows('id,name\n1,"An\nna"\n"open;a;b\n', last_row=2) == [{"id": "1", "name": "An\nna"}]


def test_a_table_for_display_is_rejected():
    with pytest.raises(ValueError, match="line 2 underlines the header"):
        rows(" id | name\n----+------\n  1 | Anna\n(1 row)\n", last_row=3)


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("id,ICD10\n1,E11\n2,I10\n3,J45\n", 3),
        ("ID,COL01,COL02\n1,A1,B2\n2,A2,B3\n", 2),
        ("Title,ISBN13\n", 0),
        ("Host\nweb1\ndb1\ncache2\n", 3),
        ("Report,March\nhost,2xx,FY2025\na,10,20\n", 1),
        ("price\nNA\n7.25\n100\n", 3),
        ("service,2xx,24h\nshop,500,3\n", 1),
        ("Report,Sales,\nregion,Q1,Q2\nN,1,2\nS,3,4\n", 2),
        ('price\n""\n7.25\n100\n', 3),
        ("a,b,c,d,e,f\n,,,,,\n", 0),
        ("x,y,t\n1,2,t\n3,4,f\n", 2),
        ("GEOID10,NAME10,CLASSFP10\n08001,Adams,H1\n08003,Alamosa,H1\n", 2),
        ("id,name\np_2_bc,tax_p_2_bc\np_2_sc,tax_p_2_sc\np_7-5_bc,tax_p_7-5_bc\n", 3),
        ('title\nAlien\n""\nUp\nBlade Runner 2049\n', 4),
        ("a,b\n1.0,x\n,\n2.0,z\n3.0,\n", 3),
        ("time,temp,hum\n2026-01-01 10:00:00,20.5,3\n2026-01-01 11:00:00,,\n2026-01-01 12:00:00,21,4\n", 3),
    ],
)
def test_names_with_digits_and_rows_with_gaps_are_ordinary(text, count):
    assert len(rows(text)) == count


@pytest.mark.parametrize(
    ("text", "option"),
    [
        ("Exported,2026-03-01 10:00\nname,city\nAnn,Leeds\nBo,York\n", "--header-row"),
        ("9f3a77,Bo,York\nab12cd,Ann,Leeds\n", "--no-header"),
        ("id\n7\n8\n\nname,city\nAnn,Leeds\n", "--header-row 1 or --header-row 5"),
        ("Source,Bank\n\nUpdated,May\n\nland,1960,1961\nAruba,5,6\n", "--header-row 1 or --header-row 5"),
        ("a,b\nx,y\n\nname,city,n\nAnn,Leeds,1\n", "--header-row 1 or --header-row 4"),
        ("user,city,\nanna92,Wien,vip\nbob7,Linz,\n", "line 2 has a value in a column"),
        ("SKU_001,Tea\n", "--no-header"),
        ("state,n\nAL,1\nAK,2\nSource: the shop\nAll rights reserved\n", "line 4 .* --last-row 3 "),
        ("Order,Item,Amount\nA-1001,tea,5\nA-1002,bun,6\n,,\nQ2,,\n", "--last-row"),
        ("id\n1\n2\n\nSource: the shop\n", "--last-row"),
    ],
)
def test_titles_codes_and_footers_are_no_ordinary_rows(text, option):
    with pytest.raises(ValueError, match=option):
        rows(text)


def test_a_typed_file_may_have_a_column_that_is_mostly_empty():
    assert rows("sku,name,note\nA1, Tea, green\nB2, Bun,\nC3, Cake,\n")[0]["name"] == "Tea"
