"""Opens a records file with its schemas. Raises ConfigError."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from pykbroker.text import words
from pykbroker.text.near_names import most_similar
from pykbroker.workbench.admin.project.schemas import Schemas
from pykbroker.workbench.admin.project.state import Warn
from pykbroker.workbench.loading.limits import Limits
from pykbroker.workbench.loading.load import Load
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.loading.target_keys import TargetKeys
from pykbroker.workbench.project import records
from pykbroker.workbench.project.model import ProjectError, RecordsFile
from pykbroker.workbench.project.read_options import read_options
from pykbroker.workbench.project.records import naming
from pykbroker.workbench.registry.content import LATEST
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.transfer.calls import Call
from pykbroker.workbench.serde.data_types import NO_RULES, DataType, TopicTypes, WriteRules
from pykbroker.workbench.serde.encoders import Choice, Encoders, encoders_for_records, encoders_for_rows
from pykbroker.workbench.serde.options import PROJECT
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic
from pykbroker.workbench.serde.schema_records import Encoder
from pykbroker.workbench.serde.type_codecs import codec_of


class Destination(NamedTuple):
    """The topic that a file is read for. `now` is the broker's time in ms."""

    partitions: int
    limits: Limits
    now: int


class _Project(NamedTuple):
    """The SchemaSource of a records file, and its Lookups. A project fills only a topic that has never had a record."""

    file: RecordsFile
    types: TopicTypes
    schemas: Schemas

    def registered(self, schema: str | int) -> Encoder:
        return _encoder(self.file, str(schema), self.schemas)

    def typed(self, *, values: bool, keys: bool) -> Encoders:
        wanted = self.types.value if values else None, self.types.key if keys else None
        for_values, for_keys = (declared and _type_encoder(self.file, declared, self.schemas) for declared in wanted)
        return for_values, for_keys

    @property
    def choices(self) -> tuple[Choice, Choice]:
        return Choice(self.file.schema, self.file.message), Choice(self.file.key_schema, self.file.key_message)

    def decoded_encoders(self, rules: WriteRules, _topic: str) -> Encoders:
        return encoders_for_records(self, rules, PROJECT, *self.choices)

    def read_keys(self, keys: TargetKeys) -> None:
        """Gives no keys, because the topic is empty."""

    def with_registry[T](self, function: Callable[[Call], T]) -> T:
        return function(self.schemas.call)

    def holds(self, topic: str, record: NewRecord) -> bool:
        return False

    def cluster_id(self) -> None:
        """Returns no id, because a project must start in any cluster."""


def read_saved(file: RecordsFile, declared: records.Declarations, warn: Warn, schemas: Schemas) -> SavedTopic | None:
    """Returns the topic if `load` reads the file, or None if `produce` does."""
    encoders = partial(_Project(file, declared.types, schemas).decoded_encoders, declared.rules)
    return records.read_saved(file, warn, declared, encoders)


def partitions_for(file: RecordsFile, saved: SavedTopic, schemas: Schemas) -> int:
    """Returns the count with which `load` would create the topic."""
    return _checked(file, saved, None, lambda _: None, schemas).partitions if saved.is_dump else saved.partitions


def opened(
    file: RecordsFile, saved: SavedTopic | None, topic: Destination, warn: Warn, schemas: Schemas
) -> Iterator[NewRecord]:
    """Registers or looks up the schemas of the file. Returns an iterator that no longer needs the registry."""
    project = _Project(file, file.types, schemas)
    if saved is None:
        with naming(file):
            # A project must name the schema of its rows, so there are no default ones.
            encoders = encoders_for_rows(
                project, NO_RULES, *project.choices, read_options(file), has_keys=file.has_keys
            )
        if file.generate:
            from pykbroker.workbench.admin.project import generated

            return generated.records(file, encoders, topic.now)
        return records.read_records(file, warn, *encoders)
    # A topic that has a saved topic's partitions restores it, whatever its name is.
    partitions = None if topic.partitions == saved.partitions and not saved.is_dump else topic.partitions
    load = _checked(file, saved, partitions, lambda warning: warn(f"{file.origin}: {warning}"), schemas)
    with naming(file):
        load.register(project)

    def placed() -> Iterator[NewRecord]:
        yield from load.records()
        load.report(topic.limits)

    return placed()


def _checked(file: RecordsFile, saved: SavedTopic, partitions: int | None, warn: Warn, schemas: Schemas) -> Load:
    own = saved.records if isinstance(saved.records, records.SavedRecords) else None  # a kit may leave them out
    rules, types = own.declared if own else records.Declarations()
    project = _Project(file, types, schemas)
    if own and saved.is_dump:
        saved = own.encoded(saved, partial(project.decoded_encoders, rules))
    elif own:
        saved = saved._replace(records=own.for_several_passes())
    rules = WriteRules(window=types.window, typed_roles=types.typed_roles)
    load = Load(saved, file.topic, partitions, LoadOptions.of(file), PROJECT, warn, rules)
    with naming(file):
        load.check(project)
    return load


def _encoder(file: RecordsFile, subject: str, schemas: Schemas, version: int = LATEST) -> Encoder:
    try:
        latest = schemas.by_subject(subject, version)
    except RegistryError as error:
        if error.code != Code.SUBJECT_NOT_FOUND:
            raise ProjectError(f"{file.origin}: cannot use the subject {subject!r}: {error}") from None
        advice = _subject_advice(subject, schemas)
        raise ProjectError(f"{file.origin}: the project has no subject {subject!r}; {advice}") from None
    return Encoder(subject, latest.id, latest.schema)


def _subject_advice(wanted: str, schemas: Schemas) -> str:
    """Returns what to do about a missing subject. An imported file's subject differs from the file's name."""
    subjects = schemas.call("GET", "/subjects")
    for entry in schemas.entries:
        if wanted.lower() in map(str.lower, (entry.path.stem, entry.path.name, entry.subject.rpartition(".")[2])):
            return f"did you mean {entry.subject!r}, the subject of {entry.path}?"
    if similar := most_similar(wanted, subjects):
        return f"did you mean {similar!r}?"
    if not subjects:
        return "name the folder of its file in `schemas`"
    return f"use one that it has ({words.names(subjects)}), or name a file in `schemas` after that subject"


def _type_encoder(file: RecordsFile, declared: DataType, schemas: Schemas) -> Encoder:
    if declared.kind != "subject":
        return Encoder.of_type(declared)
    schema = _encoder(file, declared.name, schemas, declared.version or LATEST).schema
    try:
        return Encoder.of_codec(declared.text, declared.around(codec_of(schema, declared.message)))
    except ValueError as error:
        raise ProjectError(f"{file.origin}: the type {declared.text} cannot be used: {error}") from None
