"""A table that a common program could have written is read exactly, unless its shape leaves a doubt.

The records are the rows below the header. Empty rows, comments and narrower titles are skipped. The reader stops if a
name has the pattern of a cell below it or is the row's only date, if the first row may be a title or another table, and
at a single cell below an empty row or as a short last line. No shape shows that a table of words lacks its header, that
a title is as wide as the table, or that a row has totals, so no such file is generated.
"""

import json
import random
import re
from collections import Counter
from itertools import pairwise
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
    (["id", "Order ID", "Nr.", "2xx"], lambda r: str(r.randrange(1, 1800))),
    (["amount", "Preis (EUR, netto)", "Weight, kg", "Q1", "pm2.5"], lambda r: f"{r.uniform(-50, 900):.2f}"),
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
FOOTERS = [["Source: the shop"], ["Source: the shop, Leeds"], ["All prices are without tax."]]
READABLE = ["plain"] * 4 + ["title", "empty rows", "comments", "sparse rows"]
DOUBTFUL = ["footer", "sections", "no header", "dated title"]


class Case(NamedTuple):
    form: str
    writer: str
    data: bytes
    records: list[dict[str, str]]
    header_row: int
    last_row: int  # the last line of the table
    skipped: tuple[int, int]  # the numbers of comments and of repeated headers
    may_stop: bool


def pattern(cell):
    """Returns what the cells of a column have in common, or None for words."""
    if "@" in cell or "://" in cell:
        return "@" if "@" in cell else "://"
    if not re.search(r"\d", cell):
        return None
    if re.fullmatch(r"[A-Za-z]\D*\d+\D*", cell):
        return "like " + re.sub("[A-Z]", "A", re.sub(r"\d+", "9", cell))
    words = re.sub(r"[A-Za-z]+", "a", re.sub(r"[A-Za-z]*\d[A-Za-z\d]*", "9", cell.lstrip("-")))
    return words, cell.lower() != cell.upper()


def is_like_a_record(names, rows):
    return any(
        pattern(name) and pattern(name) in map(pattern, cells) for name, *cells in zip(names, *rows, strict=True)
    )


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
    form, name = r.choice(READABLE + DOUBTFUL), r.choice(list(WRITERS))
    writer = WRITERS[name]
    if writer.counts_rows:
        form = "footer"
    while True:
        names, rows = table(r, writer, needs_data=form == "no header")
        # An empty first record makes the header of one column the same bytes as a title.
        is_usable = any(rows[0]) and not looks_typed(names, rows)
        if form in ("sparse rows", "title", "dated title"):
            is_usable = is_usable and len(names) > 1
        elif form == "no header":  # a repetition of the first row looks like that of a header
            is_usable = is_usable and is_like_a_record(rows[0], [row for row in rows if row != rows[0]])
        elif form in DOUBTFUL:  # one column with a comma in each row is the same as two
            is_usable = is_usable and (len(names) > 1 or "," not in names[0])
        if is_usable:
            break
    is_invalid = not writer.needs_quotes and any(cell.startswith('"') for row in rows for cell in row)
    if writer.has_index:
        names, rows = ["", *names], [[str(number), *row] for number, row in enumerate(rows)]
        if form == "no header" and len(rows) == 1:
            form = "plain"
    if form == "sparse rows":
        rows.insert(r.randint(1, len(rows)), ["Re: Printer broken", *[""] * (len(names) - 1)])
        rows.insert(0, ["Cher"])  # a short row

    def lines_of(*notes):
        return [writer.line(cells + [""] * (len(names) - len(cells)) * writer.is_spreadsheet) for cells in notes]

    def count_of(lines):
        return len(re.findall(r"\r\n|\n", writer.file(lines).decode(writer.encoding)))

    shown, above, skipped = [names, *rows], [], (0, 0)
    if form == "no header":
        shown = rows
    elif form == "empty rows":
        for _ in range(r.randint(1, 3)):
            shown.insert(r.randint(2, len(shown)), [""] * len(names) * writer.is_spreadsheet)
    elif form == "title":
        above = lines_of(*r.sample(TITLES, r.randint(1, 2)), *[[]] * r.randint(0, 1))
    elif form == "dated title":
        above = lines_of([*["Product", "Tea", "Leeds", "Ann", "a", "b"][: len(names) - 1], "2026-03-01"])
    lines = writer.table_lines(shown)
    if form == "comments" and len(names) > 1:
        above, skipped = ["# exported today"], (2, 1)
        lines[2:2] = ["# the second file", lines[0]]
    lines = above + lines
    last_row = count_of(lines)
    if writer.counts_rows:
        lines.append("(1 row)" if len(rows) == 1 else f"({len(rows)} rows)")
    elif form == "footer":
        indent = [""] * r.randrange(len(names))
        lines += lines_of([], *(indent + footer for footer in r.sample(FOOTERS, r.randint(1, 2))))
    elif form == "sections":
        other_names, other_rows = table(r, writer, needs_data=True)
        lines += lines_of([], ["Part 2: returns"], *r.choice([[names, *rows], [other_names, *other_rows]]))
    rows = [row + [""] * (len(names) - len(row)) for row in rows]
    may_stop = is_invalid or is_like_a_record(names, rows) or has_cell_below_empty_row(shown)
    if len(names) == 1:  # no width tells a title from the header
        may_stop = may_stop or bool(pattern(names[0])) or not is_like_a_record(rows[0], rows[1:] or rows)
    elif len(names) == 2 and any(line.startswith(("Exported:", '"Exported:')) for line in above):
        may_stop = True
    records = [dict(zip(names, row, strict=True)) for row in rows if any(row)]
    return Case(form, name, writer.file(lines), records, count_of(above) + 1, last_row, skipped, may_stop)


def has_cell_below_empty_row(rows):
    return any(not any(above) and sum(map(bool, row)) == 1 for above, row in pairwise(rows))


def read(data, suffix, **options):
    reader = InputReader(InputFormat(f"a{suffix}"), ReadOptions(front_end=COMMAND, **options))
    return [json.loads(record.value) for record in reader.records(in_memory(data))], reader.table


def outcome(case, **options):
    try:
        records, table = read(case.data, WRITERS[case.writer].suffix, **options)
    except ValueError:
        return "rejected"
    # An empty cell of a single column is an empty row, which is kept only if it has quotes.
    if [each for each in records if any(each.values())] != case.records:
        return "misread"
    names = [] if "header_row" in options else list(case.records[0])
    assert table == (case.header_row, names, *case.skipped), case
    return "exact"


def check_tables(seed, count):
    r, readable = random.Random(seed), Counter()
    for _ in range(count):
        case = generated(r)
        result = outcome(case)
        if case.form in READABLE:
            assert result != "misread", case
            if not case.may_stop:
                readable[result] += 1
                mark = WRITERS[case.writer].delimiter if len(case.records[0]) > 1 else "tab"
                assert result == "exact" or outcome(case, delimiter=mark) == "exact", case
        else:
            assert result == "rejected", case
            if case.form == "dated title":
                assert outcome(case, header_row=case.header_row) != "misread", case
            elif case.form != "no header":
                assert outcome(case, last_row=case.last_row) != "misread", case
    assert readable["rejected"] <= 0.01 * readable.total()  # another delimiter fits these too


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_a_table_is_read_exactly_or_rejected(seed):
    check_tables(seed, 2500)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(2))
def test_many_tables_are_read_exactly_or_rejected(seed):
    check_tables(f"full {seed}", 15_000)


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
        assert compact(read(text.encode(r.choice(["utf-8", "utf-16"])), ".json")[0]) == compact(values), text
