"""`--brokers N` names the settings that it ignores, and starts anyway."""

import re

import pytest

from pykbroker.broker.node.plan import Plan

pytestmark = pytest.mark.slow
MECHANISMS = "sasl.enabled.mechanisms"


def test_up_names_each_dropped_setting_of_each_source_once(cli, make_project, monkeypatch):
    shop = make_project(text='[settings]\n"log.dirs" = "records"\n"num.partitions" = 2\n')
    (shop / "kafka.properties").write_text("listeners=PLAINTEXT://localhost:0\nmetadata.log.dir=metadata\n")
    monkeypatch.setenv("KAFKA_NODE_ID", "7")
    output = cli(shop, "up --port 0 --brokers 1 --config kafka.properties")
    assert sorted(re.findall(r"([\w.]+)(?::\d+)?: --brokers ignores (.*)", output)) == [
        ("KAFKA_NODE_ID", "node.id; it sets this for each node"),
        ("kafka.properties", "listeners; use --host, --port, --tls and --user instead"),
        ("kafka.properties", "metadata.log.dir; use --data-dir instead"),
        ("pykbroker.toml", "log.dirs; use --data-dir instead"),
    ]
    assert not (shop / "records").exists()
    assert not (shop / "metadata").exists()


def test_users_and_mechanisms_that_the_option_replaces_are_named():
    users, mechanisms = (f"listener.name.sasl_plaintext.{name}" for name in ("plain.sasl.jaas.config", MECHANISMS))
    security = dict.fromkeys((users, mechanisms, "super.users"), "")
    plan = Plan("data", 2, "localhost", 0, protocol="SASL_PLAINTEXT", security=security)
    assert list(plan.dropped([users, MECHANISMS, "super.users", "num.partitions"])) == [users, MECHANISMS]
