"""The checked topics, schemas and records that a cluster starts with."""

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, Self

from pykbroker.broker.config.errors import ConfigError
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.workbench.admin.project.kept import Summary
    from pykbroker.workbench.loading.limits import Extent
    from pykbroker.workbench.project.model import RecordsFile
    from pykbroker.workbench.registry.transfer.files import Entry
    from pykbroker.workbench.serde.data_types import TopicTypes, WriteRules
    from pykbroker.workbench.serde.record import NewRecord
    from pykbroker.workbench.serde.saved_topic import SavedTopic

Warn = Callable[[str], None]


class Conflict(ConfigError):
    """A schema file or a topic's name conflicts with the stored data. `problem` is the message without its advice."""

    problem = ""

    @classmethod
    def of(cls, problem: str, advice: str) -> Self:
        conflict = cls(f"{words.ended(problem)} {advice}")
        conflict.problem = problem
        return conflict


class StartRecords(NamedTuple):
    """`digest` identifies the file's content and options.

    `kept` has the records of a small file, with the schema ids of `StartState.registry_records`. A saved topic or a
    dump has `saved` and an `extent`, for which a new topic's limits are lifted, except those that are `declared`.
    Its `final_configs` are from Limits.after_filling(). With `timestamp_field`, `extent` has only the timestamps.
    With `is_for_tests`, no limit on their age can reject the load.
    """

    file: RecordsFile
    digest: str
    kept: Iterable[NewRecord] | None
    summary: Summary
    saved: SavedTopic | None = None
    extent: Extent | None = None
    declared: Mapping[str, str] = {}
    final_configs: Mapping[str, str | None] = {}
    is_for_tests: bool = False


class Loaded(NamedTuple):
    """A finished load, with the topic's `partitions` then. Records without a timestamp got one from `since` (ms) on.

    `records` is their number, or None if the project's producer id marks them. `partitions` is 0 if it is unknown.
    """

    digest: str
    partitions: int
    since: int
    records: int | None = None


class StartTopic(NamedTuple):
    """`origin` is the file or option that has declared the topic. None is the broker's default."""

    origin: str
    partitions: int | None = None
    replicas: int | None = None
    config: Mapping[str, str] = {}
    records: StartRecords | None = None
    inherits_min_isr: bool = False  # from a saved topic, which does not tell its replica count


class SchemaFolder(NamedTuple):
    """`entries` are read once, because the command of `pykbroker run` may delete the folder before a kit starts.

    They include the files of the project's [subjects]. `path` is None if there are only those.
    """

    origin: str
    path: Path | None
    entries: Iterable[Entry] = ()
    subjects: Sequence[str] = ()  # of the entries
    has_mapped_files: bool = False

    def report(self, count: int, new: int) -> None:
        """Logs that the registry has the folder's schemas."""
        message = "The registry has the %s of %s (%d new)"
        source = "the project" if self.has_mapped_files else self.path
        logging.getLogger("pykbroker.registry").info(message, words.count(count, "schema"), source, new)


class StartState(NamedTuple):
    """`registry_records` is what an empty registry writes for all schemas, or None if only its API can add them.

    `warnings` were reported when the files were checked. `types` has the topics that declare any. `schema_files`
    were read for those and for `schemas`. Imports would resolve differently if one of the `absent_files` existed.
    """

    topics: dict[str, StartTopic]
    schemas: SchemaFolder | None = None
    registry_records: Sequence[NewRecord] | None = ()
    warnings: frozenset[str] = frozenset()
    types: Mapping[str, TopicTypes] = {}
    schema_files: Sequence[Path] = ()
    absent_files: Sequence[Path] = ()
    compatibility: str | None = None  # the registry's level
    cached: tuple[str, str] | None = None  # the file and the fingerprint under which cache.py has stored the state
    rules: Mapping[str, WriteRules] = {}  # of the topics that have any
    rejection: str | None = None  # why the running broker cannot use this state before it has the project's settings
    recent_between: tuple[float, float] | None = None  # the times in ms at which the generated records count as recent

    @property
    def files(self) -> dict[str, StartRecords]:
        return {name: topic.records for name, topic in self.topics.items() if topic.records}


class Checked(NamedTuple):
    """`warnings` are in the order of their reports. The result holds at the times in ms from `since` to `until`."""

    state: StartState
    warnings: Sequence[str]
    since: int
    until: float
