"""Compares every response of the group handlers with that of Apache Kafka 4.4.0, field by field."""

import pytest
import trio
import trio.testing

import tests.broker.coordinator.group.consumer.dialogues
import tests.broker.coordinator.group.streams.dialogues  # noqa: F401 - makes more of them
from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.consumer import patterns
from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
from pykbroker.clock import SystemClock
from pykbroker.ids import Uuid
from tests.broker.coordinator.group.dialogues import DIALOGUES, SETTINGS, TOPICS
from tests.broker.coordinator.group.recorded import ANSWERS
from tests.broker.coordinator.group.speakers import FakeServices, LocalSpeaker
from tests.broker.coordinator.memory_log import MemoryLog

TOPIC_IDS = {name: Uuid(15 * b"\1" + bytes([index])) for index, name in enumerate(TOPICS)}


def test_every_dialogue_has_a_recording() -> None:
    assert set(ANSWERS) == set(DIALOGUES)


@pytest.mark.parametrize("name", list(ANSWERS))
async def test_responses_match_kafka(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(patterns, "_BUDGET", 60)  # resolve patterns before the next request, even on a slow machine
    config = BrokerConfig()
    for key, value in SETTINGS.items():
        setattr(config, key.replace(".", "_"), int(value))
    service = GroupCoordinatorService(config, SystemClock(), MemoryLog(), image=lambda: broker.image)
    broker = FakeServices(config, service, TOPIC_IDS)
    for partition in range(config.offsets_topic_num_partitions):
        service.on_elected(partition, 0)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(service.runtime.run)
        speaker = LocalSpeaker(nursery, broker, f"{name}-local", TOPIC_IDS)
        await DIALOGUES[name](speaker)
        nursery.cancel_scope.cancel()
    for ours, kafkas in zip(speaker.lines, ANSWERS[name], strict=True):
        assert ours == kafkas
