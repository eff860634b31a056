"""A dialog changes only what its preview has shown."""

import re

import pytest
from playwright.sync_api import expect

from compat_tests.web.test_topics import press, submit
from tests.support.group_clients import fresh, member, stopped_group
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


def problem(page):
    return page.get_by_role("dialog").get_by_role("alert")


def test_a_shift_shows_a_new_preview_after_a_commit(page, broker):
    stopped_group(broker, "moving", 2)
    eventually(lambda: fresh(broker, "moving"))
    page.goto(f"{broker.url}/#group?name=moving")
    press(page, "Shift offsets")
    expect(page.get_by_role("dialog")).to_contain_text("will skip 1 record")
    stopped_group(broker, "moving", 8, topic="moving")
    submit(page, "Shift offsets")
    expect(problem(page)).to_contain_text("has changed from 2 to 8")
    submit(page, "Shift offsets")
    expect(page.get_by_text("Changed the offsets of moving.")).to_be_visible()
    assert fresh(broker, "moving")["lag"] == 1


def test_a_deletion_by_pattern_sees_stopped_members_and_new_names(page, broker):
    stopped_group(broker, "old-1", 2)
    page.goto(f"{broker.url}/#groups?match=old-")
    with member(broker, "old-1", "old-1"):
        press(page, "Delete by pattern")
        expect(page.get_by_role("dialog")).to_contain_text("1 member")
    stopped_group(broker, "old-2", 2)
    submit(page, "Delete")
    expect(problem(page)).to_contain_text("other groups match now")
    submit(page, "Delete")
    expect(page.get_by_text("Deleted 2 groups.")).to_be_visible()


@pytest.mark.parametrize(
    ("view", "label", "action", "offset", "change"),
    [
        ("groups?match", "Delete by pattern", "Delete", 2, "has been used or created again"),
        ("group?name", "Delete group", "Delete group", 5, "has changed from 2 to 5"),
    ],
)
def test_a_group_that_was_created_again_is_kept(page, broker, view, label, action, offset, change):
    stopped_group(broker, name := f"again-{offset}", 2)
    eventually(lambda: fresh(broker, name))
    page.goto(f"{broker.url}/#{view}={name}")
    press(page, label)
    expect(page.get_by_role("dialog")).to_contain_text(re.compile("matches 1 group|deletes its committed offsets"))
    broker.call("groups/delete", name=name)
    stopped_group(broker, name, offset, topic=name)
    submit(page, action)
    expect(problem(page)).to_contain_text(change)
    assert fresh(broker, name)
    submit(page, action)
    expect(page.get_by_text(re.compile(f"Deleted (1 group|the group {name})"))).to_be_visible()


@pytest.mark.parametrize(("view", "label"), [("topics?match", "Delete by pattern"), ("topic?name", "Delete topic")])
def test_a_topic_that_was_shown_as_empty_is_kept_once_it_has_records(page, broker, view, label):
    name = label.replace(" ", "-")
    broker.call("topics/create", name=name)
    page.goto(f"{broker.url}/#{view}={name}")
    press(page, label)
    expect(page.get_by_role("dialog")).to_contain_text(re.compile("matches 1 topic|its 0 records"))
    broker.call("records/produce", topic=name, value="v")
    submit(page, "Delete")
    expect(problem(page)).to_contain_text("was shown as empty, and now has 1 record")
    submit(page, "Delete")
    expect(page.get_by_text(re.compile(f"Deleted (1 topic|{name})"))).to_be_visible()


def test_a_deletion_by_pattern_reports_a_failed_connection(page, broker):
    stopped_group(broker, "unreached", 2)
    page.goto(f"{broker.url}/#groups?match=unreached")
    press(page, "Delete by pattern")
    expect(page.get_by_role("dialog")).to_contain_text("matches 1 group")
    page.route("**/api/groups/matching*", lambda route: route.abort(), times=1)
    submit(page, "Delete")
    expect(problem(page)).to_contain_text("Nothing was changed. Cannot reach pykbroker")
    submit(page, "Delete")
    expect(problem(page)).to_contain_text("Check the preview")
    submit(page, "Delete")
    expect(page.get_by_text("Deleted 1 group.")).to_be_visible()


def test_a_shift_explains_a_number_that_is_too_large(page, broker):
    stopped_group(broker, "far", 2)
    eventually(lambda: fresh(broker, "far"))
    page.goto(f"{broker.url}/#group?name=far")
    press(page, "Shift offsets")
    page.get_by_label("Shift by").fill("9" * 20)
    expect(page.get_by_role("dialog")).to_contain_text("has too many digits")


def test_allowing_a_deletion_does_not_cover_a_later_edit(page, broker):
    broker.call("topics/create", name="kept")
    page.goto(f"{broker.url}/#topic?name=kept")
    press(page, "Edit configs")
    submit(page, "Save", configs="retention.ms=5000")
    page.get_by_label("Allow records to be deleted").check()
    submit(page, "Save", configs="retention.ms=5000\ncleanup.policy=compact")
    expect(page.get_by_role("dialog")).to_contain_text("cleanup.policy can permanently delete")
    page.get_by_label("Allow records to be deleted").check()
    submit(page, "Save")
    expect(page.get_by_text("Changed 2 configs")).to_be_visible()
