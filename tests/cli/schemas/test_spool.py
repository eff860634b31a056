"""`produce --schema` encodes each row of a file once, and writes the same records if it cannot keep them."""

import errno
import io
import json
import os
import tempfile

import pytest

from pykbroker.cli.main import main
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.serde.temporary import spool
from tests.workbench.schemas.avro.builders import parse, record

ORDER = record("Order", id="long", note="string")
ROWS = 20


@pytest.fixture
def produce(kafka, tmp_path, monkeypatch):
    """Produces ROWS rows and `more`. Returns the exit code, and how many values were encoded."""
    monkeypatch.setattr(spool, "_BLOCK_BYTES", 300)
    monkeypatch.setattr(spool, "MAX_MEMORY_BYTES", 100)
    monkeypatch.setattr(spool, "_WRITE_BYTES", 100)
    kafka.create_topic("orders", partitions=1)
    kafka.register_schema("orders-value", json.dumps(ORDER))
    encoded, encode = [], AvroSchema.encode

    def counted(schema, value, **options):
        encoded.append(value)
        return encode(schema, value, **options)

    def run(more=""):
        file = tmp_path / "orders.csv"
        file.write_text("id,note\n" + "".join(f"{n},note {n}\n" for n in range(ROWS)) + more)
        monkeypatch.setattr(AvroSchema, "encode", counted)
        arguments = ["orders", str(file), "--schema", "orders-value", "--key", "id", "-H", "a=b"]
        return main(["produce", *arguments, "--bootstrap-server", kafka.bootstrap_servers]), len(encoded)

    return run


def assert_all_written(kafka):
    written = [(each.key, parse(ORDER).decode(each.value[5:]), len(each.headers)) for each in kafka.records("orders")]
    assert written == [(b"%d" % n, {"id": n, "note": f"note {n}"}, 1) for n in range(ROWS)]


def test_each_row_is_encoded_once(kafka, produce):
    assert produce() == (0, ROWS)
    assert_all_written(kafka)


def test_a_file_that_exceeds_the_spool_is_read_again(kafka, produce, monkeypatch):
    monkeypatch.setattr(spool, "MAX_OPTIONAL_BYTES", 200)
    assert produce() == (0, 2 * ROWS)
    assert_all_written(kafka)


def test_the_file_is_read_again_without_a_temporary_directory(kafka, produce, monkeypatch, tmp_path):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    assert produce() == (0, 2 * ROWS)
    assert_all_written(kafka)


@pytest.mark.parametrize("limit", [200, spool.MAX_OPTIONAL_BYTES])
def test_an_invalid_last_row_stops_all_records(kafka, produce, monkeypatch, capsys, limit):
    monkeypatch.setattr(spool, "MAX_OPTIONAL_BYTES", limit)
    assert produce("x,y\n")[0] == 1
    assert f"line {ROWS + 2} does not fit orders-value: id: expected an integer" in capsys.readouterr().err
    assert kafka.records("orders") == []


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EROFS])
def test_the_file_is_read_again_if_the_temporary_file_fails_halfway(kafka, produce, monkeypatch, code):
    class Failing(io.BytesIO):
        def write(self, data):
            if self.tell():
                raise OSError(code, os.strerror(code))
            return super().write(data)

    monkeypatch.setattr(tempfile, "TemporaryFile", lambda **_: Failing())
    assert produce() == (0, 2 * ROWS)
    assert_all_written(kafka)
