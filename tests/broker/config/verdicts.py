"""Reads kafka_verdicts.json, which records whether Kafka starts with given settings.

`alone` holds boundary and invalid values of single configs, and `together` holds combinations of related settings.
compat_tests/java/test_settings.py checks all of them against Kafka again.
"""

import json
from collections.abc import Iterator
from pathlib import Path

# A node that is broker and controller.
NODE = {
    "process.roles": "broker,controller",
    "node.id": "1",
    "listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "1@localhost:9093",
}


def verdicts() -> Iterator[tuple[dict[str, str], bool]]:
    """Yields (settings added to NODE, whether Kafka accepts them)."""
    table = json.loads(Path(__file__).with_name("kafka_verdicts.json").read_text(encoding="utf-8"))
    for name, values in table["alone"].items():
        for verdict in ("accepted", "refused"):
            for value in values[verdict]:
                yield {name: value}, verdict == "accepted"
    yield from table["together"]
