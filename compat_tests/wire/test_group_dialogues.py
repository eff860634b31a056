"""Replays recorded group coordinator exchanges over a socket. Every response must match Apache Kafka 4.4.0's."""

from pathlib import Path

import pytest
import trio

from tests.broker.coordinator.group.dialogues import SETTINGS
from tests.broker.coordinator.group.record_dialogues import record
from tests.broker.coordinator.group.recorded import ANSWERS
from tests.support.brokers import pykbroker

pytestmark = pytest.mark.own_broker


def test_every_recorded_exchange_gets_kafkas_responses(tmp_path: Path) -> None:
    settings = [f"{key}={value}" for key, value in SETTINGS.items()]
    with pykbroker(tmp_path / "data", *settings) as broker:
        host, _, port = broker.bootstrap.rpartition(":")
        answers = trio.run(record, host, int(port), list(ANSWERS))
    for name, lines in answers.items():
        assert lines == ANSWERS[name], name
