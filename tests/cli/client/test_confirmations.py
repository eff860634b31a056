"""A confirmed change applies only to the state that its preview has shown, in the commands and in the page's API."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition

from pykbroker.cli.client import groups, topics
from pykbroker.cli.client.changing import topics as changing_topics
from pykbroker.cli.main import main
from pykbroker.workbench.client import offsets
from tests.support.group_clients import create, fill, fresh, settings, stopped_group
from tests.support.http_broker import served
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def api():
    with served() as broker:
        yield broker


@pytest.fixture
def command(api, capfd, monkeypatch):
    """Runs a command and returns its output. `meanwhile` runs while the question is open, which is then confirmed."""

    def run(line, code=0, meanwhile=lambda: None):
        for module in (groups, topics, changing_topics):
            monkeypatch.setattr(module, "confirm", lambda options, question: meanwhile())
        actual = main([*line.split(), "-b", api.bootstrap, "--timeout", "60"])
        output = "".join(capfd.readouterr())
        assert actual == code, output
        return output

    return run


def committed(api, group):
    with closing(Consumer(settings(api, group))) as consumer:
        return consumer.committed([TopicPartition(group, 0)], 60)[0].offset


@pytest.mark.parametrize(("name", "move", "result"), [("shifted", "--shift-by 1", 9), ("reset", "--to 5", 5)])
def test_the_command_rejects_a_move_after_a_commit_but_not_after_new_records(api, command, name, move, result):
    stopped_group(api, name, 2)
    output = command(f"groups reset {name} {move}", 1, lambda: stopped_group(api, name, 8, topic=name))
    assert ("from 2 to 8" in output, committed(api, name)) == (True, 8)
    command(f"groups reset {name} {move}", 0, lambda: fill(api, name, 1))
    assert committed(api, name) == result


def test_the_page_rejects_a_shift_after_a_commit_but_not_after_new_records(api):
    def planned():
        plan = api.get("groups/plan_shift", name="page", by=1)
        return {"name": "page", "offsets": plan["offsets"], "shown": plan["moves"]}

    stopped_group(api, "page", 2)
    outdated = planned()
    stopped_group(api, "page", 8, topic="page")
    status, response = api.ask("/api/groups/offsets", outdated)
    assert (status, "from 2 to 8" in response["message"], committed(api, "page")) == (409, True, 8)
    current = planned()
    fill(api, "page", 1)
    api.call("groups/offsets", **current)
    assert committed(api, "page") == 9


def test_an_interrupted_shift_says_that_it_may_have_happened(api, command, monkeypatch):
    def commit_and_interrupt(*arguments):
        offsets.commit(*arguments)
        raise KeyboardInterrupt

    stopped_group(api, "interrupted", 2)
    monkeypatch.setattr(groups, "commit", commit_and_interrupt)
    assert "may have moved" in command("groups reset interrupted --shift-by 1 -y", 130)
    assert committed(api, "interrupted") == 3


def test_a_change_is_rejected_while_a_consumer_with_assign_would_undo_it(api, command):
    stopped_group(api, "assigned", 2, 2)
    with closing(Consumer(settings(api, "assigned", enable_auto_commit=False))) as consumer:
        consumer.assign([TopicPartition("assigned", 0)])
        record = consumer.poll(60)
        command("groups reset assigned --to 1 -y")  # so far it may be a tool that only reads
        consumer.commit(record, asynchronous=False)
        assert "Stop assigned-1 first" in command("groups reset assigned --to start -y", 1)
        status, response = api.ask("/api/groups/offsets", {"name": "assigned", "offsets": {"assigned": {0: 0}}})
        assert (status, "assign()" in response["message"], committed(api, "assigned")) == (409, True, 3)
        for options in "", "--force", "--topic assigned":
            assert "Stop assigned-1 first" in command(f"groups delete --match assigned {options} -y", 1)
        assert "Stop assigned-1 first" in api.get("groups/matching", glob="assigned")[0]["obstacle"]
        for path, more in ("delete", {}), ("delete_offsets", {"topic": "assigned"}):
            assert "assign()" in api.ask(f"/api/groups/{path}", {"name": "assigned", **more})[1]["message"]
        command("groups reset assigned -p 1 --to start -y")
        consumer.unassign()
        eventually(lambda: main(["groups", "reset", "assigned", "--to", "1", "-y", "-b", api.bootstrap]) == 0)
    eventually(lambda: main(["groups", "reset", "assigned", "--to", "start", "-y", "-b", api.bootstrap]) == 0)
    assert committed(api, "assigned") == 0


def test_a_client_that_has_only_set_offsets_does_not_block_a_reset(api, command):
    stopped_group(api, "tool", 2)
    with closing(Consumer(settings(api, "tool"))) as tool:
        tool.commit(offsets=[TopicPartition("tool", 0, 4)], asynchronous=False)
        command("groups reset tool --to start -y")


@pytest.mark.parametrize("verb", ["delete", "purge"])
def test_topics_are_kept_if_the_glob_matches_others_after_the_question(api, command, verb):
    create(api, f"{verb}-1", partitions=1)
    fill(api, f"{verb}-1", 1)
    output = command(f"topics {verb} --match {verb}-*", 1, lambda: create(api, f"{verb}-2"))
    assert f"now also matches {verb}-2" in output
    assert "Deleted 10 records" in command(f"topics purge {verb}-1")
    fill(api, f"{verb}-1", 1)
    assert command(f"topics {verb} --match {verb}-*", 0, lambda: fill(api, f"{verb}-1", 1)).count("Deleted") == 2


@pytest.mark.parametrize(("name", "options"), [("whole", ""), ("part", "--topic part-1")])
def test_groups_are_kept_if_the_glob_matches_others_after_the_question(api, command, name, options):
    stopped_group(api, f"{name}-1", 2)
    line = f"groups delete --match {name}-* {options}"
    assert f"now also matches {name}-2" in command(line, 1, lambda: stopped_group(api, f"{name}-2", 2))
    assert committed(api, f"{name}-1") == 2
    command(line)


def test_repeated_globs_add_up(api, command):
    for name in "xa", "xb":
        stopped_group(api, name, 2)
    stopped_group(api, "xa,xc", 2, topic="xa")
    assert "no group" in command("groups delete --match nothing --match xb -y", 1)
    assert command("groups delete --match xa,xc --match xb -y").count("Deleted") == 2
    assert fresh(api, "xa")
    assert command("topics delete --match xa --match x[b] -y").count("Deleted") == 2
