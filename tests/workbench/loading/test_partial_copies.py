"""`save` and `load` do all that was asked, or exit with 1. A partial copy replaces no file."""

import json
import socket
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.saved_copies import save_copy
from pykbroker.broker.log.files import Files
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.main import main
from pykbroker.record.builder import build_batch
from pykbroker.testing import KafkaBroker
from tests.workbench.loading.front_ends import outcome_of
from tests.workbench.serde.test_dumps import API, CONFLUENT, DONE, PHASE, RECORD, REDPANDA, lines

pytestmark = pytest.mark.slow
GOLDEN = Path(__file__).parents[2] / "golden" / "released" / "orders-with-schemas.kafka"


@pytest.fixture
def cli(kafka, capsys, tmp_path, monkeypatch):
    def cli(line, expect=0, broker=kafka):
        code = main([*line.split(), "-b", broker.bootstrap_servers, "--timeout", "60"])
        messages = capsys.readouterr().err
        assert code == expect, messages
        return messages

    monkeypatch.chdir(tmp_path)
    Path("golden").write_bytes(GOLDEN.read_bytes())
    return cli


@pytest.fixture
def unreachable():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        yield f"--registry 127.0.0.1:{closed.getsockname()[1]}"


def files():
    return {path: path.read_bytes() for path in Path().iterdir()}


def test_load_needs_the_registry_for_a_file_with_schemas(kafka, cli, unreachable):
    for option, cause in ("", "give --registry"), (unreachable, "cannot reach"):
        message = cli(f"load golden {option}", 1)
        assert (cause in message, "--no-schemas" in message, "orders" in kafka.topics()) == (True, True, False)
    assert not cli("load golden --no-schemas --now")
    assert len(kafka.records("orders")) == 1


@pytest.mark.parametrize("cause", ["registry", "no READ", "purge", "no configs"])
def test_a_partial_save_replaces_nothing(kafka, cli, unreachable, monkeypatch, cause):
    kafka.load(GOLDEN)
    cli("save orders whole")
    before, assign = files(), Reader.assign

    def purging(reader, starts):
        cli("topics purge orders --yes")
        assign(reader, starts)

    if cause == "no READ":
        kafka.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED", topic="_schemas")
    elif cause == "no configs":
        kafka.fail("DescribeConfigs", "TOPIC_AUTHORIZATION_FAILED")
    elif cause == "purge":
        monkeypatch.setattr(Reader, "assign", purging)
    message = cli(f"save orders whole --yes {unreachable if cause == 'registry' else ''}", 1)
    assert {"purge": "were deleted while", "no configs": "another file"}.get(cause, "--no-schemas") in message
    assert files() == before


def test_a_cluster_without_a_registry_is_saved_but_replaces_no_schemas(kafka, cli):
    kafka.load(GOLDEN, no_schemas=True)
    cli("save orders plain")
    assert "--registry URL, or --no-schemas" in cli("save orders golden --yes", 1)
    assert Path("golden").read_bytes() == GOLDEN.read_bytes()
    cli("save orders golden --yes --no-schemas")
    assert Path("golden").read_bytes() == Path("plain").read_bytes()


def test_long_keys_need_no_registry(kafka, cli, unreachable):
    kafka.produce("counts", "text", key=(17064290).to_bytes(8))
    cli(f"save counts {unreachable}")


def test_a_damaged_saved_copy_is_loaded_with_exit_code_1(kafka, cli, tmp_path):
    first, second = (bytes(build_batch([(b"k", b"tea", [], 5)], base_offset=offset)) for offset in (0, 1))
    (tmp_path / "orders-0").mkdir()
    path = save_copy(Files(), "orders-0", 0, [(f"{0:020}.log", [first, second.replace(b"tea", b"sea")])], "A reason.")
    assert "damaged bytes cannot be loaded" in cli(f"load {path}", 1)
    assert [record.value for record in kafka.records("orders")] == [b"tea"]


def test_a_user_who_cannot_restore_log_append_time_is_told_how(kafka, cli):
    with KafkaBroker() as source:
        source.create_topic("t", settings={"message.timestamp.type": "LogAppendTime"})
        source.produce("t", "tea")
        cli("save t", broker=source)
    kafka.fail("IncrementalAlterConfigs", "TOPIC_AUTHORIZATION_FAILED", times=1)
    cli(cli("load t.kafka", 1).split("`")[-2].removeprefix("pykbroker ").replace(f"-b {kafka.bootstrap_servers}", ""))
    assert (kafka.describe_topic("t").settings, len(kafka.records("t"))) == (
        {"message.timestamp.type": "LogAppendTime"},
        1,
    )


@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "page", "project"])
@pytest.mark.parametrize("end", [PHASE, DONE | {"cursor": {"id": "a"}}], ids=["cut", "first page"])
def test_a_partial_dump_fails(tmp_path, front_end, end):
    (path := tmp_path / "a.json").write_bytes(lines(PHASE, API, end))
    outcome = outcome_of(front_end, path, partitions=3, options=["now"])
    assert (outcome.has_failed, "kafka-ui's response" in outcome.said) == (True, True)
    assert len(outcome.records) == (front_end in ("command", "pipe"))


@pytest.mark.parametrize("front_end", ["command", "kit", "page", "project"])
@pytest.mark.parametrize("fields", [REDPANDA, CONFLUENT], ids=["Redpanda", "Confluent"])
def test_the_export_of_a_web_console_is_loaded(tmp_path, front_end, fields):
    (path := tmp_path / "messages.json").write_text(json.dumps([fields], indent=4), "utf-8")
    outcome = outcome_of(front_end, path, partitions=3, options=["now"])
    assert [record[:4] for record in outcome.records] == [RECORD[:4]], outcome.said


@pytest.mark.parametrize("front_end", ["plain_command", "plain_kit"])
@pytest.mark.parametrize("fields", [REDPANDA, CONFLUENT], ids=["Redpanda", "Confluent"])
def test_the_export_of_a_web_console_is_not_written_as_values(tmp_path, front_end, fields):
    (path := tmp_path / "messages.json").write_text(json.dumps([fields], indent=4), "utf-8")
    outcome = outcome_of(front_end, path, partitions=3)
    assert (outcome.has_failed, outcome.records, "it is a dump of" in outcome.said) == (True, [], True)
