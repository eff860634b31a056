"""Reading the dead letters of Spring, and sending them back."""

import json
import shlex

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.shown import header_number

HEADERS = [
    ("trace", b"old"),
    ("kafka_dlt-original-partition", (2).to_bytes(4)),
    ("kafka_dlt-original-offset", (49).to_bytes(8)),
    ("kafka_dlt-exception-stacktrace", b"java.lang.Error"),
    ("trace", b"new"),
]


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as broker:
        yield broker


@pytest.fixture
def cli(kit, capfd, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(line, code=0):
        try:
            returned = main([*shlex.split(line), "-b", kit.bootstrap_servers])
        except SystemExit as error:
            returned = error.code
        output = capfd.readouterr()
        assert returned == code, output
        return output

    return run


@pytest.mark.parametrize(
    ("name", "value", "number"),
    [
        ("kafka_dlt-original-timestamp", b"\xff" * 8, -1),
        ("retry_topic-backoff-timestamp", (1_700_000_000_000).to_bytes(6), 1_700_000_000_000),
        ("x-original-offset", b"12345678", None),
        ("x-original-offset", b"42\n", None),
        ("x-original-timestamp", "—".encode(), None),
        ("x-original-offset", b"", None),
        ("x-original-offset", None, None),
        ("other", bytes(4), None),
    ],
)
def test_only_springs_binary_headers_are_numbers(name, value, number):
    assert header_number(name, value) == number


@pytest.mark.slow
def test_a_format_prints_one_header_and_springs_numbers(kit, cli):
    kit.create_topic("shown.DLT")
    kit.produce("shown.DLT", b"v", headers=[*HEADERS, ("x-original-offset", b"42\n")])
    assert cli("consume shown.DLT -e -f %{x-original-offset}").out == "42\n"
    assert cli("consume shown.DLT -e -f '%{trace} %{kafka_dlt-original-offset} [%{none}]'").out == "new 49 []"
    assert "kafka_dlt-original-partition=2," in cli("consume shown.DLT -e -f %h").out
    assert "%{NAME}" in cli("consume shown.DLT -e -f %{trace", 2).err


@pytest.mark.slow
def test_a_replay_drops_headers_and_prints_only_its_result(kit, cli, tmp_path):
    value = b"\0\0\0\0\1\2a"
    kit.register_schema("orders-value", '"string"')
    kit.create_topic("orders", partitions=3)
    kit.create_topic("orders.DLT")
    kit.produce("orders", value, key=b"k", partition=2)
    kit.produce("orders.DLT", value, key=b"k", headers=HEADERS)
    (dump := tmp_path / "dump").write_text(text := cli("consume orders.DLT -e --json").out, encoding="utf-8")

    assert "not supported" in cli("load dump orders --drop-headers '{a,b}'", 2).err
    [line] = "".join(cli("load dump orders --by-key --now --drop-headers 'kafka_dlt-*'")).splitlines()
    assert "1 record" in line
    [_, copy] = kit.records("orders")
    assert (copy.partition, copy.value, copy.headers) == (2, value, [HEADERS[0], HEADERS[-1]])

    # The GUID confirms the id of a record that this cluster does not have.
    dump.write_text(json.dumps(json.loads(text) | {"timestamp": 5}), encoding="utf-8")
    notices = cli("load dump orders --by-key --now --drop-headers trace --drop-headers 'dlt-*'").err
    assert "schema" not in notices
    assert "no header matches dlt-* of" in notices.replace("'", "")
    assert kit.records("orders")[-1].headers == HEADERS[1:-1]


@pytest.mark.slow
def test_a_filter_compares_the_number_that_is_shown(kit, cli):
    kit.create_topic("late.DLT")
    for time in (1_700_000_000_000, 1_700_000_000_001):  # Spring writes a BigInteger, which needs 6 bytes
        kit.produce("late.DLT", b"v", headers=[("retry_topic-original-timestamp", time.to_bytes(6))])
    output = cli("consume late.DLT -e -f %o --where '$headers.retry_topic-original-timestamp > 1700000000000'")
    assert (output.out, output.err) == ("1", "")
