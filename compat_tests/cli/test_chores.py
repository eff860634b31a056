"""Shifting and deleting offsets, purging, and deleting by a glob."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from pykbroker.cli.main import main
from tests.support.group_clients import member, write_transactions
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


@pytest.fixture
def api(kit):
    return SimpleNamespace(bootstrap=kit.bootstrap_servers)


def filled(kit, *names, partitions=1, **more):
    for name in names:
        kit.create_topic(name, partitions, **more)
        for partition in range(partitions):
            for number in range(3):
                kit.produce(name, number, key=str(number), partition=partition)


def test_a_shift_is_clamped_and_leaves_partitions_without_an_offset(cli, kit):
    filled(kit, "t", partitions=3)
    cli("groups reset g t -p 0,1 --to 1 -y")
    assert "Add --yes" in cli("groups reset g --shift-by 1", 2)
    assert cli.json("groups reset g --shift-by 1 --dry-run")["changed"] is False
    assert "t 1\t1 → 2\t1 record would be skipped" in cli("groups reset g t -p 1 --shift-by +1 -y")
    assert (kit.committed("g", "t"), cli.remarks) == ({0: 1, 1: 2}, "")
    moves = cli.json("groups reset g --shift-by -2 -y")["partitions"]
    assert [(move["to"], move["records"]) for move in moves] == [(0, -1), (0, -2)]
    assert "outside of t-0, so it stops at the start" in cli.remarks
    assert "no committed offset in t-2" in cli.remarks
    assert cli("groups reset g -p 0 --shift-by -1").endswith("stays\nNothing was changed.\n")
    assert "no committed offset to shift in t-2" in cli("groups reset g -p 2 --shift-by 1 -y", 1)
    assert "there is no group typo" in cli("groups reset typo t --shift-by 1 -y", 1)
    assert kit.committed("g", "t") == {0: 0, 1: 0}


def test_a_shift_passes_markers_and_counts_aborted_records(cli, kit, api):
    kit.create_topic("t")
    write_transactions(api, "t", "commit", "abort", "commit", "commit")
    kit.wait_for_records("t", 3)
    cli("groups reset g t --to 1 -y")
    assert "1 → 3\t1 record would be skipped (0 with read_committed)" in cli("groups reset g --shift-by 1 --dry-run")
    [move] = json.loads(cli("groups reset g --shift-by 2 -y --json"))["partitions"]
    assert (move["to"], move["records"], move["committed_records"]) == (5, 2, 1)
    for option in "--to start --dry-run", "--shift-by -3 -y":
        assert "5 → 0\t3 records would be read again (2 with read_committed)" in cli(f"groups reset g {option}")
    for _ in range(6):
        cli("groups reset g --shift-by 1 --dry-run")
        kit.clock.advance(seconds=2)
    assert kit.events() == []
    kit.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED")
    assert "`--to OFFSET` moves an offset without reading" in cli("groups reset g --shift-by 1 -y", 1)


def test_a_purge_keeps_the_topic_and_explains_its_side_effects(cli, kit, api):
    filled(kit, "t", "other", partitions=2)
    assert "Delete 6 records from t? Add --yes" in cli("topics purge t", 2)
    assert cli("topics purge t --dry-run") == "Would delete 6 records from t.\n"
    assert cli.json("topics purge t -y").items() >= {"name": "t", "purged": True, "records": 6}.items()
    assert (kit.describe_topic("t").offsets, cli.remarks) == ({0: (3, 3), 1: (3, 3)}, "")
    write_transactions(api, "t", "open")
    cli("topics purge t -y")
    assert "t has an open transaction" in cli.remarks
    assert kit.records("t", committed=False) == []
    assert "is an internal topic" in cli("topics purge other __transaction_state -y", 1)
    kit.fail("DeleteRecords", "TOPIC_AUTHORIZATION_FAILED")
    assert "other may still have records: the broker's ACLs" in cli("topics purge other -y", 1)
    assert len(kit.records("other")) == 6


def test_a_purge_of_a_compacted_topic_fails_with_advice_that_works(cli, kit):
    filled(kit, "a")
    filled(kit, "c", settings={"cleanup.policy": "compact"})
    message = cli("topics purge a c -y", 1)
    assert len(kit.records("a")) == 3
    with kit.fail("DescribeConfigs", "TOPIC_AUTHORIZATION_FAILED"):
        assert "c is compacted" in cli("topics purge c -y", 1)
    cli(message.split("`")[1].removeprefix("pykbroker "))
    cli("topics purge c -y")
    assert "get no tombstones" in cli.remarks
    assert kit.records("c") == []


def test_a_glob_is_previewed_and_never_matches_internal_topics(cli, kit):
    filled(kit, "a-1", "a-2", "a-3", "a-4", "ba-1", "A-1", "_schemas")
    cli("groups reset g a-1 --to end -y")
    preview, question = cli("topics delete --match 'a-*' --json", 2).splitlines()
    assert (preview, "Add --yes" in question) == ("'a-*' matches 4 topics: a-1, a-2, a-3, a-4", True)
    planned = map(json.loads, cli("topics delete --match '?-1' --dry-run --json -y").splitlines())
    assert [(entry["name"], entry["deleted"]) for entry in planned] == [("A-1", False), ("a-1", False)]
    assert "matches the whole name of no topic" in cli("topics purge --match a -y", 1)
    assert cli("topics delete --match a --if-exists -y") == ""
    assert "leaves out internal topics" in cli("topics delete --match '_*' -y", 1)
    assert "'x*' matches the whole name of no topic" in cli("topics delete --match 'a-1,x*' -y", 1)
    assert cli("topics delete --match 'a-1, x*,b*' --if-exists --dry-run").count("Would delete") == 2
    assert cli("topics purge --match 'a-[12]' -y").count("Deleted 3 records") == 2
    assert cli("topics delete --match '*' -y").count("Deleted") == 6
    assert [topic["name"] for topic in cli.json("topics --all")] == ["__consumer_offsets", "_schemas"]


def test_groups_are_deleted_by_a_glob_only_with_match(cli, kit, api):
    filled(kit, "t")
    for name in ("g*", "g1", "g2", "other"):
        cli(f"groups reset '{name}' t --to end -y")
    assert cli("groups delete 'g*' -y") == "Deleted 'g*'.\n"
    with member(api, "g2", "t", group_protocol="consumer"):
        eventually(lambda: cli.json("groups g2")["members"])
        assert cli("groups delete --match 'g*' --dry-run") == "Would delete g1.\nWould delete g2.\n"
        assert "Warning: g2 still has 1 member" in cli.remarks
        assert "g2 still has 1 member" in cli("groups delete --match 'g*' -y", 1)
    eventually(lambda: cli.json("groups g2")["members"] == [])
    assert "'x' matches the whole name of no group" in cli("groups delete --match 'g1,x' -y", 1)
    assert cli("groups delete --match 'g1,g2' -y") == "Deleted g1.\nDeleted g2.\n"
    assert "no group" in cli("groups delete --match 'g*' -y", 1)


def test_one_topic_is_removed_from_a_group_that_reads_another(cli, kit, api):
    filled(kit, "old", "new")
    cli("groups reset g old new --to 1 -y")
    cli("groups reset h new --to 1 -y")
    with member(api, "g", "new", group_protocol="consumer"):
        eventually(lambda: cli.json("groups g")["members"])
        assert "g still has 1 member" in cli("groups delete g --topic old --topic new -y", 1)
        assert "no offsets for old in h, only for new" in cli("groups delete g h --topic old -y", 1)
        assert "Add --yes" in cli("groups delete g --topic old", 2)
        assert cli("groups delete g --topic old --dry-run").startswith("Would delete")
        assert cli("groups delete --match '*' --topic old -y") == "Deleted the offsets of g for 1 partition of old.\n"
    assert (kit.committed("g", "old"), kit.committed("g", "new")) == ({}, {0: 1})


def test_an_error_that_a_command_has_shown_is_no_diagnosis(cli, kit):
    filled(kit, "t")
    for line in ("create a -c retention.mss=1", "create a -r 3", "alter t -c cleanup.policy=compcat"):
        cli(f"topics {line}", 1)
    kit.clock.advance(seconds=2)
    assert kit.events() == []
    Path("large.txt").write_text("x" * 1000)
    cli("topics alter t -c max.message.bytes=500")
    with kit.fail("DescribeConfigs", "TOPIC_AUTHORIZATION_FAILED"):  # so that only the broker knows the limit
        cli("produce t large.txt", 1)
    assert [(event.rule, event.level) for event in kit.events()] == [("too_large", "info")]


def test_save_reports_the_configs_that_acls_deny(cli, kit, capfd):
    filled(kit, "t", settings={"cleanup.policy": "compact"})
    assert cli.json("save t")["has_configs"] is True
    with kit.fail("DescribeConfigs", "TOPIC_AUTHORIZATION_FAILED"):
        cli("save t -y", 1)
        Path("t.kafka").unlink()
        assert main(cli.words("save t --json")) == 1
    output, error = capfd.readouterr()
    assert json.loads(output)["has_configs"] is False
    assert "Give this user DescribeConfigs on the topic" in error
    cli("load t.kafka copy")
    assert "was saved without its configs" in cli.remarks
    cli("load t.kafka")
    assert "without its configs" not in cli.remarks
