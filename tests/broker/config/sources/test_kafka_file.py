"""Settings files as editors, Windows and PowerShell save them."""

import codecs
from pathlib import Path

import pytest

from pykbroker.broker.config.parse import ConfigError, load

TEXT = "# Größe\nbroker.rack=Büro\nnum.partitions=3\n"


@pytest.mark.parametrize(
    ("mark", "encoding"),
    [
        (b"", "utf-8"),
        (codecs.BOM_UTF8, "utf-8"),
        (codecs.BOM_UTF16_LE, "utf-16-le"),
        (codecs.BOM_UTF16_BE, "utf-16-be"),
        (codecs.BOM_UTF32_LE, "utf-32-le"),
        (codecs.BOM_UTF32_BE, "utf-32-be"),
        (b"", "utf-16-le"),
        (b"", "utf-16-be"),
    ],
)
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_unicode_encodings_and_line_endings_are_detected(mark: bytes, encoding: str, end: str, tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_bytes(mark + TEXT.replace("\n", end).encode(encoding))
    config = load(str(file), {}, [])
    assert (config.broker_rack, config.num_partitions) == ("Büro", 3)


def test_non_utf8_setting_is_read_as_latin1_with_a_warning(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    file = tmp_path / "server.properties"
    file.write_bytes(TEXT.encode("cp1252"))
    assert load(str(file), {}, []).broker_rack == "Büro"
    assert [record.getMessage() for record in caplog.records] == [
        f"{file}: line 2 is read as Latin-1, as on Kafka. If that is wrong, save the file as UTF-8"
    ]


def test_latin1_line_does_not_affect_utf8_lines(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_bytes("# Größe\r\n".encode("cp1252") + "broker.rack=Büro\r\n".encode())
    assert load(str(file), {}, []).broker_rack == "Büro"


def test_latin1_only_in_comments_gives_no_warning(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    file = tmp_path / "server.properties"
    file.write_bytes("# Größe\nnum.partitions=3\n".encode("cp1252"))
    assert load(str(file), {}, []).num_partitions == 3
    assert not caplog.records


@pytest.mark.parametrize(
    ("raw", "reason"),
    [
        (b"\x1f\x8b\x08\x00\x01\x02\x03\x04", "it is not a text file"),
        (b"a=b\0c\n", "it is not a text file"),
        (b"\x7fELF\x02\x01\0", "it is not a text file"),
        (codecs.BOM_UTF16_LE + b"a\0=", "line 1 is not UTF-16: save the file as UTF-8"),
        (codecs.BOM_UTF8 + b"a=\xff", "line 1 is not UTF-8: save the file as UTF-8"),
    ],
)
def test_undecodable_file_is_rejected_with_the_reason(raw: bytes, reason: str, tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_bytes(raw)
    with pytest.raises(ConfigError) as caught:
        load(str(file), {}, [])
    assert str(caught.value) == f"cannot read {file}: {reason}"
