"""Rehearses a project's schemas and records without a broker. All functions raise ConfigError."""

import hashlib
from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Final

from pykbroker.admin.project.batches import chunks_of, opened, rejection
from pykbroker.admin.project.schemas import Rehearsal, add_folder
from pykbroker.admin.project.state import StartRecords, StartState, StartTopic, Warn
from pykbroker.admin.records.sending import Target
from pykbroker.clock import SystemClock
from pykbroker.config.broker_config import BrokerConfig
from pykbroker.config.known_names import KAFKA_VERSION
from pykbroker.config.topic_config import TopicConfig
from pykbroker.config.validate import validate_topic_overrides
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.log import validator
from pykbroker.project.model import Project, ProjectError, RecordsFile
from pykbroker.project.records import saved_head
from pykbroker.serde.batches import size_of
from pykbroker.serde.record import NewRecord
from pykbroker.serde.saved_topic import accepted_settings

_MAX_KEPT_BYTES: Final = 8 * 2**20  # of all files together


def with_files(state: StartState, project: Project, config: BrokerConfig | None, warn: Warn) -> StartState:
    """Returns the state with the project's records and those of its registry."""
    rehearsal, topics, room = Rehearsal(), dict(state.topics), _MAX_KEPT_BYTES
    assumed = config or BrokerConfig({KAFKA_VERSION: project.kafka_version or ""})
    if state.schemas is not None:
        add_folder(state.schemas, warn, rehearsal.schemas)
    for name, declared in project.topics.items():
        if (file := declared.records) is None:
            continue
        topic, kept = _with_saved_shape(topics[name], file, assumed, warn), None
        records = opened(topic.partitions, file, warn, rehearsal.schemas)
        if config is None:
            kept, room = _keep(records, room)
        else:
            limits = TopicConfig.build(config, topic.config)
            _validate(name, topic.partitions or config.num_partitions, limits, file, records, warn)
        topics[name] = topic._replace(records=StartRecords(file, _digest(file), kept))
    return state._replace(topics=topics, registry_records=rehearsal.records())


def _with_saved_shape(topic: StartTopic, file: RecordsFile, config: BrokerConfig, warn: Warn) -> StartTopic:
    """Adds the partitions and configs that a saved topic has and the declaration leaves open."""
    if (saved := saved_head(file)) is None:
        return topic

    def reason(settings: dict[str, str]) -> str | None:
        try:
            validate_topic_overrides({**settings, **topic.config}, config)
        except KafkaError as error:
            return str(error)
        return None

    accepted = accepted_settings(saved.settings, reason, lambda warning: warn(f"{file.path}: {warning}"))
    return topic._replace(partitions=topic.partitions or saved.partitions, config={**accepted, **topic.config})


def _keep(records: Iterator[NewRecord], room: int) -> tuple[list[NewRecord] | None, int]:
    """Reads all records. Returns them if they fit into `room` bytes, and the room that is left."""
    kept, left = [], room
    for record in records:
        kept.append(record)
        if (left := left - size_of(record)) < 0:
            deque(records, maxlen=0)
            return None, room
    return kept, left


def _validate(
    name: str, partitions: int, config: TopicConfig, file: RecordsFile, records: Iterator[NewRecord], warn: Warn
) -> None:
    """Passes the batches through the validation of a log."""
    now = SystemClock().wall_ms()
    topic = Target(name, [0] * partitions, config.max_message_bytes, now, config.segment_bytes)
    check = partial(validator.check, config=config, now_ms=now)
    expires = config.retention_ms >= 0 and "delete" in config.cleanup_policy
    for chunk in chunks_of(records, topic, file, [0] * partitions, [0] * partitions):
        for batch in chunk.batches:
            try:
                checked = check(bytearray(batch.data), topic_partition=TopicPartition(name, batch.partition))
            except KafkaError as error:
                errors = error.record_errors if isinstance(error, validator.RecordValidationError) else []
                index, problem = errors[0] if errors else (0, None)
                raise rejection(file, chunk.records[batch.indexes[index]], problem or error.message) from None
            if expires and 0 <= checked.max_timestamp < now - config.retention_ms:
                warn(f"{file.path}: records older than retention.ms may soon be deleted; `now = true` avoids that")


def _digest(file: RecordsFile) -> str:
    """Hashes the content and the given options. The ledger stores the result, so all releases must compute the same."""
    try:
        with file.path.open("rb") as stream:
            digest = hashlib.file_digest(stream, "sha256")
    except OSError as error:
        raise ProjectError(f"{file.path}: cannot read it: {error.strerror}") from None
    defaults = RecordsFile(file.path, file.topic)._asdict()
    given = sorted(option for option in file._asdict().items() if option[1] != defaults[option[0]])
    digest.update(ascii(given).encode())
    return digest.hexdigest()
