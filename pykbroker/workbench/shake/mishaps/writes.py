"""The base class of the mishaps that fail Produce requests."""

from collections.abc import Iterator
from typing import Any, ClassVar

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.mishaps.spec import Spec
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import Recorder, batch_headers, produced
from pykbroker.workbench.shake.runs.inference import feeds_a_service, is_output_of, roles_of

ACKS_ALL = -1
_MAX_BACKOFF_SECONDS = 5.0
_Writer = tuple[TopicPartition, int, int]  # with the producer's id and epoch


def confirmed_topics(history: History) -> list[str]:
    """Returns the topics that clients have written with acks, outputs first. With acks=0, a failure goes unnoticed."""
    confirmed = {write.partition.topic for write in history.writes if write.acks and write.error is None}
    outputs = roles_of(history).outputs
    return sorted((topic for topic in history.topics if topic in confirmed), key=lambda topic: topic not in outputs)


class WriteMishap(Mishap, Fail):
    """Begins at the request with the topic's `nth` record. Requests are not counted, because batching varies."""

    KEYS: ClassVar[tuple[int, ...]] = (ApiKey.PRODUCE,)
    OPTIONS: ClassVar[tuple[str, ...]] = ("topic", "nth")
    FAILS_WITHOUT_ACKS: ClassVar[bool] = False
    MISSED = "no producer with acks=1 or acks=all wrote that record"

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        for topic in confirmed_topics(history):
            yield {"topic": topic, "nth": 1}
            # An idempotent producer handles a failure of its last write as it handles that of its first.
            if len(writes := history.accepted_writes(topic)) > 1 and not writes[-1].is_idempotent:
                yield {"topic": topic, "nth": history.written[topic]}

    @classmethod
    def objection(cls, kit: LocalCluster, spec: Spec) -> str | None:
        if spec.topic is not None and feeds_a_service(kit.part(Recorder).history, spec.topic):
            return f"the producer of {spec.topic} seems to belong to the test"
        return None

    @classmethod
    def may_strike(cls, history: History, option: str, name: str) -> bool:
        return history.declared is None or is_output_of(history.declared, name)

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.topic: str | None = None  # set when the mishap begins
        self._gaps: dict[_Writer, int] = {}  # the lowest rejected sequence that has not been sent again

    def due_topic(self, exchange: LoggedExchange, request: Any) -> str | None:
        """Returns the topic at which the mishap begins with this request."""
        if self.topic is not None or not (request.acks or (self.FAILS_WITHOUT_ACKS and self.history.declared)):
            return None
        counts = self.history.written.copy()
        for partition, data in produced(exchange, request):
            counts[partition.topic] += sum(header.record_count for header in batch_headers(data))
            if counts[partition.topic] >= (self.spec.nth or 1) and self.is_addressed("topic", partition.topic):
                return partition.topic
        return None

    async def reject(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        """Fails the request's entries for the topic without writing them, and serves the others."""
        self.match = self.match._replace(topic=self.topic)
        self.set_error(rejection_for(request))
        for key, sequence in self._sequences(exchange, request):
            self._gaps[key] = min(sequence, self._gaps.get(key, sequence))
        return await Fail.act(self, exchange, request, serve)

    def skips_rejected(self, exchange: LoggedExchange, request: Any) -> bool:
        """Returns whether an idempotent producer has sent this request before the retry of a rejected one.

        The failure lasts for such requests. A broker accepts any first sequence of a producer that it does not know, so
        otherwise even idempotence would not keep the order, and no application could pass.
        """
        if MACHINE.monotonic() > self.reached_at + self.seconds + _MAX_BACKOFF_SECONDS:
            return False  # The producer has given up on the rejected request.
        return any(sequence > self._gaps.get(key, sequence) for key, sequence in self._sequences(exchange, request))

    async def accept(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        for key, _ in self._sequences(exchange, request):
            self._gaps.pop(key, None)
        return await serve(request)

    def has_topic(self, exchange: LoggedExchange, request: Any) -> bool:
        return bool(request.acks) and any(partition.topic == self.topic for partition, _ in produced(exchange, request))

    def _sequences(self, exchange: LoggedExchange, request: Any) -> Iterator[tuple[_Writer, int]]:
        for partition, data in produced(exchange, request):
            for header in batch_headers(data)[:1]:
                if partition.topic == self.topic and header.has_producer_id:
                    yield (partition, header.producer_id, header.producer_epoch), header.base_sequence

    @property
    def awaits_retry(self) -> bool:
        failed = set()
        for write in self.history.writes:
            if write.partition.topic == self.topic:
                if write.error and write.acks:
                    failed.add(write.batch)
                else:
                    failed.discard(write.batch)
        return bool(failed)


def rejection_for(request: Any) -> ErrorCode:
    """Kafka checks min.insync.replicas only for acks=all. Other writes are rejected while the leader changes."""
    return ErrorCode.NOT_ENOUGH_REPLICAS if request.acks == ACKS_ALL else ErrorCode.NOT_LEADER_OR_FOLLOWER
