"""All readers of text agree: Unicode is read, and a code page or a mixed file is an error with its line."""

import json

import pytest

from pykbroker.broker.config.sources import kafka_file
from pykbroker.cli.client import client_config
from pykbroker.cli.client.screen import UsageError
from pykbroker.cli.scripts.command import read_properties
from pykbroker.image.zookeeper import settings as zookeeper
from pykbroker.text.files import decode
from pykbroker.workbench.client.tokens import read_token
from pykbroker.workbench.serde.file_records import records_of
from pykbroker.workbench.serde.options import ReadOptions
from pykbroker.workbench.serde.text import in_memory, line_runs, text_lines

UNICODE = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be"]


def streamed(data):
    return "".join(text_lines(in_memory(data), ReadOptions()))


def plain(data):
    return list(line_runs(in_memory(data), ReadOptions()))


def of_kafka(data):
    return kafka_file.decode(data, "a.properties", pytest.fail)


def rows(data, suffix=".csv", **options):
    records = records_of(in_memory(data), suffix, None, ReadOptions(**options))
    return [json.loads(record.value) for record in records]


@pytest.mark.parametrize("read", [decode, streamed, of_kafka])
@pytest.mark.parametrize("encoding", UNICODE)
@pytest.mark.parametrize("text", ["id,city\r\n1,Łódź\r\n", "id\n東京😀", "id\nਪੰਜਾਬ", "id\n1,ਪ"])
def test_unicode_is_read(read, encoding, text):
    assert read(text.encode(encoding)) == text


@pytest.mark.parametrize(("city", "encoding"), [("Łódź", "cp1250"), ("Köln", "cp1252"), ("東京", "shift_jis")])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_a_code_page_must_be_named(city, encoding, end):
    data = f"id,city{end}1,{city}{end}".encode(encoding)
    with pytest.raises(ValueError, match="line 2 is not UTF-8: save the file as UTF-8"):
        decode(data)
    with pytest.raises(ValueError, match=r'line 2 is not UTF-8: .*"CSV UTF-8".*`encoding='):
        rows(data)
    assert rows(data, encoding=encoding) == [{"id": "1", "city": city}]


@pytest.mark.parametrize("read", [decode, streamed, plain, of_kafka])
@pytest.mark.parametrize("appended", ["b=2\r\n", "b=22\r\n", "b=2\n", "b=22\n"])
@pytest.mark.parametrize(("first", "second"), [("utf-16", "utf-8"), ("utf-8", "utf-16-le"), ("utf-8-sig", "utf-16-le")])
def test_text_appended_in_another_encoding_is_rejected(read, appended, first, second):
    with pytest.raises(ValueError, match="line 2 mixes UTF-16 with another encoding"):
        read("a=1\r\n".encode(first) + appended.encode(second))


def test_joined_files_may_each_have_a_mark():
    assert rows('{"a":1}\n'.encode("utf-8-sig") * 2, ".jsonl") == [{"a": 1}] * 2


def test_binary_data_that_starts_with_a_zero_byte_is_not_read_as_utf_16():
    with pytest.raises(ValueError, match="binary data"):
        rows(b"\0a\0\x01\0\n\0b")


def test_a_password_in_a_code_page_is_not_changed(tmp_path):
    (path := tmp_path / ".env").write_bytes("# Größe\nSASL_PASSWORD=5€\n".encode("cp1252"))
    with pytest.raises(UsageError, match="line 2 is not UTF-8"):
        client_config.read(str(path))
    path.write_bytes("# Größe\n".encode("cp1252") + "SASL_PASSWORD=5€\n".encode())
    assert client_config.read(str(path)) == {"sasl.password": "5€"}


@pytest.mark.parametrize("read", [client_config.read, read_properties])
def test_a_clients_properties_may_be_latin_1(tmp_path, capsys, read):
    (path := tmp_path / "client.properties").write_bytes("sasl.password=é\n".encode("latin-1"))
    assert read(str(path)) == {"sasl.password": "é"}
    assert "line 1 is read as Latin-1" in capsys.readouterr().err


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_tokens_and_zookeepers_settings_may_come_from_powershell(tmp_path, encoding):
    (path := tmp_path / "file").write_bytes("abc.def\r\n".encode(encoding))
    assert read_token(str(path)) == ("abc.def", None)
    path.write_bytes(f"clientPort=2345\r\ndataDir={tmp_path.as_posix()}\r\n".encode(encoding))
    assert "2345" in repr(zookeeper.from_file(str(path)))
