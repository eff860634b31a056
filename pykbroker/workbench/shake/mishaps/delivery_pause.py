"""delivery-pause: after one batch, a topic delivers nothing for some seconds."""

from math import inf

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.shake.mishaps.delivery import DeliveryMishap


class DeliveryPause(DeliveryMishap):
    SECONDS = 3.0
    WHY = "Kafka does this during a leader election, or when a quota is exceeded."
    REMEDY = "Do not take an empty poll for the end of the topic. Compare the position with the end offset instead."
    _ends = inf

    @property
    def is_over(self) -> bool:
        return MACHINE.monotonic() >= self._ends

    def allowed(self, partition: TopicPartition, offset: int, records: bytes) -> bytes:
        if self._ends != inf:
            return b""
        self._ends = MACHINE.monotonic() + self.seconds
        return self.first_part(records, offset)

    def on_held(self, exchange: LoggedExchange) -> None:
        pause = words.duration(self.seconds)
        self.reach(exchange, f'"{self.topic}" delivered one {self.unit}, and then none for {pause}.')
