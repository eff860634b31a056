"""In ZooKeeper mode, an edit of min.insync.replicas applies, unless the cluster has stored a value."""

import pytest

from pykbroker.broker.controller.election.election_rules import elr_enabled
from pykbroker.broker.node.broker import Broker
from tests.broker.node.test_broker import config_of

ZOOKEEPER = {"zookeeper_connect": "zookeeper"}


async def min_isr_after_start(folder, **settings):
    broker = Broker(config_of(folder, **settings))
    await broker.run(lambda *_: broker.stop())
    assert elr_enabled(broker.image)
    return broker.config.min_insync_replicas


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [(ZOOKEEPER, ZOOKEEPER, 2), ({}, ZOOKEEPER, 1), ({}, {}, 1)],
    ids=["new data", "stored value", "KRaft"],
)
async def test_an_edited_minimum_isr(first, second, expected, tmp_path):
    assert await min_isr_after_start(tmp_path, **first) == 1
    assert await min_isr_after_start(tmp_path, **second, min_insync_replicas="2") == expected
