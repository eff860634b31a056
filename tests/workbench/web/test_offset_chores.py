"""The endpoints that shift and delete offsets, and that preview a glob."""

from types import SimpleNamespace

import pytest

from pykbroker.workbench.admin.groups import describe_group
from pykbroker.workbench.web.api.groups.changing import delete_topic_offsets, plan_offsets, plan_shift, set_offsets
from pykbroker.workbench.web.api.groups.listing import groups
from pykbroker.workbench.web.api.groups.matching import matching_groups
from pykbroker.workbench.web.api.topics.changing import list_matching_topics
from pykbroker.workbench.web.diagnostics.status import _about_group
from tests.support.group_clients import member, stopped_group, write_transactions
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def api(kafka):
    return SimpleNamespace(bootstrap=kafka.bootstrap_servers)


def figures(plan):
    return [(*move[:7], move.if_committed) for move in plan.moves]


def test_a_shift_counts_records_and_leaves_partitions_without_an_offset(kafka, api):
    kafka.create_topic("t", 2)
    write_transactions(api, "t", "commit", "abort", "commit", "commit")
    kafka.wait_for_records("t", 3)
    stopped_group(api, "g", 1, topic="t")
    plan = kafka._call(plan_shift, "g", 1)
    assert figures(plan) == [("t", 0, 1, 3, 0, 1, True, (0, 0, True))]
    plan = kafka._call(plan_shift, "g", 2)
    assert figures(plan) == [("t", 0, 1, 5, 0, 2, True, (0, 1, True))]
    assert "no committed offset in t-1" in plan.warnings[0]
    kafka._call(set_offsets, "g", plan.offsets)
    assert kafka.committed("g", "t") == {0: 5}
    assert figures(kafka._call(plan_offsets, "g", "start", "t", 0)) == [("t", 0, 5, 0, 3, 0, True, (2, 0, True))]
    plan = kafka._call(plan_shift, "g", -4, "t", 0)
    assert figures(plan) == [("t", 0, 5, 0, 3, 0, True, (2, 0, True))]
    assert "stops at the start" in plan.warnings[0]
    with pytest.raises(LookupError, match="no committed offset to shift"):
        kafka._call(plan_shift, "g", 1, "t", 1)


def test_only_the_offsets_of_an_unsubscribed_topic_are_deleted(kafka, api):
    for topic in "old", "new":
        kafka.create_topic(topic)
        stopped_group(api, "g", 0, topic=topic)
    with member(api, "g", "new", group_protocol="consumer"):
        eventually(lambda: [row[:3] for row in kafka._call(matching_groups, "?")] == [("g", 1, None)])
        assert kafka._call(matching_groups, "?", "share") == []
        [summary] = kafka._call(groups).groups
        assert (list(summary.topics), summary.former_topics) == (["new"], ["old"])
        group = eventually(lambda: kafka._call(describe_group, "g"), lambda group: group.members[0].partitions)
        assert list(_about_group(group, {}))[-3:-1] == ["1 partition of new", "offsets for old"]
        kafka._call(delete_topic_offsets, "g", "old")
        for topic, problem in ("old", "no offsets for old"), ("new", "subscribes to new"):
            with pytest.raises(LookupError, match=problem):
                kafka._call(delete_topic_offsets, "g", topic)
    assert (kafka.committed("g", "old"), kafka.committed("g", "new")) == ({}, {0: 0})


def test_a_glob_leaves_out_internal_topics_and_warns_of_side_effects(kafka, api):
    for name, policy in ("_schemas", "compact"), ("compacted", "compact"), ("open", "delete"), ("plain", "delete"):
        kafka.create_topic(name, settings={"cleanup.policy": policy})
    write_transactions(api, "open", "open")
    compacted, unfinished, plain = kafka._call(list_matching_topics, "*")
    assert "compacted is compacted" in compacted.warnings[0]
    assert "open has an open transaction" in unfinished.warnings[0]
    assert plain[:3] == ("plain", (0, True, 0), [])


def test_the_kit_resets_the_offsets_of_a_stopped_group(kafka, api):
    stopped_group(api, "g", 3, 4)
    for to, offset in ("end", 10), (-2, 8), (5, 5), ("@0", 0), (99, 10):
        kafka.reset_offsets("g", "g", to)
        assert kafka.committed("g", "g") == {0: offset, 1: offset}
    for group, topic, problem in ("typo", "g", "no group 'typo'"), ("g", "typo", "no topic"):
        with pytest.raises(LookupError, match=problem):
            kafka.reset_offsets(group, topic)
    with member(api, "g", "g", group_protocol="consumer"):
        eventually(lambda: kafka._call(describe_group, "g").members)
        with pytest.raises(LookupError, match="has 1 active member"):
            kafka.reset_offsets("g", "g")
    assert kafka.committed("g", "g") == {0: 10, 1: 10}
