"""Dynamic topic and broker configs take effect without a restart. --oracle runs the same tests on Kafka."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from compat_tests.disk.handover import SETTINGS, asking
from compat_tests.disk.live_configs import CASES, Case, Live
from compat_tests.disk.restartable import Restartable, restartable
from pykbroker.broker.config.definitions import BROKER as BROKER_CONFIGS
from pykbroker.broker.config.definitions import TOPIC as TOPIC_CONFIGS
from pykbroker.broker.config.definitions import TOPIC_SYNONYMS
from tests.support.requests.configs import BROKER, DELETE, DONE, NODE, SET, TOPIC, incremental
from tests.support.waiting import eventually

OFTEN = {
    **SETTINGS,
    "log.retention.check.interval.ms": "50",
    "log.initial.task.delay.ms": "50",
    "log.flush.interval.ms": str(2**63 - 1),
    "log.flush.scheduler.interval.ms": "50",
    "log.flush.offset.checkpoint.interval.ms": "50",
    "log.cleaner.backoff.ms": "50",
}
LEVELS = {"topic": None, "all brokers": (BROKER, ""), "this broker": (BROKER, NODE)}
# Only a few configs are tested per broker. That level differs from the cluster level only in precedence.
FOR_THIS_BROKER = ("segment.bytes", "retention.ms", "max.message.bytes")
SINCE_4_4 = ("max.decompressed.message.bytes",)
# Tested elsewhere: configs for replication, tiered storage and dead letter queues.
ELSEWHERE = {
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    "remote.storage.enable",
    "remote.log.copy.disable",
    "remote.log.delete.on.disable",
    "local.retention.bytes",
    "local.retention.ms",
    "remote.copy.lag.bytes",
    "remote.copy.lag.ms",
    "errors.deadletterqueue.group.enable",
    "internal.segment.bytes",
}


@pytest.fixture(scope="module")
def broker(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Restartable]:
    folder: Path = tmp_path_factory.mktemp("live")
    with restartable(request, folder, OFTEN) as broker:
        yield broker


@pytest.fixture
def live(broker: Restartable) -> Iterator[Live]:
    with asking(broker.bootstrap) as asker:
        yield Live(asker, broker.data_dir, time.time_ns() // 1_000_000)


def test_every_storage_config_has_a_case() -> None:
    assert {case.name for case in CASES} == set(TOPIC_CONFIGS) - ELSEWHERE
    assert all(case.broker_name in TOPIC_SYNONYMS[case.name] for case in CASES)
    assert all(BROKER_CONFIGS[case.broker_name][3] for case in CASES), "each of them is dynamic"


@pytest.mark.parametrize(
    ("case", "level"),
    [
        pytest.param(
            *(case, level), id=f"{case.name}-{level}", marks=[pytest.mark.since_4_4] if case.name in SINCE_4_4 else []
        )
        for case in CASES
        for level in LEVELS
        if level != "this broker" or case.name in FOR_THIS_BROKER
    ],
)
def test_config_change_takes_effect_without_a_restart(live: Live, case: Case, level: str) -> None:
    """A topic with its own value is not affected."""
    asker, key = live.asker, case.name.replace(".", "_")
    own = {} if level == "topic" else {key: case.default}
    changed = asker.create(1, **case.settings)
    control = asker.create(1, **{**case.settings, **own})
    kind, name = LEVELS[level] or (TOPIC, changed.name)
    config = case.name if kind == TOPIC else case.broker_name
    if case.before is not None:
        assert incremental(asker, kind, name, (config, SET, case.before)) == DONE
        if level == "topic":
            assert incremental(asker, TOPIC, control.name, (config, SET, case.before)) == DONE
        settle(live)
    assert not case.shows(live, control)
    if case.name.startswith("compression."):
        case.shows(live, changed)  # records the size at the old compression level
    assert incremental(asker, kind, name, (config, SET, case.value)) == DONE
    eventually(lambda: case.shows(live, changed), bool)
    assert not case.shows(live, control)
    if level != "topic":
        assert incremental(asker, kind, name, (config, DELETE, None)) == DONE
        settle(live)


def settle(live: Live) -> None:
    """Waits until earlier config changes have reached the broker, by creating and deleting a topic."""
    live.asker.delete(live.asker.create())
