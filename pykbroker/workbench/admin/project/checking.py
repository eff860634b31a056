"""Rehearses a project's schemas and records without a broker. All functions raise ConfigError."""

import hashlib
import os
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from math import inf
from typing import Final

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.stored_min_isr import MIN_ISR
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.broker.log import validator
from pykbroker.clock import SystemClock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.project.batches import chunks_of, rejection
from pykbroker.workbench.admin.project.kept import Keeper, Summary
from pykbroker.workbench.admin.project.opening import Destination, opened, partitions_for, read_saved
from pykbroker.workbench.admin.project.schemas import Rehearsal, add_folder, set_level
from pykbroker.workbench.admin.project.state import StartRecords, StartState, StartTopic, Warn
from pykbroker.workbench.admin.project.types import with_rules
from pykbroker.workbench.admin.records.sending import Target
from pykbroker.workbench.loading.expiry import PartitionSizes, check_create_time
from pykbroker.workbench.loading.limits import CREATE_TIME, Extent, Limits, as_configs
from pykbroker.workbench.project.configs import assumed_broker
from pykbroker.workbench.project.model import Project, ProjectError, RecordsFile
from pykbroker.workbench.project.records import Declarations
from pykbroker.workbench.serde.data_types import NO_RULES, NO_TYPES
from pykbroker.workbench.serde.framing import part_has_schema
from pykbroker.workbench.serde.options import PROJECT
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic, accepted_settings

_MAX_KEPT_BYTES: Final = 64 * 2**20  # of all files together


def with_files(
    state: StartState, project: Project, config: BrokerConfig | None, warn: Warn
) -> tuple[StartState, float]:
    """Returns the state with the project's records and those of its registry.

    Also returns the time in ms at which the age of a record can first change the result.
    """
    rehearsal, topics, room, until = Rehearsal(state.schemas), dict(state.topics), _MAX_KEPT_BYTES, inf
    assumed = config or assumed_broker(project)
    if state.compatibility is not None:
        set_level(state.compatibility, rehearsal.schemas)
    if state.schemas is not None:
        add_folder(state.schemas, warn, rehearsal.schemas)
    subjects, rules = rehearsal.schemas.call("GET", "/subjects"), with_rules(state, project).rules
    order, readers = list(project.topics), dict[str, Callable[[], Iterator[NewRecord]]]()
    if any(declared.records and declared.records.generate for declared in project.topics.values()):
        from pykbroker.workbench.admin.project import generated

        order, now = generated.filling_order(project), SystemClock().wall_ms()
        topics, until = {name: topics[name] for name in order if name in topics} | topics, now + generated.MAX_AGE_MS
        state = state._replace(recent_between=(now, until))
    for name in order:
        declared = project.topics[name]
        types = state.types.get(name, NO_TYPES)
        for data_type in filter(None, types):
            if data_type.kind == "subject" and data_type.name not in subjects and not declared.records:
                warn(f"{project.path}: the type {data_type.text} of {name} works only once that subject is registered")
        if (file := declared.records) is None:
            continue
        # The types are options only of a file of rows. They apply to a dump only where it has decoded values.
        file, topic = file._replace(types=NO_TYPES), topics[name]
        declarations = Declarations(rules.get(name, NO_RULES), types)
        if file.generate:
            file = generated.completed(file, declarations.rules, readers, state.types, rehearsal.registry)
        if (saved := None if file.generate else read_saved(file, declarations, warn, rehearsal.schemas)) is None:
            file = file._replace(types=types)
        else:
            topic = topic._replace(partitions=topic.partitions or partitions_for(file, saved, rehearsal.schemas))
            topic = _with_saved_configs(topic, file, saved, assumed, warn)
        limits = Limits.of(TopicConfig.build(assumed, topic.config))
        if final := limits.after_filling(topic.config, now=file.now) if saved else {}:
            limits = limits.changed(CREATE_TIME)
        destination = Destination(topic.partitions or assumed.num_partitions, limits, SystemClock().wall_ms())
        read = readers[name] = partial(opened, file, saved, destination, warn, rehearsal.schemas)
        keeper, extent = Keeper(room), None
        if saved is not None:
            sizes = PartitionSizes(destination.partitions)
            extent = limits.measure(keeper.passing(sizes.passing(read())))._replace(partition_bytes=sizes.largest)
        elif file.timestamp_field:
            try:
                check_create_time(name, limits, PROJECT)
            except ValueError as error:
                raise ProjectError(f"{file.path}: {error}") from None
            extent = Extent.of_times(keeper.passing(_without_plain(read(), project, file, subjects)))
        else:
            deque(keeper.passing(_without_plain(read(), project, file, subjects)), maxlen=0)
        lifted = as_configs(limits.lifts(extent, destination.now)) if extent else {}
        # The topic accepts all saved records, unless a declared config prevents a lift.
        if config is not None and (saved is None or lifted.keys() & declared.config.keys()):
            effective = TopicConfig.build(config, {**topic.config, **lifted, **declared.config})
            if not keeper.summary.is_accepted(effective, destination.partitions, destination.now):
                content = read() if keeper.kept is None else iter(keeper.kept)
                _validate(destination, effective, file, content, is_saved=saved is not None)
        room -= 0 if keeper.kept is None else keeper.summary.size
        until = min(until, _result_changes_at(keeper.summary, limits, destination.now))
        own = dict(declared.config)
        records = StartRecords(file, _digest(file, topics), keeper.kept, keeper.summary, saved, extent, own, final)
        topics[name] = topic._replace(records=records)
    return state._replace(topics=topics, registry_records=rehearsal.records()), until


def _result_changes_at(summary: Summary, limits: Limits, now: int) -> float:
    """Returns the time at which the topic may begin to reject the oldest record."""
    return now if limits.limits_age and summary.oldest < inf else inf


def _without_plain(
    records: Iterator[NewRecord], project: Project, file: RecordsFile, subjects: list[str]
) -> Iterator[NewRecord]:
    """Yields the records. Rejects a plain key or value if the project has a schema for it."""
    for_keys = None if file.key_schema or file.types.key else _unused(project, file, subjects, "key")
    for_values = None if file.schema or file.types.value else _unused(project, file, subjects, "value")
    for record in records if for_keys or for_values else ():
        for problem, data, is_key in ((for_values, record.value, False), (for_keys, record.key, True)):
            if problem and data is not None and not part_has_schema(data, record.headers or (), is_key=is_key):
                raise ProjectError(problem)
        yield record
    yield from records


def _unused(project: Project, file: RecordsFile, subjects: list[str], role: str) -> str | None:
    """Returns the message for plain keys or values, if the project has a schema for them."""
    subject, option = f"{file.topic}-{role}", "schema" if role == "value" else "key_schema"
    folders = project.path.parent, project.path.parent / "schemas", file.path.parent
    paths = (folder / f"{subject}{suffix}" for folder in folders for suffix in (".avsc", ".proto"))
    if role in project.topics[file.topic].plain or not (subject in subjects or any(map(os.path.isfile, paths))):
        return None
    folder = "" if subject in subjects else "name its folder in `schemas`, and "
    return (
        f"{file.origin}: the {role}s are plain text, which a deserializer for the schema {subject} cannot read. "
        f"To encode them, {folder}add {PROJECT.setting(option, subject)}. "
        f"To store them as they are, add {PROJECT.setting(f'{role}_type', 'none')}"
    )


def _with_saved_configs(
    topic: StartTopic, file: RecordsFile, saved: SavedTopic, config: BrokerConfig, warn: Warn
) -> StartTopic:
    """Adds the configs that a saved topic has and the declaration leaves open."""

    def reason(settings: dict[str, str]) -> str | None:
        try:
            validate_topic_overrides({**settings, **topic.config}, config)
        except KafkaError as error:
            return str(error)
        return None

    accepted = accepted_settings(saved.settings, reason, lambda warning: warn(f"{file.path}: {warning}"))
    return topic._replace(
        config={**accepted, **topic.config},
        inherits_min_isr=MIN_ISR in accepted and MIN_ISR not in topic.config,
    )


def _validate(
    destination: Destination, config: TopicConfig, file: RecordsFile, records: Iterator[NewRecord], *, is_saved: bool
) -> None:
    """Passes the batches through the validation of a log."""
    name, (partitions, _, now) = file.topic, destination
    topic = Target(name, [0] * partitions, config.max_message_bytes, now, config.segment_bytes)
    check = partial(validator.check, config=config, now_ms=now)
    for chunk in chunks_of(records, topic, file, [0] * partitions, [0] * partitions, is_saved=is_saved):
        for batch in chunk.batches:
            try:
                check(bytearray(batch.data), topic_partition=TopicPartition(name, batch.partition))
            except KafkaError as error:
                errors = error.record_errors if isinstance(error, validator.RecordValidationError) else []
                index, problem = errors[0] if errors else (0, None)
                raise rejection(file, chunk.records[batch.indexes[index]], problem or error.message) from None


def _digest(file: RecordsFile, topics: dict[str, StartTopic]) -> str:
    """Hashes the content and the given options. The ledger stores the result, so all releases must compute the same."""
    if file.generate:  # the records do not count, because their times differ at each start
        rules, total, keys = file.generate
        sources = [records.digest for name in keys if (records := topics[name].records)]
        digest, file = hashlib.sha256(ascii((rules, total, sources)).encode()), file._replace(generate=None)
    else:
        try:
            with file.path.open("rb") as stream:
                digest = hashlib.file_digest(stream, "sha256")
        except OSError as error:
            raise ProjectError(f"{file.path}: cannot read it: {error.strerror}") from None
    defaults = RecordsFile(file.path, file.topic)._asdict()
    options = file._asdict() | {"types": tuple(declared and declared.text for declared in file.types)}
    given = sorted(option for option in options.items() if option[1] != defaults[option[0]])
    digest.update(ascii(given).encode())
    return digest.hexdigest()
