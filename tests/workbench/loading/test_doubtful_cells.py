"""Every front end rejects a cell with two readings, writes nothing, and names an option that settles it."""

import json

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.web.api.records.uploading import produce_file
from tests.workbench.schemas.avro.builders import logical, record

pytestmark = pytest.mark.slow
SCHEMA = record("Sale", price="double", day=logical("int", "date"), at=logical("long", "timestamp-millis"))
CLEAN = {"price": 1200, "day": "2026-03-01", "at": "2026-03-01T14:00:00Z"}
SPELLINGS = {
    "decimal": ["--decimal ','", "`decimal=','`", "`,` in `decimal`", '`decimal = ","`'],
    "excel": ["--unit day=excel", "`units=['day=excel']`", "`day=excel` in `units`", '`unit = "day=excel"`'],
    "seconds": ["--unit at=seconds", "`units=['at=seconds']`", "`at=seconds` in `units`", '`unit = "at=seconds"`'],
}


def command(kafka, path, option, value, capsys):
    words = [f"--{option.removesuffix('s')}={value}"] if option else []
    addresses = ["-b", kafka.bootstrap_servers, "--registry", kafka.schema_registry_url]
    if main(["produce", "t", str(path), "--schema", "t-value", *addresses, *words]):
        raise ValueError(capsys.readouterr().err)
    return kafka.records("t")


def kit(kafka, path, option, value, _):
    kafka.fill("t", path, schema="t-value", **{option: [value]} if option else {})
    return kafka.records("t")


def page(kafka, path, option, value, _):
    kafka._call(
        produce_file, "t", path.name, path.read_bytes(), schema="t-value", **{option: [value]} if option else {}
    )
    return kafka.records("t")


def project(_, path, option, value, __):
    (folder := path.parent / "schemas").mkdir(exist_ok=True)
    (folder / "t-value.avsc").write_text(json.dumps(SCHEMA), encoding="utf-8")
    lines = ["schemas = 'schemas'", "[topics.t]", f"records = '{path.name}'", "schema = 't-value'"]
    lines += [f'{option.removesuffix("s")} = "{value}"'] if option else []
    (file := path.with_name("pykbroker.toml")).write_text("\n".join(lines), encoding="utf-8")
    with KafkaBroker(project=file) as kafka:
        return kafka.records("t")


FRONT_ENDS = [command, kit, page, project]


@pytest.mark.parametrize("front_end", FRONT_ENDS)
@pytest.mark.parametrize(
    ("doubt", "name", "changes", "option", "value"),
    [
        ("decimal", "a.csv", {"price": "1.200"}, "decimal", ","),
        ("excel", "a.csv", {"day": 46082}, "units", "day=excel"),
        ("seconds", "a.jsonl", {"at": 1772373600}, "units", "at=seconds"),
    ],
)
def test_a_doubtful_cell_needs_its_option(kafka, tmp_path, capsys, front_end, doubt, name, changes, option, value):
    rows, path = [CLEAN, CLEAN | changes], tmp_path / name
    lines = [";".join(map(str, cells)) for cells in (CLEAN, *(row.values() for row in rows))]
    path.write_text("\n".join(lines if path.suffix == ".csv" else map(json.dumps, rows)) + "\n", encoding="utf-8")
    kafka.create_topic("t")
    kafka.register_schema("t-value", SCHEMA)
    with pytest.raises((ValueError, ConfigError), match=f"line {3 if path.suffix == '.csv' else 2}") as error:
        front_end(kafka, path, None, None, capsys)
    assert SPELLINGS[doubt][FRONT_ENDS.index(front_end)] in str(error.value)
    assert kafka.records("t") == []
    clean, settled = front_end(kafka, path, option, value, capsys)
    assert settled.value == clean.value
