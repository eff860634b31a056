"""Values that may be read differently than their author meant keep their reading, and get a notice."""

from argparse import Namespace

import pytest

from pykbroker.cli.client import values
from pykbroker.cli.serve.own_broker import start_step
from pykbroker.workbench.admin.local.project import kit_project
from pykbroker.workbench.project.reader import read_project

CONFIG = "[topics.t.config]\n"
RECORDS = '[topics.t]\nrecords = "t.csv"\nschema = "t-value"\n'


@pytest.fixture
def read(tmp_path):
    (tmp_path / "t.csv").touch()

    def read(text):
        (tmp_path / "pykbroker.toml").write_text(text)
        return read_project(tmp_path / "pykbroker.toml")

    return read


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (CONFIG + '"retention.ms" = "1M"', "topics.t.config.\"retention.ms\": '1M' is read as 60,000 ms"),
        (CONFIG + 'retention.ms = "6 M 2d"', "M means minutes"),
        (CONFIG + 'segment.ms = "3.600s"', "3,600 ms, because the point is a decimal point"),
        (CONFIG + 'retention.bytes = "1g"', "1,000,000,000 bytes. Write GB"),
        ('[settings]\n"log.retention.bytes" = "8Mb"', "or MiB"),
        (RECORDS + 'header = "a=1, b=2"', 'write header = ["a=1", "b=2"]'),
        (RECORDS + 'header = "a=1,2;b=3"', '["a=1,2", "b=3"]'),
        (RECORDS + 'header = "a=1 b=2"', '["a=1", "b=2"]'),
        (RECORDS + 'column = "Preis=price, Unit Price=unit"', '["Preis=price", "Unit Price=unit"]'),
        (RECORDS + 'null = "n/a, no data"', '["n/a", "no data"]'),
        (
            '[service]\nwrites = "a b"',
            'service.writes: the text is read as one entry. For several, write writes = ["a"',
        ),
    ],
)
def test_a_second_reading_gets_a_notice(read, text, expected):
    project = read(text)
    [notice] = project.notices
    assert notice.startswith(f"{project.path}: ")
    assert expected in notice


@pytest.mark.parametrize(
    "text",
    [
        CONFIG + 'retention.ms = "5m"\nsegment.ms = "1H30M"\nflush.ms = "10MS"\ndelete.retention.ms = "1.5 Min"',
        CONFIG + 'retention.bytes = "10MB"\nsegment.bytes = "1Gi"\nmax.message.bytes = "0.125mb"',
        RECORDS + 'header = ["a=1, b=2"]\nnull = "no data"\ndecimal = "price=,"\ncolumn = "Price, net=price"',
        RECORDS + 'header = "accept=a, b"\nnull = ","\nno_header = true\ncolumns = "a, b"',
        RECORDS + 'header = "authorization=Basic dXNlcg=="',
    ],
)
def test_plain_values_get_none(read, text):
    assert read(text).notices == ()


@pytest.mark.parametrize("topics", ["", "[topics.t]"])
def test_the_notices_reach_a_kit_and_serve(read, topics, caplog):
    project = read(f'[settings]\n"log.retention.ms" = "1M"\n{topics}')
    assert project.settings == {"log.retention.ms": "60000"}
    assert "M means minutes" in kit_project(str(project.path)).notices[1]
    caplog.clear()
    start_step(Namespace(topics=[], schemas=None, snapshot=None), project, lambda: None)
    assert caplog.text.count("M means minutes") == 1


def test_the_commands_give_the_same_notices(capsys):
    assert values.config("retention.ms=1M") == ("retention.ms", "60000")
    assert values.header("a=1, b=2") == ("a", b"1, b=2")
    values.config("retention.ms=1m")
    values.header("a=1, 2")
    unit, header = capsys.readouterr().err.splitlines()
    assert "M means minutes" in unit
    assert "repeat -H" in header
