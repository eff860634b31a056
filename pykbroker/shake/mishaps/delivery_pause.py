"""delivery-pause: after one batch, a topic delivers nothing for some seconds."""

from math import inf

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.ids import TopicPartition
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.shake.mishaps.delivery import DeliveryMishap
from pykbroker.text import words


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
