"""The topic that `produce`, `generate` and `load` write to, in any Kafka. The methods raise Failure or ClientError."""

import time
from abc import ABC, abstractmethod
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING

from pykbroker.cli.client import source, topic_facts
from pykbroker.cli.client.connection import Kafka, check, describe
from pykbroker.cli.client.screen import Failure, remark, warn
from pykbroker.cli.client.writer import Writer
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.client.errors import BrokerError, ClientError
from pykbroker.workbench.client.offsets import END, START, list_offsets
from pykbroker.workbench.loading.content import Content
from pykbroker.workbench.loading.destination import MAX_SEARCHED_RECORDS, NewTopic
from pykbroker.workbench.loading.limits import Limits, RecordRejected
from pykbroker.workbench.loading.procedure import write_file
from pykbroker.workbench.serde.partitioners import MURMUR2, Partitioner
from pykbroker.workbench.serde.record import NewRecord, Record
from pykbroker.workbench.state.model import Topic

if TYPE_CHECKING:
    from pykbroker.workbench.loading.target_keys import TargetKeys
    from pykbroker.workbench.registry.transfer.calls import Call

_BROKER_DEFAULT = -1
_AUTO_CREATION = "auto.create.topics.enable"
_DEFAULTS = {"max.message.bytes": "message.max.bytes", "cleanup.policy": "log.cleanup.policy"}  # the broker's names
# Kafka's defaults, which are assumed for a new topic if the broker does not show its configs.
_ASSUMED_RETENTION = {"cleanup.policy": "delete", "retention.ms": "604800000"}


class RemoteTopic(ABC):
    """A Destination, to which each command adds write(). `has_timestamps` says that the records bring their own."""

    _key_advice = "Add the keys to the file, or load it into a topic that is not compacted"

    def __init__(self, kafka: Kafka, options: Namespace, name: str, *, has_timestamps: bool) -> None:
        self.name, self._kafka, self._options, self._has_timestamps = name, kafka, options, has_timestamps
        self._topic = topic_facts.find(kafka, [name]).get(name)
        self.is_new = self._topic is None
        self._configs: dict[str, str] = {}
        self._broker_configs: dict[str, str] = {}
        self.writer: Writer | None = None

    def partitions(self) -> int | None:
        return None if self._topic is None else len(self._topic.partitions)

    def auto_created_partitions(self) -> int | None:
        names = [_AUTO_CREATION, "num.partitions", *_DEFAULTS.values()]
        self._broker_configs = topic_facts.broker_configs(self._kafka, names)
        if self._broker_configs.get(_AUTO_CREATION) == "false":
            raise self._not_auto_created()
        return int(self._broker_configs.get("num.partitions", 0)) or None

    def limits(self, new: NewTopic | None) -> tuple[Limits, int]:
        if new is None:
            self._configs = topic_facts.configs(self._kafka, self.name, with_defaults=True)
        elif new.is_automatic and not self._has_timestamps:
            shown = self._broker_configs
            self._configs = {name: shown[own] for name, own in _DEFAULTS.items() if own in shown}
        else:
            from pykbroker.cli.client.topic_changes import planned_configs

            planned = planned_configs(self._kafka, self.name, new.partitions or 1, new.configs)
            self._configs = _ASSUMED_RETENTION | planned
        return Limits(self._configs), time.time_ns() // 1_000_000

    def may_lift_retention(self) -> bool:
        return False

    def read_keys(self, keys: TargetKeys) -> None:
        if self._topic is None:
            return
        partitions = topic_facts.chosen([self._topic])
        try:
            firsts, lasts = (list_offsets(self._kafka, partitions, end, "read_committed") for end in (START, END))
            for starts, ends in keys.windows({key.partition: (firsts[key], lasts[key]) for key in partitions}):
                for records in self._read(self.name, starts, ends):
                    keys.add(records)
        except (ClientError, Failure) as error:  # the load continues, because a user may only write
            keys.problem = describe(error)

    def holds(self, topic: str, record: NewRecord) -> bool:
        number, timestamp = record.partition, record.timestamp
        if number is None or timestamp is None or timestamp < 0:
            return False
        key, wanted = TopicPartition(topic, number), (timestamp, record.key, record.value)
        try:
            found = topic_facts.find(self._kafka, [topic]).get(topic)
            if found is None or number >= len(found.partitions):
                return False
            start, end = (list_offsets(self._kafka, [key], at, "read_committed")[key] for at in (timestamp, END))
            polls = self._read(topic, {number: start}, {number: min(end, start + MAX_SEARCHED_RECORDS)})
            return start >= 0 and any((own.timestamp, own.key, own.value) == wanted for poll in polls for own in poll)
        except ClientError, Failure:  # the user may only write, and then nothing proves the record's origin
            return False

    def cluster_id(self) -> str | None:
        return self._kafka.metadata([]).cluster_id

    def _read(self, topic: str, starts: Mapping[int, int], ends: Mapping[int, int]) -> Iterator[Iterable[Record]]:
        from pykbroker.cli.client.reader import Reader  # an empty topic does not need it

        firsts, lasts = ({TopicPartition(topic, number): at for number, at in own.items()} for own in (starts, ends))
        with closing(Reader(self._kafka, lasts, "read_committed")) as reader:
            reader.assign(firsts)
            while not reader.is_done:
                yield reader.poll()

    def with_registry[T](self, function: Callable[[Call], T]) -> T:
        from pykbroker.cli.schemas.saved import OptionalRegistry

        with closing(OptionalRegistry(self._kafka, self._options)) as registry:
            return function(registry.call)

    def create(self, new: NewTopic, lifted: Mapping[str, str]) -> bool:
        from pykbroker.cli.client import topic_changes

        self._configs |= lifted
        if not (configs := {**new.configs, **lifted}) and new.is_automatic:
            self._topic = self._auto_created()
            return True
        counts = (count or _BROKER_DEFAULT for count in (new.partitions, new.replicas))
        try:
            self._topic = topic = topic_changes.create(self._kafka, self.name, next(counts), configs, next(counts))
        except Failure as failure:
            if failure.code != ErrorCode.TOPIC_ALREADY_EXISTS:
                raise
            self._topic, self.is_new = topic_changes.when_ready(self._kafka, self.name), False
            return False
        name, replicas = topic_changes.MIN_ISR, len(topic.partitions[0].replicas)
        if name in configs and (topic_changes.binding_min_isr(self._kafka, [self.name]).get(self.name) or 0) > replicas:
            topic_changes.set_configs(self._kafka, topic, {name: str(replicas)})
            warn(f"{self.name} gets {name}={replicas}, because it has only {words.count(replicas, 'replica')}.")
        return True

    def _auto_created(self) -> Topic:
        """Makes the broker auto-create the topic, and waits for it. No response shows whether it is being created."""
        from pykbroker.cli.client.topic_changes import when_ready

        [entry] = self._kafka.metadata([self.name], auto_create=True).topics
        if entry.error_code not in RETRIABLE:
            check(self.name, entry.error_code)
        try:
            return when_ready(self._kafka, self.name)
        except BrokerError as error:
            is_disabled = error.code == ErrorCode.LEADER_NOT_AVAILABLE and _AUTO_CREATION not in self._broker_configs
            raise self._not_auto_created() if is_disabled else error from None

    def _not_auto_created(self) -> Failure:
        advice = f"{command('topics create', [self.name])} creates it"
        return Failure(f"there is no topic {self.name}, and the broker does not auto-create topics: {advice}")

    def alter(self, configs: Mapping[str, str | None]) -> None:
        from pykbroker.cli.client.topic_changes import set_configs

        set_configs(self._kafka, self._existing, configs)

    @property
    def _existing(self) -> Topic:
        assert self._topic is not None
        return self._topic

    def _start_writer(
        self, compression: str | None, *, may_compress: bool = False, partitioner: Partitioner = MURMUR2
    ) -> Writer:
        # A new topic may have got other configs than the planned ones.
        shown = topic_facts.configs(self._kafka, self.name, with_defaults=True) if self.is_new else {}
        self.writer = Writer(
            self._kafka,
            self._existing,
            compression,
            may_compress=may_compress,
            configs=shown or self._configs,
            partitioner=partitioner,
        )
        return self.writer

    def _announce_creation(self, reason: str = "") -> None:
        remark(f"Created {self.name} with {words.count(len(self._existing.partitions), 'partition')}{reason}.")

    @abstractmethod
    def write(self, records: Iterable[NewRecord]) -> int: ...

    def _size_advice(self, sizes: Mapping[str, str], *, is_declared: bool) -> str:
        if not sizes:
            return ""
        if self.is_new and is_declared:
            configs = " and ".join(f'`"{name}" = {size}`' for name, size in sizes.items())
            return f". First declare {configs} in the `config` of the project's topic, and apply that change"
        flags = [word for name, size in sizes.items() for word in ("-c", f"{name}={size}")]
        return f". First run {command('topics create' if self.is_new else 'topics alter', [self.name], flags)}"

    def fill(self, content: Content, path: str | None) -> Writer:
        """Writes the content, which may be that of the file `path`, by the procedure, and returns the closed writer."""
        with source.naming(path), before_writing(lambda: self.writer is None):
            try:
                write_file(self, content, warn)
            except RecordRejected as error:
                advice = self._size_advice(error.sizes, is_declared=content.is_declared)
                if error.code == ErrorCode.INVALID_RECORD and not error.sizes:  # a record lacks a key
                    advice = f". {self._key_advice}"
                raise ValueError(f"{error}{advice}") from None
            except KafkaError as error:
                raise Failure(str(error.message)) from None
        assert self.writer is not None
        return self.writer


@contextmanager
def before_writing(is_true: Callable[[], bool] = lambda: True) -> Iterator[None]:
    """Reports that no record was written if the block is interrupted, as long as that `is_true`."""
    try:
        yield
    except KeyboardInterrupt:
        if is_true():
            remark("Stopped; 0 records written.")
        raise
