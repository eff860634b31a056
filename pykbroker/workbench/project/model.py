"""The content of a valid pykbroker.toml. All paths are absolute, and all values can be pickled."""

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import KAFKA_VERSION
from pykbroker.broker.config.sources.setting import Setting
from pykbroker.workbench.project.document import spelled
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.serde.data_types import NO_TYPES, TopicTypes


class ProjectError(ConfigError):
    """The project file, or a file that it names, has a mistake. The message starts with that file's path."""


class Generation(NamedTuple):
    """A topic's `generate` and `count`. Its check adds `keys`, with a JSON list for each topic that `keys:` names."""

    rules: Mapping[str, str]
    total: int
    keys: Mapping[str, bytes] = {}


class RecordsFile(NamedTuple):
    """A topic's records, with the options of `produce` and `load`. keys.py describes them.

    records.py applies the options of `produce`, except `compression`. The others are for its caller.
    With `generate`, `path` is the project file."""

    path: Path
    topic: str  # a dump may have several topics, or name none
    key: str | None = None
    fixed_key: str | None = None
    key_separator: str | None = None
    timestamp_field: str | None = None
    header: tuple[str, ...] = ()
    partition: int | None = None
    compression: str | None = None
    tombstones: bool = False
    schema: str | None = None
    key_schema: str | None = None
    message: str | None = None
    key_message: str | None = None
    input: str | None = None
    delimiter: str | None = None
    header_row: int | None = None
    last_row: int | None = None
    no_header: bool = False
    columns: tuple[str, ...] = ()
    encoding: str | None = None
    decimal: tuple[str, ...] = ()
    date_order: str | None = None
    first_year: int | None = None
    time_zone: str | None = None
    clock_change: str | None = None
    month_language: str | None = None
    null: tuple[str, ...] = ()
    unit: tuple[str, ...] = ()
    column: tuple[str, ...] = ()
    now: bool = False
    no_schemas: bool = False
    keep_ids: bool = False
    by_key: bool = False
    partitioner: str | None = None
    types: TopicTypes = NO_TYPES  # the topic's
    generate: Generation | None = None

    @property
    def origin(self) -> str:
        """Names the source of the records in a message."""
        return f"{self.path}: {spelled(('topics', self.topic, 'generate'))}" if self.generate else str(self.path)

    @property
    def has_keys(self) -> bool:
        return bool(self.key or self.fixed_key or self.key_separator or self.input == "records")


class DeclaredTopic(NamedTuple):
    """A number is None if the file does not give it. The `types` lack their schemas.

    A changelog or repartition topic that declares only types `is_left_to_streams`. Kafka Streams must create it,
    because it does not add its configs, such as compaction, to an existing topic.
    """

    partitions: int | None
    replication_factor: int | None
    config: dict[str, str]
    records: RecordsFile | None
    types: TopicTypes = NO_TYPES
    partitioner: str | None = None
    plain: tuple[str, ...] = ()  # "key" and "value", if that type is declared as none
    is_left_to_streams: bool = False


class Project(NamedTuple):
    path: Path
    kafka_version: str | None
    schemas: Path | None
    settings: dict[str, str]
    topics: dict[str, DeclaredTopic]
    service: Service | None = None
    notices: tuple[str, ...] = ()  # about values that may be misread; each starts with the path
    compatibility: str | None = None  # in capitals, as the registry writes it
    ports: Mapping[str, int] = {}  # by the keys of [ports]
    proto_path: tuple[Path, ...] = ()
    subjects: Mapping[str, Path] = {}  # the schema file of each

    @property
    def changes_registry(self) -> bool:
        return bool(self.schemas or self.subjects or self.compatibility)

    def subjects_by_file(self) -> dict[Path, list[str]]:
        """Returns the subjects of each file of `subjects`, by its real path.

        A file in the folder `schemas` that is named after a topic keeps that subject too.
        """
        files: dict[Path, list[str]] = {}
        for subject, path in self.subjects.items():
            is_in_folder = self.schemas is not None and path.parent.resolve().is_relative_to(self.schemas.resolve())
            keeps_name = is_in_folder and path.stem.endswith(("-key", "-value")) and path.stem not in self.subjects
            files.setdefault(path.resolve(), [path.stem] if keeps_name else []).append(subject)
        return files

    def as_settings(self) -> list[Setting]:
        """Returns the settings and the Kafka version, with this file as their source."""
        version = {KAFKA_VERSION: self.kafka_version} if self.kafka_version else {}
        return [Setting(name, value, str(self.path)) for name, value in (self.settings | version).items()]
