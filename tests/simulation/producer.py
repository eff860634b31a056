"""The idempotent producer of the workloads and of the verdict."""

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from tests.simulation.client import NEWEST, Client
from tests.simulation.ledger import Transaction, Write
from tests.simulation.records import produce

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation


class Producer:
    """An idempotent producer that repeats each batch until it is acknowledged, and records it in the ledger."""

    def __init__(self, simulation: Simulation, name: str) -> None:
        self.client, self.name = Client(simulation, name), name
        self.id = self.epoch = -1
        self.transactional_id: str | None = None
        self.transaction: Transaction | None = None
        self.produce_version = self.client.random.choice((7, 9, NEWEST))
        self.sequences: Counter[TopicPartition] = Counter()
        self._simulation = simulation

    async def init(self) -> Producer:
        response = await self.client.to_any(InitProducerIdRequest(transactional_id=None), version=4)
        self.id, self.epoch = response.producer_id, response.producer_epoch
        return self

    async def send(self, tp: TopicPartition, texts: Sequence[bytes] = ()) -> list[Write]:
        """Writes a batch with `texts`, or with a few random records."""
        random, ledger = self.client.random, self._simulation.ledger
        texts = texts or [b"x" * random.choice((0, 20, 150)) for _ in range(random.randint(1, 4))]
        writes = [ledger.new_write(tp, self.name, b"%d" % random.randrange(8), t, self.transaction) for t in texts]
        own = {"producer_id": self.id, "producer_epoch": self.epoch, "base_sequence": self.sequences[tp]}
        records = [(write.key, write.value) for write in writes]
        offset = await produce(self.client, tp, records, self.produce_version, self.transactional_id, **own)
        self.sequences[tp] += len(writes)
        self.client.note(f"record {writes[0].number} and {len(writes) - 1} more are at offset {offset} of {tp}")
        self._simulation.counts["acknowledged records"] += len(writes)
        for delta, write in enumerate(writes):
            self._simulation.report(*ledger.place(write, offset + delta))
        return writes
