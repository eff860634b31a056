"""pykbroker schemas, produce --schema and consume --decode, with the registry of a pykbroker that runs here."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from compat_tests.cli.running import PROGRAM, Commands, on_terminal
from compat_tests.cli.schema_files import ORDER, SHOP, record, serving, write
from pykbroker.workbench.discovery import running as discovery

pytestmark = pytest.mark.own_broker
ORDERS = '{"id":1,"price":"9.50","customer":{"name":"Zoë"}}\n{"id":2,"price":"12.00","customer":{"name":"Al"}}\n'


@pytest.fixture(scope="module")
def address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with serving("--ephemeral", "--schemas", write(tmp_path_factory.mktemp("shop"), SHOP)) as address:
        yield address


@pytest.mark.quick
def test_a_subject_is_registered_checked_compared_and_deleted(cli: Commands):
    write(Path(), {"a.avsc": record("A", n="int"), "wrong/a.avsc": record("A", n="int", m="int")})
    assert "a, which names no topic" in cli("schemas check a.avsc", 1)
    assert (
        cli("schemas check a.avsc --subject a") == "a.avsc was compared with nothing, because the subject a is new.\n"
    )
    assert cli("schemas register a.avsc --subject a").startswith("Registered a.avsc as a version 1, id ")
    assert cli.json("schemas register a.avsc")["new"] is False
    assert "has only version 1" in cli("schemas diff a", 1)
    assert cli("schemas check wrong", 1) == "pykbroker schemas: the registry would reject 1 schema\n"
    assert 'for subject "a". The ' in cli("schemas register wrong/a.avsc", 1)
    assert '\n+    {"name": "m", "type": "int"}\n' in cli("schemas diff a wrong/a.avsc")
    write(Path(), {"b.avsc": record("A", n="long")})
    assert cli.json("schemas register b.avsc --subject a")["version"] == 2
    changes = [line for line in cli.json("schemas diff a")["lines"] if line["sign"] != " "]
    assert [(line["sign"], json.loads(line["text"])["type"]) for line in changes] == [("-", "int"), ("+", "long")]
    assert json.loads(cli("schemas show a --version 1")) == json.loads(record("A", n="int"))
    assert "(versions: 1, 2; compatibility: BACKWARD)" in cli.remarks
    assert "has no version 3: it has 1, 2" in cli("schemas a --version 3", 1)
    assert "Delete 2 versions of a? Add --yes" in cli("schemas delete a", 2)
    assert cli.json("schemas delete a --version 1 -y")["versions"] == [1]
    cli("schemas delete a -y")
    assert "a" not in [row["subject"] for row in cli.json("schemas")]
    assert [row["subject"] for row in cli.json("schemas --deleted") if row["deleted"]] == ["a"]
    assert cli("schemas delete a --permanent -y") == "Deleted versions 1, 2 of a permanently.\n"
    assert "there is no subject a;" in cli("schemas show a --deleted", 1)


def test_check_compares_a_file_whose_import_has_changed(cli: Commands):
    write(Path(), {"orders-value.avsc": ORDER, "customer.avsc": record("shop.Customer", name="int")})
    assert "would reject 2 schemas" in cli("schemas check .", 1)
    write(Path(), {"customer.avsc": record("shop.Customer", name="bytes")})
    assert cli("schemas check .") == "customer.avsc fits shop.Customer.\norders-value.avsc fits orders-value.\n"


def test_check_says_that_a_subject_is_new_and_names_similar_ones(cli: Commands):
    write(Path(), {"order.avsc": record("Order", n="int")})
    assert cli.json("schemas check order.avsc --no-strict")["new_subject"] is True
    assert "order is new. Did you mean orders-value or orders-key?" in cli("schemas check order.avsc --no-strict")
    cli("schemas check order.avsc --subject orders-value", 1)


def test_records_are_encoded_decoded_and_filtered(cli: Commands):
    write(Path(), {"orders.jsonl": ORDERS})
    cli("produce orders orders.jsonl --schema orders-value --key id --key-schema orders-key")
    assert cli("consume orders -e --decode") == ORDERS
    assert cli("consume orders -e --decode --where 'price > 10' -f '%k %K\\n'") == "2 6\n"
    assert cli("consume orders -e --where 'price > 10' --where 'price > 0' -f '%o\\n'").count("\n") == 1
    assert cli("consume orders -e --where 'Price > 10'") == ""
    assert "No record has the field Price. Did you mean price?" in cli.remarks
    last = cli.json("consume orders -e --decode --where 'customer.name = Al'")
    assert (last["key"], last["value"]["price"]) == (2, "12.00")
    assert last["value_schema"] == cli.json("schemas orders-value")["id"]
    piped = subprocess.run(cli.process("consume orders -e -f %k"), capture_output=True, check=True).stdout
    key = b"\0" + last["key_schema"].to_bytes(4)
    assert piped == key + b"\x02" + key + b"\x04"
    with on_terminal(cli.process("consume orders -e")) as terminal:
        terminal.until('{"name":"Zoë"}')
    with on_terminal(cli.process("consume orders -e --no-decode")) as terminal:
        assert terminal.until("Zoë").startswith("\\x00\\x00")


@pytest.mark.parametrize("schema", ["items-value", "stock-value --message Item"])
def test_csv_cells_get_the_types_of_the_schema(cli: Commands, schema: str):
    topic = schema.partition("-")[0]
    write(Path(), {"items.csv": "name;count\nnail;7\n", "bad.csv": "name;count\nnail;7\nbolt;many\n"})
    complaint = cli(f"produce {topic} bad.csv --schema {schema}", 1)
    assert f"bad.csv: line 3 does not fit {topic}-value: count: " in complaint
    cli(f"produce {topic} items.csv --schema {schema}")
    assert json.loads(cli(f"consume {topic} -e --decode")) == {"name": "nail", "count": 7}


def test_a_cell_with_two_readings_needs_its_option(cli: Commands):
    write(Path(), {"local.csv": "Name;Anzahl\nnail;1,000\n"})
    command = "produce local local.csv --schema items-value --column Anzahl=count"
    assert "1000 with --decimal '.', or 1.000 with --decimal ','" in cli(command, 1)
    cli(f"{command} --decimal .")
    assert json.loads(cli("consume local -e --decode")) == {"name": "nail", "count": 1000}
    assert "--decimal needs --schema" in cli("produce local local.csv --decimal ,", 2)


def test_decoded_plain_values_and_tombstones_can_be_piped(cli: Commands):
    subprocess.run(cli.process("produce piped --schema orders-key -Z"), input=b"7\n\n8\n", check=True)
    assert cli("consume piped -e --decode") == "7\n\n8\n"


def test_input_without_rows_and_unknown_subjects_are_rejected(cli: Commands):
    write(Path(), {"numbers": "7\n", "word": "tea\n", "pairs": "1:2\n3:\n"})
    assert "leave out --schema to write plain text" in cli("produce numbers word --schema orders-value", 1)
    assert "did you mean orders-key?" in cli("produce numbers numbers --schema order-key", 1)
    assert "--message is for Protobuf" in cli("produce numbers numbers --schema orders-key --message A", 2)
    assert "the key of -k does not fit" in cli("produce numbers numbers --key-schema orders-key -k x", 2)
    cli("produce numbers numbers --schema orders-key --input lines --key-schema orders-key -k 5")
    cli("produce numbers pairs --schema orders-key --key-schema orders-key -K : -Z")
    assert cli("consume numbers -e --decode -f '%k=%v '") == "5=7 1=2 3= "


def test_undecodable_records_are_reported(cli: Commands):
    number = cli.json("schemas orders-key")["id"]
    values = [b"\0\0\0\0\x63x", b"\0" + number.to_bytes(4), b'{"id":1}', b"\0" + number.to_bytes(4) + b"\x02"]
    subprocess.run(
        cli.process("produce odd --input lines -K ="), input=b"".join(b"k=%s\n" % v for v in values), check=True
    )
    assert cli("consume odd -e -o 2 --decode") == '{"id":1}\n1\n'
    assert "1 record could not be decoded, at odd:0:1" in cli("consume odd -e --decode", 1)
    assert "the value at odd:0:0 is not decoded. The schema with the id 99 is not available" in cli.remarks
    assert "odd:0:1 is not decoded. The bytes cannot be read as Avro" in cli.remarks
    not_a_registry = f"--registry http://{cli.address}"
    assert "3 records could not be decoded" in cli(f"consume odd -e --decode {not_a_registry}", 1)
    assert "--where needs the schema 99" in cli(f"consume odd -o start --where 'id = 1' {not_a_registry}", 1)


def test_a_topic_is_decoded_in_the_context_of_its_subject(cli: Commands):
    write(
        Path(), {"other-value.avsc": record("O", part="P"), "p.avsc": record("P", n="int"), "in": '{"part":{"n":1}}\n'}
    )
    with serving("--ephemeral", "--schemas", write(Path(".shop"), SHOP)) as cli.address:
        [page] = [card.page for card in discovery.running() if cli.address in card.addresses]
        cli(f"schemas register other-value.avsc --registry {page}/registry/contexts/.own")
        cli("produce other in --schema :.own:other-value")
        assert cli("consume other -e --decode") == '{"part":{"n":1}}\n'


def test_without_an_http_port_the_topic_is_read(cli: Commands):
    write(Path(), {"orders.jsonl": ORDERS})
    with serving("--ephemeral", "--http-port", "off", "--schemas", write(Path("shop"), SHOP)) as cli.address:
        assert "start it with --http-port 9080" in cli("schemas", 1)
        cli("produce orders orders.jsonl --schema orders-value")
        assert cli("consume orders -e --decode") == ORDERS


def test_a_secured_registry_gets_the_credentials_of_config(cli: Commands):
    with serving("--data-dir", "data", "--user", "al:s3cret", "--schemas", write(Path("shop"), SHOP)) as cli.address:
        assert "orders-value" in cli("schemas -F data/client.properties")
        write(Path(), {"wrong": Path("data/client.properties").read_text().replace("s3cret", "s3crets")})
        assert "rejects the credentials" in cli("schemas -F wrong", 1)
        assert "s3cret" not in cli.remarks


def test_ids_are_the_same_after_a_restart_and_in_a_cluster(cli: Commands):
    expected, folder = cli.json("schemas"), write(Path("shop"), SHOP)
    for options in (["--data-dir", "data"], ["--data-dir", "data"], ["--ephemeral", "--brokers", "2"]):
        with serving(*options, "--schemas", folder) as cli.address:
            assert cli.json("schemas") == expected


@pytest.mark.parametrize("options", [[], ["--brokers", "1"]])
def test_an_incompatible_file_stops_the_start(cli: Commands, options: list[str]):
    options = [*options, "--data-dir", "data", "--schemas", "own"]
    write(Path("own"), {"a.avsc": record("A", n="int")})
    with serving(*options):
        write(Path("own"), {"a.avsc": record("A", n="string")})
    done = subprocess.run([*PROGRAM, "--port", "0", *options], capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.splitlines()[-1].startswith(f"pykbroker: --schemas: {Path('own/a.avsc')}: ")
    assert "incompatible" in done.stderr.splitlines()[-1]


def test_tab_completion_offers_the_subjects(cli: Commands):
    write(Path(), {"offered.avsc": record("Offered", n="int")})
    cli("schemas register offered.avsc --no-strict")
    line = f"pykbroker schemas -b {cli.address} --timeout 60 show offe"
    shell = {"_ARGCOMPLETE": "1", "_ARGCOMPLETE_STDOUT_FILENAME": "words", "COMP_LINE": line}
    subprocess.run(PROGRAM, env=os.environ | shell | {"COMP_POINT": str(len(line))}, check=True, timeout=100)
    cli("schemas delete offered -y")
    assert Path("words").read_text().split() == ["offered"]
