"""Argument parsing and validation of the client commands, before they connect."""

import socket
import subprocess
import sys
from types import SimpleNamespace

import pytest

from pykbroker.cli.client import client_config, run, values
from pykbroker.cli.client.screen import UsageError
from pykbroker.cli.client.template import Template
from pykbroker.cli.main import main
from pykbroker.workbench.client.security import Security
from pykbroker.workbench.discovery import running as discovery


@pytest.fixture(autouse=True)
def no_connections(monkeypatch):
    monkeypatch.setattr(socket, "create_connection", lambda *_: pytest.fail("the command has tried to connect"))


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("topics craete a", "'craete' is not one of list, describe, create"),
        ("topics create", "create needs the name of a topic"),
        ("topics a -p 3", "--partitions belongs to `pykbroker topics create`"),
        ("topics --list", "verbs and names are plain words"),
        ("topics create a -p 0", "'0' is not a whole number from 1"),
        ("topics alter a", "alter needs"),
        ("topics alter a -r 3", "Use `pykbroker kafka-reassign-partitions`"),
        ("groups evict", "evict needs the name of a group"),
        ("groups reset a", "reset needs --to"),
        ("groups a --dry-run", "belongs to `pykbroker groups reset`"),
        ("groups reset a --shift-by 0", "not a whole number other than 0"),
        ("groups reset a --shift-by 1 --to end", "not both"),
        ("groups reset a --to end --match b", "belongs to `pykbroker groups delete`"),
        ("topics delete --match a.txt b.txt", "Quote the glob"),
        ("topics --match a", "belongs to `pykbroker topics delete`"),
        ("consume a -o soon", "'soon' is not a position"),
        ("consume a -f %x", "'%x' is not a placeholder"),
        ("schemas register", "register needs the name of a file or folder"),
        ("schemas show a --permanent", "belongs to `pykbroker schemas delete`"),
        ("schemas check a.avsc b.avsc --subject a", "--subject is for one file"),
        ("produce a --key-schema s", "--key-schema needs keys"),
        ("produce a --message M --value-type long", "--message needs --schema"),
        ("consume a --where price", "Invalid filter"),
        ("topics --registry=http://al:secret@localhost", "http://[hidden]@localhost"),
        ("consume a -g g -o 5", "groups reset"),
        ("produce a -H b", "'b' is not NAME=VALUE"),
        ("consume -k -- a", "expected one argument"),
    ],
)
def test_a_usage_error_is_reported_in_one_line(line, told, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(line.split())
    [said] = capsys.readouterr().err.splitlines()
    assert told in said


def test_the_parsers_load_no_client():
    script = "import sys, pykbroker.cli.completion; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", script], text=True).split()
    assert "pykbroker.cli.client.arguments" in loaded
    assert not {"kafka", "argcomplete", "ssl"}.intersection(loaded)


def test_config_values_accept_time_and_size_units():
    given = ["retention.ms=1d", "segment.bytes = 1.5 MiB", "retention.bytes=2GB", "retention.ms=-1", "other=1d"]
    assert [values.config(text)[1] for text in given] == ["86400000", "1572864", "2000000000", "-1", "1d"]


def test_a_format_template_expands_placeholders_and_escapes():
    record = SimpleNamespace(
        topic="t", key=None, value=b"\xff\x1b", timestamp=2**62, headers=[("a", b"1"), ("b", None)]
    )
    template = Template(r"%t\t%K %S %h 5%% %d\x21%s\n")
    assert b"".join(template.raw([record])) == b"t\t-1 2 a=1,b= 5% 4611686018427387904!\xff\x1b\n"
    assert b"".join(template.for_terminal([record])).endswith(b"!\\xff\\x1b\n")


def test_bootstrap_address_comes_from_option_then_file_then_discovery(monkeypatch):
    running = []
    monkeypatch.setattr(discovery, "running", lambda: [SimpleNamespace(addresses=[one]) for one in running])
    assert client_config.addresses(None, {}) == ["localhost:9092"]
    running.append("localhost:1")
    assert client_config.addresses(None, {}) == ["localhost:1"]
    running.append("localhost:2")
    with pytest.raises(UsageError, match="choose one of localhost:1, localhost:2"):
        client_config.addresses(None, {})
    in_file = {"bootstrap.servers": "a"}
    assert client_config.addresses(None, in_file) == ["a:9092"]
    assert client_config.addresses("7, SSL://[::1]:8", in_file) == ["localhost:7", "[::1]:8"]
    for wrong in ("", "a:b", "a:70000"):
        with pytest.raises(UsageError, match="not a broker's address"):
            client_config.addresses(wrong, in_file)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_config_file_with_windows_encoding_is_read(encoding, tmp_path):
    text = "security.protocol = sasl_plaintext \r\nsasl.username=zoë\r\nsasl.password=a\\u\\b\r\n"
    (tmp_path / "c").write_bytes(text.encode(encoding))
    security = Security(client_config.read(str(tmp_path / "c")))
    assert (security.protocol, security.mechanism) == ("SASL_PLAINTEXT", "PLAIN")
    assert next(security.steps()) == "\0zoë\0a\\u\\b".encode()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("topics -- -t", {"verb": "describe", "names": ["-t"]}),
        ("topics create -p 3 -- -t --json --", {"names": ["-t", "--json", "--"], "partitions": 3, "json": False}),
        ("topics -y -- delete -h", {"verb": "delete", "names": ["-h"]}),
        ("groups reset --to -5m -- -g -t", {"names": ["-g", "-t"]}),
        ("produce -- -t -f", {"topic": "-t", "file": "-f"}),
        ("produce t -k k -- -f", {"topic": "t", "file": "-f"}),
        ("produce -- -t", {"topic": "-t", "file": "-"}),
        ("consume a -e b -- -e", {"topic": ["a", "b", "-e"]}),
        ("consume a -e --", {"topic": ["a"]}),
        ("save -y -- -t -", {"topic": "-t", "file": "-"}),
        ("load -- -f -t", {"file": "-f", "topic": "-t"}),
    ],
)
def test_arguments_after_two_dashes_are_positional(line, expected, monkeypatch):
    parsed = {}
    monkeypatch.setattr(run, "run", lambda _program, _command, options: parsed.update(vars(options)))
    main(line.split())
    assert {name: parsed[name] for name in expected} == expected


def test_a_header_keeps_its_spaces():
    assert values.header(" a = b ") == (" a ", b" b ")
