"""Stores which listeners each generated id has, so that a broker that returns without its data gets its id again.

The file is a JSON object with ids as values. A key is a broker's addresses, or any other text for an id that is taken.
"""

import json
from collections.abc import Collection, Mapping
from itertools import count
from pathlib import Path

from pykbroker.broker.log.files import Files
from pykbroker.image.zookeeper.link import Address

FIRST_GENERATED_ID = 1001  # reserved.broker.max.id + 1


def generated(brokers: Mapping[int, list[Address]]) -> dict[int, list[Address]]:
    """Leaves out the ids from broker.id settings, which another broker must never get."""
    return {broker_id: addresses for broker_id, addresses in brokers.items() if broker_id >= FIRST_GENERATED_ID}


class BrokerIds:
    """All methods raise OSError."""

    def __init__(self, file: Path) -> None:
        self._file = file

    def find(self, addresses: list[Address]) -> int | None:
        return self._read().get(json.dumps(addresses))

    def unused(self, others: Collection[int | None]) -> int:
        used = {*others, *self._read().values()}
        return next(broker_id for broker_id in count(FIRST_GENERATED_ID) if broker_id not in used)

    def store(self, brokers: Mapping[int, list[Address]]) -> None:
        """Replaces the addresses of these brokers."""
        ids = before = self._read()
        for broker_id, addresses in generated(brokers).items():
            key = json.dumps(addresses)
            earlier = ids.get(key, broker_id)
            ids = {name: number for name, number in ids.items() if number != broker_id} | {key: broker_id}
            if earlier != broker_id:
                ids[f"replaced {earlier}"] = earlier
        if ids != before:
            Files().write_atomically(str(self._file), json.dumps(ids).encode())

    def _read(self) -> dict[str, int]:
        return json.loads(self._file.read_text()) if self._file.exists() else {}
