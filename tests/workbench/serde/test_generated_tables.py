"""A table or JSON file that a common program could have written is read exactly, or rejected.

A plain one is rarely rejected. Nothing can show that a table of plain words lacks its header, that a title as wide as
such a table is not the header, or that a row has totals, so no such file is generated.
"""

import json
import random
import re
from collections import Counter
from typing import NamedTuple

import pytest

from pykbroker.workbench.serde.input_file import InputFormat, InputReader
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.text import in_memory
from tests.support.seeds import seeds
from tests.workbench.serde.table_writers import JSON_WRITERS, WRITERS, compact

PEOPLE = ["Anna", "Tom Berg", "Müller, Jörg", "O'Neil", "Ott, Eva", "李明", "de la Cruz, Maria", "Cher"]
HARD = [
    *['24" wide', 'say "hi"', '"Big" box', "two\nlines", "Hauptstr. 1\nKöln, DE", "a\r\n\r\nb", "a;b", "x|y", "a\tb"],
    *[" indented", "trailing ", "one, two, three", "#ff0000", "Re: your order", "C:\\new", "it's", "fine", "=1+1"],
]
# The names that a column may have, and its cells.
DATA = [
    (["id", "Order ID", "Nr."], lambda r: str(r.randrange(1, 1800))),
    (["amount", "Preis (EUR, netto)", "Weight, kg", "Q1"], lambda r: f"{r.uniform(-50, 900):.2f}"),
    (["day", "Created at", "Datum"], lambda r: f"2026-{r.randint(1, 12):02}-{r.randint(1, 28):02}"),
    (["customer", "SKU", "ref_1"], lambda r: f"C-{r.randrange(1000, 9999)}"),
    (["s3_key", "file_1_name", "2020_scan"], lambda r: f"img/{r.randrange(99)}.png"),
    (["iso_3166_2", "Flight"], lambda r: f"{r.choice(['DE', 'FR', 'LH'])}{r.randrange(10, 99)}"),
    (["payer", "Stripe"], lambda r: f"cus_{r.randbytes(4).hex()}7X"),
    (["time", "Measured"], lambda r: f"2026-01-{r.randint(1, 28):02} {r.randrange(24):02}:00:00"),
    (["email", "Contact"], lambda r: f"{r.choice(['ann', 'bo.li', 'cy7'])}@example.com"),
    (["uuid", "sha256"], lambda r: f"{r.getrandbits(64):016x}"),
    (["link", "Homepage"], lambda r: f"https://example.com/{r.choice(['a', 'shop/tea', '?q=1'])}"),
    (["active", "Paid?"], lambda r: r.choice(["true", "false"])),
]
WORDS = [
    (["name", "Name, Vorname", "Student"], lambda r: r.choice(PEOPLE)),
    (["city", "Ort", "Address 1"], lambda r: r.choice(["Leeds", "Köln", "New York", "São Paulo"])),
    (["note", "Comment", 'Size "XL"', "in/out"], lambda r: r.choice(HARD)),
    (["token"], lambda r: r.choice([" Hello", " there"])),
    (["tags", "Genres"], lambda r: "|".join(r.sample(["red", "new", "sale", "eco"], r.randint(1, 3)))),
]
NO_NUMBER = [None, None, None, "n/a", "NULL", "-", "pending", "Absent", "sold out"]
TITLES = [["Sales report"], ["Orders, March 2026"], ["Stock; all shops"], ["Exported:", "2026-03-01"]]
FOOTERS = [
    ["Source: the shop"],
    ["Source: the shop, Leeds"],
    ["Printed:", "2026-03-01"],
    ["All prices are without tax"],
]
FORMS = ["plain"] * 5 + ["title", "footer", "sections", "no header"]


class Case(NamedTuple):
    form: str
    writer: str
    data: bytes
    records: list[dict[str, str]]
    last_row: int  # the last line of the table


def table(r, writer, *, needs_data):
    """Returns the names and the rows."""
    columns = r.sample(DATA + WORDS, r.choice([1, 2, 2, 3, 3, 4, 6]))
    if needs_data and not any(column in DATA for column in columns):
        columns[0] = r.choice(DATA)
    style, gaps = r.choice([0, None]), r.choice([0, 0, 0.15])
    names = [r.choice(options) if style is None else options[style] for options, _ in columns]

    def cell(column):
        while True:
            is_gap = r.random() < gaps and not (needs_data and column is next(c for c in columns if c in DATA))
            text = writer.spelled(r.choice(NO_NUMBER if column in DATA else [None]) if is_gap else column[1](r))
            if writer.can_write(text):
                return text

    return names, [list(map(cell, columns)) for _ in range(r.choice([1, 2, 3, 5, 12, 40]))]


def looks_typed(names, rows):
    """Spaces are removed if most cells of all later columns start with one. `Name, Vorname` above `Ott, Eva` too."""
    is_pair = len(names) == 1 and all(", " in row[0] for row in [names, *rows] if row[0])
    later = list(zip(names, *rows, strict=True))[len(names) > 1 :]
    filled = [list(filter(None, column[1:])) for column in later]
    return is_pair or (
        any(filled) and all(2 * sum(cell.startswith(" ") for cell in cells) > len(cells) for cells in filled if cells)
    )


def generated(r):
    form, name = r.choice(FORMS), r.choice(list(WRITERS))
    writer = WRITERS[name]
    if writer.counts_rows:
        form = "footer"
    while True:
        names, rows = table(r, writer, needs_data=form in ("no header", "title"))
        # An empty first record makes the header of one column the same bytes as a title.
        # A single record such as LH59 is the same as an empty table with the column ISBN13.
        if any(rows[0]) and not looks_typed(names, rows) and (form != "no header" or len(rows) > 1):
            break
    if form == "plain" and not writer.needs_quotes and any(cell.startswith('"') for row in rows for cell in row):
        form = "invalid CSV"
    elif form == "plain" and not all(map(any, rows)):
        form = "empty rows"
    if writer.has_index:
        names, rows = ["", *names], [[str(number), *row] for number, row in enumerate(rows, 1)]

    def lines_of(*notes):
        return [writer.line(cells + [""] * (len(names) - len(cells)) * writer.is_spreadsheet) for cells in notes]

    lines = writer.table_lines(rows if form == "no header" else [names, *rows])
    if form == "title":
        lines = lines_of(*r.sample(TITLES, r.randint(1, 2)), *[[]] * r.randint(0, 1)) + lines
    last_row = len(re.findall(r"\r\n|\n", writer.file(lines).decode(writer.encoding)))
    if writer.counts_rows:
        lines.append("(1 row)" if len(rows) == 1 else f"({len(rows)} rows)")
    elif form == "footer":
        lines += lines_of([], *r.sample(FOOTERS, r.randint(1, 2)))
    elif form == "sections":
        other_names, other_rows = table(r, writer, needs_data=True)
        lines += lines_of([], ["Part 2: returns"], *r.choice([[names, *rows], [other_names, *other_rows]]))
    records = [dict(zip(names, row, strict=True)) for row in rows if any(row)]
    return Case(form, name, writer.file(lines), records, last_row)


def read(data, suffix, **options):
    reader = InputReader(InputFormat(f"a{suffix}"), ReadOptions(front_end=COMMAND, **options))
    return [json.loads(record.value) for record in reader.records(in_memory(data))]


def outcome(case, **options):
    try:
        records = read(case.data, WRITERS[case.writer].suffix, **options)
    except ValueError:
        return "rejected"
    # An empty cell of a single column is an empty row, which is kept only if it has quotes.
    return "exact" if [each for each in records if any(each.values())] == case.records else "misread"


def check_tables(seed, count):
    r, plain = random.Random(seed), Counter()
    for _ in range(count):
        case = generated(r)
        result = outcome(case)
        assert result != "misread", case
        if case.form == "plain":
            plain[result] += 1
        elif case.form in ("footer", "sections"):
            assert outcome(case, last_row=case.last_row) != "misread", case
    assert plain["rejected"] <= 0.01 * plain.total()


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_a_table_is_read_exactly_or_rejected(seed):
    check_tables(seed, 2500)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(2))
def test_many_tables_are_read_exactly_or_rejected(seed):
    check_tables(f"full {seed}", 15_000)


def two_columns(r, names, values):
    rows = [(r.choice(["Ann", "Bob", "AT"]), r.choice(values)) for _ in range(r.randint(1, 5))]
    return [names, *rows], [dict(zip(names, row, strict=True)) for row in rows]


def joined(r, rows):
    return "\n".join(map(r.choice(",;\t").join, rows)).encode()


@pytest.mark.parametrize("seed", seeds(2))
def test_a_title_with_a_date_does_not_become_the_header_of_two_columns(seed):
    r, dates = random.Random(seed), ["2026-03", "2026-03-01", "1.3.26", "03/01/2026", "01-Mar-26", "1-Mar", "Q1 2026"]
    for _ in range(150):
        label = r.choice(["Fiscal Year", "Date", "day", "Price", "City", "Sales report"])
        title = label, r.choice(dates + ["2026", "3/1"] * (label in ("Fiscal Year", "Date")))
        names = r.choice(["region", "Shop", "name", "order_id"]), r.choice(["Student", "Pending", "Q1 Sales", "PM10"])
        rows, records = two_columns(r, names, r.sample(["10", "2.5", "10 EUR", "closed", "Leeds", ""], 2))
        padding = [""] * r.choice([0, 0, 2])
        data = joined(r, [[*row, *padding] for row in (title, *rows)])
        with pytest.raises(ValueError, match="--header-row"):
            read(data, ".csv")
        assert read(data, ".csv", header_row=2) == records


@pytest.mark.parametrize("seed", seeds(2))
def test_a_year_or_a_date_may_name_the_second_of_two_columns(seed):
    r = random.Random(seed)
    for _ in range(100):
        names = r.choice([("country", "2023"), ("name", "2026-01-05"), ("order_id", "Jan-26"), ("group", "18-64")])
        rows, records = two_columns(r, names, r.sample(["12.5", "7", "..", ":", "absent", "B2", "n/a", ""], 2))
        assert read(joined(r, rows), ".csv") == records


def json_value(r, depth=0):
    if depth == 0 or (depth < 3 and r.random() < 0.3):
        values = [json_value(r, depth + 1) for _ in range(r.randrange(4))]
        return values if depth and r.random() < 0.5 else dict(zip(r.sample(HARD, 3), values, strict=False))
    return r.choice([None, True, 7, -0.5, 10**20, "}", "{\n", "]", "\\", "```", "\u2028", *HARD, *PEOPLE])


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_json_is_read_exactly(seed):
    r = random.Random(seed)
    for _ in range(500):
        values = [json_value(r) for _ in range(r.choice([1, 2, 5]))]
        text = r.choice(list(JSON_WRITERS.values()))(values).replace("\n", r.choice(["\n", "\r\n"]))
        assert compact(read(text.encode(r.choice(["utf-8", "utf-16"])), ".json")) == compact(values), text
