"""A file counts as loaded if it gives the records that its topic has, whatever was edited."""

import pytest

from pykbroker.workbench.admin.project.same_records import Stored, _Partition
from pykbroker.workbench.serde.record import NewRecord

ROWS = "id,at\n" + "".join(f"é{number},2026-03-0{number}\n" for number in range(1, 8))
KEY, TIMED = 'key = "id"', 'timestamp_field = "at"\nconfig = { "retention.ms" = -1 }'
PROTO = 'syntax = "proto3"; message Row { string id = 1; string at = 2; %s }'
# The options before, the options after, and the file after.
SAME = {
    "encoding": (KEY, f'{KEY}\nencoding = "utf-8"', ROWS),
    "message": ('schema = "row"', 'schema = "row"\nmessage = "Row"', ROWS),
    "line-ends": ("", "", ROWS.replace("\n", "\r\n")),
    "timed": (TIMED, f'{TIMED}\ndelimiter = ","', ROWS),
    "headers": ('header = "a=1"', 'header = "a=1"\ncompression = "gzip"', ROWS),
    "written-to": (KEY, f'{KEY}\ninput = "csv"', ROWS),
}
OTHER = {
    "other-key": (KEY, 'key = "at"', ROWS),
    "other-hash": (KEY, f'{KEY}\npartitioner = "sarama"', ROWS),
    "other-header": ('header = "a=1"', 'header = "a=2"', ROWS),
    "other-zone": (TIMED, f'{TIMED}\ntime_zone = "+01:00"', ROWS),
    "no-longer-timed": (TIMED, TIMED.partition("\n")[2], ROWS),
    "shorter": ("", "", ROWS[: ROWS.index("é7")]),
    "longer": ("", "", ROWS + "é8,2026-03-08\n"),
    "last-row": ("", "", ROWS.replace("é7", "é9")),
}


def declare(shop, *, is_edited):
    text = 'schemas = "schemas"\n'
    for name, (before, after, rows) in (SAME | OTHER).items():
        (shop / f"{name}.csv").write_bytes((rows if is_edited else ROWS).encode("utf-8"))
        partitions = 4 if is_edited and name == "encoding" else 3
        text += (
            f'[topics.{name}]\npartitions = {partitions}\nrecords = "{name}.csv"\n{after if is_edited else before}\n'
        )
    (shop / "pykbroker.toml").write_text(text, "utf-8")
    (shop / "schemas" / "row.proto").write_text(PROTO % ("int32 added = 3;" * is_edited), "utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "--ephemeral", pytest.param("--brokers 2", marks=pytest.mark.full)])
def test_only_other_records_are_a_difference(cli, make_project, options):
    shop = make_project()
    declare(shop, is_edited=False)
    cli(shop, f"up --port 0 {options}")
    cli(shop, "produce written-to orders.csv")
    declare(shop, is_edited=True)
    expected = {("changed_records", name) for name in OTHER}
    assert {(each["kind"], each["name"]) for each in cli.json(shop, "apply", 1)["differences"]} == expected
    if options != "--ephemeral":
        cli(shop, "restart")
        assert {(each["kind"], each["name"]) for each in cli.json(shop, "status")["differences"]} == expected
        log = cli(shop, "logs")
        assert {name for name in SAME | OTHER if f"was loaded into {name}." in log} == set(OTHER)


@pytest.mark.parametrize(
    ("file", "stored", "expected"),
    [
        ("a1 b1 a2", "- b1 a2", True),
        ("a1 b1", "- b1 a9", True),  # an application has replaced the record
        ("a1 b1 a", "- b1 -", True),
        ("c1 b1 a2", "- b1 a2", False),
        ("a1 b1 a2", "a1 b1 -", False),
    ],
)
def test_a_record_may_be_absent_only_if_compaction_can_have_removed_it(file, stored, expected):
    """Each word is a key and a value. A dash is a removed record."""
    words = [(offset, word.encode()) for offset, word in enumerate(stored.split()) if word != "-"]
    records = [Stored(offset, 0, word[:1], word[1:] or None, []) for offset, word in words]
    partition = _Partition(lambda offset: ([] if offset else records, 3))
    assert all(partition.has(NewRecord(word[1:] or None, word[:1]), 0) for word in file.encode().split())
    assert partition.is_explained() == expected
