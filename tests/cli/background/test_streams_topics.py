"""A project leaves the topics of Kafka Streams to Streams, and reports only the topics that it has created."""

import json

import pytest

from pykbroker.cli.background.folder import DECLARED, Folder
from pykbroker.testing import KafkaBroker

pytestmark = pytest.mark.slow

TYPED = """[topics.app-counts-changelog]
value_type = "long"
[topics.app-by-user-repartition]
key_type = "long"
[topics.own-changelog]
value_type = "long"
partitions = 2
[topics.totals]
value_type = "long"
"""
CREATED = {"own-changelog", "totals"}


def topics(cli, shop):
    return {topic["name"] for topic in cli.json(shop, "topics")}


def test_no_start_creates_a_topic_of_streams_that_declares_only_types(cli, make_project):
    shop = make_project(text=TYPED)
    for line in ("up --port 0", "apply", "reset --yes"):
        cli(shop, line)
        cli(shop, "consume app-counts-changelog -e", None)
        assert (topics(cli, shop), cli.json(shop, "status")["differences"]) == (CREATED, [])
    with KafkaBroker(project=shop / "pykbroker.toml") as kafka:
        assert set(kafka.topics()) == CREATED
        kafka.create_topic("app-counts-changelog", settings={"cleanup.policy": "compact"})
        kafka.produce("app-counts-changelog", (5).to_bytes(8), key=b"k")
        assert kafka.records("app-counts-changelog")[0].decoded == 5


def test_apply_forgets_a_topic_that_the_project_did_not_create(cli, make_project):
    shop = make_project(text="[topics.by-start]\n")
    cli(shop, "up --port 0")
    cli(shop, "topics create foreign")
    (shop / "pykbroker.toml").write_text("[topics.by-start]\n[topics.by-apply]\n[topics.foreign]\npartitions = 2\n")
    cli(shop, "apply")
    cli(shop, "restart")
    (shop / "pykbroker.toml").write_text("")
    left = {(each["kind"], each["name"]) for each in cli.json(shop, "apply", 1)["differences"]}
    assert left == {("undeclared_topic", "by-start"), ("undeclared_topic", "by-apply")}


def test_a_changelog_that_an_earlier_release_has_noted_is_forgotten(cli, make_project):
    shop = make_project(text="[topics.app-counts-changelog]\npartitions = 1\n")
    cli(shop, "up --port 0")
    assert "app-counts-changelog" in json.dumps(Folder(str(shop / "pykbroker.toml")).read(DECLARED))
    for text in (TYPED, TYPED.split("\n", 2)[2]):
        (shop / "pykbroker.toml").write_text(text)
        assert "matches its project" in cli(shop, "apply")
