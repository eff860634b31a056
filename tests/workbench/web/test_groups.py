"""The group and flow endpoints, with real consumers."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient

from tests.support.group_clients import create, fill, fresh, member, settings, stopped_group
from tests.support.http_broker import served
from tests.support.waiting import eventually


@pytest.fixture(scope="module")
def api():
    with served() as broker:
        stopped_group(broker, "planned", 6, 2)
        yield broker


def move(api, name, to):
    api.call("groups/offsets", name=name, offsets=api.get("groups/plan", name=name, to=to)["offsets"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("asked", "moves"),
    [
        ({"to": " Start "}, [(0, 6, 0), (0, 2, 0)]),
        ({"to": "end"}, [(10, 0, 4), (10, 0, 8)]),
        ({"to": "-7"}, [(3, 3, 0), (3, 0, 1)]),
        ({"to": "99", "topic": "planned", "partition": 1}, [(10, 0, 8)]),
        ({"to": "2099-01-01T14:04", "utc_offset": 7200}, [(4, 2, 0), (4, 0, 2)]),
        ({"to": "2099-01-01T14:04"}, [(10, 0, 4), (10, 0, 8)]),
    ],
)
def test_reset_plan_counts_reread_and_skipped_records(api, asked, moves):
    plan = api.get("groups/plan", name="planned", **asked)
    assert [(one["new"], one["again"], one["skipped"]) for one in plan["moves"]] == moves
    assert fresh(api, "planned")["lag"] == 12


@pytest.mark.parametrize(
    ("path", "body", "status", "words"),
    [
        ("/plan?name=planned&to=soon", None, 400, "not a position"),
        ("/plan?name=planned&to=end&partition=2", None, 409, "no partition 2"),
        ("/plan?name=planned&to=end&topic=typo", None, 409, "no topic 'typo'"),
        ("/detail?name=typo", None, 409, "no group 'typo'"),
        ("?skip=-1", None, 400, "skip must be"),
        ("/offsets", {"name": "planned", "offsets": {"planned": {0: -1}}}, 400, "0 or more"),
        ("/offsets", {"name": "planned", "offsets": {"planned": {0: 0, 7: 0}}}, 409, "no partition 7"),
    ],
)
def test_invalid_request_is_rejected_and_changes_nothing(api, path, body, status, words):
    code, answer = api.ask(f"/api/groups{path}", body, method="POST" if body else "GET")
    assert (code, words in answer["message"]) == (status, True), answer
    assert fresh(api, "planned")["lag"] == 12


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["classic", "consumer"])
def test_a_group_is_changed_only_while_it_has_no_members(api, kind):
    stopped_group(api, kind, 10)
    move(api, kind, "-3")
    with member(api, kind, kind, group_protocol=kind) as consumer:
        assert consumer.poll(60).offset() == 7
        assert fresh(api, kind)["partitions"][0]["clients"] == [f"{kind}-1"]
        assert api.get("groups", match=kind.upper(), kind=kind)["total"] == 1
        for path, more in (("offsets", {"offsets": {kind: {0: 0}}}), ("delete", {})):
            status, answer = api.ask(f"/api/groups/{path}", {"name": kind, **more})
            assert (status, answer["message"].endswith(f"Stop {kind}-1 first.")) == (409, True)
    eventually(lambda: not fresh(api, kind)["members"])
    shown = {kind: api.get("groups/preview", name=kind)["basis"]}
    api.call("groups/check_preview", shown=shown)
    api.call("groups/delete", name=kind)
    assert "has been deleted since" in api.ask("/api/groups/check_preview", {"shown": shown})[1]["message"]
    assert api.get("groups", match=kind) == {"total": 0, "groups": []}


@pytest.mark.slow
def test_share_group_receives_records_again_after_a_reset(api):
    create(api, "jobs", partitions=1)
    fill(api, "jobs", 1)
    with member(api, "workers", "jobs", shares=True):
        eventually(lambda: fresh(api, "workers").get("members"))
    eventually(lambda: not fresh(api, "workers")["members"])
    api.call("groups/offsets", name="workers", offsets={"jobs": {0: 6}})
    group = eventually(lambda: (found := fresh(api, "workers"))["lag"] and found)
    assert (group["type"], group["lag"], group["partitions"][0]["offset"]) == ("share", 4, 6)
    with member(api, "workers", "jobs", shares=True) as worker:
        assert eventually(lambda: [one.offset() for one in worker.poll(1)]) == [6, 7, 8, 9]
        worker.commit_sync(60)
        eventually(lambda: fresh(api, "workers")["lag"] == 0)
        assert fresh(api, "workers")["partitions"][0]["clients"] == ["workers-1"]


@pytest.mark.slow
def test_flow_prefers_topics_with_problems_or_traffic():
    with served() as api:
        create(api, *(f"quiet-{number}" for number in range(300)), "used", partitions=1)
        assert api.get("flow")["more"]["topics"] == 301 - 14
        fill(api, "used", 1)
        with member(api, "lost", "typo", group_protocol="consumer"), closing(Consumer(settings(api, "cat"))) as cat:
            cat.assign([TopicPartition("used", 0, 0)])
            assert cat.poll(60).offset() == 0
            eventually(lambda: fresh(api, "lost").get("health") == "no_topic")
            flow = api.get("flow")
        assert [(one["name"], one["exists"]) for one in flow["topics"][-2:]] == [("typo", False), ("used", True)]
        assert [one["name"] for one in flow["writers"] + flow["readers"]] == ["filler", "cat-1"]
        admin = AdminClient(settings(api))
        admin.delete_topics(["used"])["used"].result(60)
        eventually(lambda: "used" not in [one["name"] for one in api.get("flow")["topics"]])


@pytest.mark.slow
def test_offsets_are_set_after_the_coordinator_was_killed():
    with served("--brokers", "3") as api:
        stopped_group(api, "orphan", 5, 5, 5)
        killed = eventually(lambda: fresh(api, "orphan"))["coordinator"]
        api.call("kill", id=killed)
        eventually(lambda: (group := fresh(api, "orphan")).get("lag") == 15 and group["coordinator"] != killed)
        api.call("groups/offsets", name="orphan", offsets={"orphan": {0: 0}})
        eventually(lambda: fresh(api, "orphan").get("lag") == 20)


@pytest.mark.parametrize(
    ("query", "message"),
    [("&by=x", 'by: expected integer, got "x"'), ("", "the request needs by")],
)
def test_an_invalid_argument_is_named_as_the_request_has_it(api, query, message):
    assert api.ask(f"/api/groups/plan_shift?name=planned{query}", method="GET")[1]["message"] == message
