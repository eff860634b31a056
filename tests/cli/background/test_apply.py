"""`status` reports each difference from the project, and `apply` removes those that cost no data."""

import json
import socket
import subprocess
import sys

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.cli.background import wiping
from pykbroker.cli.background.folder import Folder
from pykbroker.workbench.admin.project.cache import MIN_FILES
from pykbroker.workbench.admin.project.comparing import Content, _deleting_configs
from tests.cli.background.conftest import PROJECT, http

DAY = 86_400_000


def found(facts):
    return {(each["kind"], each["name"], each["obstacle"]) for each in facts["differences"]}


@pytest.mark.slow
@pytest.mark.parametrize(
    "options", ["", "--ephemeral", pytest.param("--brokers 2 --user ann:x", marks=pytest.mark.full)]
)
def test_edits_are_applied_or_listed_with_commands_that_work(cli, make_project, options):
    shop = make_project(text=PROJECT + 'config = { "retention.ms" = "1d" }\n')
    first = cli.json(shop, f"up --port 0 {options}")
    assert found(first) == set()

    (shop / "bills.txt").write_text("5\n")
    (shop / "schemas" / "bills-value.avsc").write_text('"long"')
    edited = f'compatibility = "full"\n{PROJECT}config = {{ "segment.ms" = "1h" }}\n'
    (shop / "pykbroker.toml").write_text(
        edited := edited + '[topics.bills]\nrecords = "bills.txt"\nvalue_type = "long"\n'
    )
    planned = {"compatibility", "missing_schema", "config", "missing_topic", "missing_records", "types"}
    assert {kind for kind, *_ in found(cli.json(shop, "status"))} == planned
    result = cli.json(shop, "apply")
    assert ({each["kind"] for each in result["applied"]}, result["differences"]) == (planned, [])
    assert cli.json(shop, "status")["pid"] == first["pid"]
    if "--user" not in options:
        assert cli(shop, "consume bills -e --decode").strip() == "5"
        assert json.loads(http(f"{first['registry_url']}/config")[1]) == {"compatibilityLevel": "FULL"}
        cli(shop, "topics purge bills -y")

    (shop / "orders.csv").write_text("id,shop\n2,edited\n")
    (shop / "schemas" / "notes-value.avsc").write_text('"int"')
    (shop / "schemas" / "bills-value.avsc").unlink()
    (shop / "pykbroker.toml").write_text(
        edited.replace('"segment.ms" = "1h"', '"segment.ms" = "1h", "retention.bytes" = 1')
    )
    left = found(cli.json(shop, "apply", 1))
    assert left - {("deleted_records", "bills", "loses_data")} == {
        ("missing_schema", "notes-value", "incompatible"),
        ("undeclared_subject", "bills-value", "loses_data"),
        ("config", "orders", "loses_data"),
        ("changed_records", "orders", "loses_data"),
    }
    assert len(left) == 4 + ("--user" not in options)
    if "--ephemeral" not in options:
        assert "would not start with that schema" in cli(shop, "restart", 1)
    cli.follow_list(shop, cli(shop, "apply", 1))
    assert found(cli.json(shop, "status")) == set()

    (shop / "pykbroker.toml").write_text('kafka_version = "4.4"\n' + (shop / "pykbroker.toml").read_text())
    cli.follow_list(shop, message := cli(shop, "apply", 1))
    assert "This needs a restart" in message
    assert found(cli.json(shop, "status")) == set()


@pytest.mark.parametrize(
    ("before", "after", "age", "expected"),
    [
        ({}, {"retention.ms": DAY}, DAY // 2, set()),
        ({}, {"retention.ms": DAY}, 2 * DAY, {"retention.ms"}),
        ({"retention.ms": -1}, {}, 8 * DAY, {"retention.ms"}),
        ({}, {"retention.bytes": 99}, 0, {"retention.bytes"}),
        ({}, {"cleanup.policy": "compact"}, 0, {"cleanup.policy"}),
        ({"cleanup.policy": "compact"}, {}, DAY, set()),
        ({"cleanup.policy": "compact"}, {}, 8 * DAY, {"cleanup.policy", "retention.ms"}),
    ],
)
def test_a_config_is_left_only_if_it_would_delete_records_now(before, after, age, expected):
    old, new = (TopicConfig.build(BrokerConfig(), {k: str(v) for k, v in each.items()}) for each in (before, after))
    assert _deleting_configs(old, new, [Content(0, 5, 100, age)]) == expected
    assert _deleting_configs(old, new, [Content(5, 5, 100, age)]) == set()


@pytest.mark.slow
def test_no_restart_deletes_records_or_strands_the_broker(cli, make_project):
    keeping = '[settings]\n"log.retention.ms" = -1\n[ports]\nkafka = 0\n'
    shop = make_project(text=keeping)
    first = cli.json(shop, "up")
    cli(shop, "topics create old")
    cli(shop, "produce old orders.csv")
    file = shop / "pykbroker.toml"

    file.unlink()
    assert "keeps the settings and ports" in cli(shop, "restart")
    assert cli.json(shop, "status")["bootstrap_servers"] == first["bootstrap_servers"]
    file.write_text(keeping)
    second = cli.json(shop, "status")
    assert found(second) == set()

    with socket.create_server(("127.0.0.1", 0)) as taken:
        file.write_text(keeping + f"registry = {taken.getsockname()[1]}\n")
        assert f"the project declares {taken.getsockname()[1]}" in cli(shop, "status")
        assert "in [ports], and that port is in use" in cli(shop, "restart", 1)
    file.write_text(keeping.replace("-1", "1"))
    message = cli(shop, "restart", 1)
    assert "would delete records of old" in message
    assert cli.json(shop, "status")["pid"] == second["pid"]
    cli.follow_list(shop, message)
    assert found(cli.json(shop, "status")) == set()

    file.write_text("[topics")
    assert "ProjectError" not in cli(shop, "status") + cli(shop, "logs")


@pytest.mark.slow
def test_schemas_are_deleted_before_those_that_they_import(cli, make_project):
    shop = make_project(text='schemas = "schemas"\n')

    def write(fields):
        (shop / "schemas" / "money.proto").write_text(f'syntax = "proto3"; message Money {{ {fields} }}')

    bill = 'syntax = "proto3"; import "money.proto"; message Bill { Money total = 1; }'
    (shop / "schemas" / "wallets-value.proto").write_text(bill)
    write(first := "int64 cents = 1;")
    cli(shop, "up --port 0")
    write(f"{first} string currency = 2;")
    cli(shop, "apply")
    for fields, obstacle in ((first, "loses_data"), ("string cents = 1;", "incompatible")):
        write(fields)
        assert obstacle in {each for *_, each in found(cli.json(shop, "status"))}
        cli.follow_list(shop, cli(shop, "apply", 1))
        assert found(cli.json(shop, "status")) == set()


@pytest.mark.slow
def test_a_cached_check_hides_no_change_of_the_registry(cli, make_project, tmp_path):
    shop = make_project(text='schemas = "schemas"\n')
    for number in range(MIN_FILES):
        (shop / "schemas" / f"topic-{number}-value.avsc").write_text('"int"')
    (later := tmp_path / "later.avsc").write_text('"long"')
    cli(shop, "up --port 0")
    assert found(cli.json(shop, "status")) == set()
    cli(shop, "schemas delete topic-1-value --yes")
    assert {name for _, name, *_ in found(cli.json(shop, "status"))} == {"topic-1-value"}
    cli(shop, f"schemas register {later} --subject topic-2-value")
    for _ in range(2):
        cli(shop, "restart")
        assert {name for _, name, *_ in found(cli.json(shop, "status"))} == {"topic-2-value"}


@pytest.mark.slow
def test_an_edited_file_of_a_clone_gets_a_command_that_works(cli, make_project, tmp_path):
    source = make_project()
    cli(source, "up --port 0")
    cli(source, f"clone {tmp_path / 'copy'}")
    cli(copy := tmp_path / "copy", "up --port 0")
    [file] = copy.glob("cloned/schemas/*.avsc")
    file.write_text('["null", "string"]')
    cli.follow_list(copy, cli(copy, "apply", 1))
    assert found(cli.json(copy, "status")) == set()
    assert "-loaded-" not in cli(copy, "schemas")


@pytest.mark.slow
def test_an_interrupted_reset_is_named_and_can_be_finished(cli, make_project, monkeypatch):
    shop = make_project()
    cli(shop, "up --port 0")
    (empty := shop / ".pykbroker" / "data" / "emptied-0").mkdir()
    delete = wiping._delete

    def only_metadata(path):
        if "__cluster_metadata" not in path:
            raise OSError("interrupted")
        delete(path)

    with monkeypatch.context() as patch:
        patch.setattr(wiping, "_delete", only_metadata)
        cli(shop, "reset -y", 1)
    assert "a reset was interrupted" in cli(shop, "up", 1)
    with Folder(None, str(shop)).exclusively(lambda: None):  # as a reset does that is still at work
        line = [sys.executable, "-m", "pykbroker", "status"]
        assert "`pykbroker up` starts it" in subprocess.run(line, capture_output=True, text=True, check=False).stdout
    cli.follow(shop, cli(shop, "status", 1).replace("reset`", "reset -y`"), "reset")
    assert not empty.exists()
    assert "WARN" not in cli(shop, "up")


@pytest.mark.slow
def test_project_changed_means_only_that_the_file_was_edited(cli, make_project):
    cli(shop := make_project(), "up --port 0")
    (shop / "pykbroker.toml").write_text(f"{PROJECT}# a comment\n")
    facts = cli.json(shop, "status")
    assert (facts["project_changed"], facts["differences"]) == (True, [])
    (shop / "pykbroker.toml").write_text(PROJECT)
    cli(shop, "topics purge orders -y")
    facts = cli.json(shop, "status")
    assert (facts["project_changed"], len(facts["differences"])) == (False, 1)


@pytest.mark.slow
def test_a_suggestion_keeps_its_question_mark_and_gets_no_full_stop(cli, make_project):
    cli(shop := make_project(text=""), "up --port 0")
    (shop / "pykbroker.toml").write_text("[topics.orders]\npartition = 3\n")
    for command in ("apply", "restart"):
        assert "did you mean partitions? Nothing was changed." in cli(shop, command, 1)
    assert "did you mean partitions?\n" in cli(shop, "status")
    cli(shop, "down")
    assert "?." not in cli(shop, "up", 1) + cli(shop, "status", 1)


@pytest.mark.slow
def test_an_incompatible_schema_gets_the_reason_of_the_check_before_the_deletion(cli, make_project):
    shop = make_project()
    cli(shop, "up --port 0")
    (shop / "schemas" / "notes-value.avsc").write_text('"int"')
    [reason] = cli.json(shop, "schemas check schemas", 1)["problems"]
    assert cli.json(shop, "status")["differences"][0]["reasons"] == [reason]
    said = cli(shop, "apply", 1)
    assert said.index(reason) < said.index("Make the file compatible") < said.index("schemas delete")
