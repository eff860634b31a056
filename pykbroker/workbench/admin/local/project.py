"""Starts kits from a project file. Every test starts a kit, so the files are read again only after a change."""

import logging
from collections.abc import Mapping
from functools import lru_cache
from typing import Final

from pykbroker.broker.config.known_names import KAFKA_VERSION
from pykbroker.broker.node.plan import OWN_SETTINGS
from pykbroker.clock import SystemClock
from pykbroker.isolation.kit import get_logger
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.project import StartState, prepare
from pykbroker.workbench.admin.project.state import StartRecords, StartTopic
from pykbroker.workbench.project.configs import assumed_broker
from pykbroker.workbench.project.model import Project
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.project.stamps import Stamp, named_files, stamp_of

LOG = get_logger("pykbroker.project")
_MAX_CACHED: Final = 8


class KitProject:
    """A checked project. `files` are all its files and folders, and `notices` are lines for the user."""

    def __init__(self, declared: Project, schemas: str | None, files: list[str]) -> None:
        self.declared, self.files, self._schemas = declared, files, schemas
        warnings: list[str] = []
        self._state = _for_tests(prepare(declared, {}, warnings.append, schemas=schemas))
        # A kit's log is seldom shown, and the user must learn that a declared config does not apply.
        warnings += (lifted := _lift_notices(self._state, declared))
        self._state = self._state._replace(warnings=self._state.warnings.union(lifted))
        # Only the reading shows which files a schema imports.
        named = set(files)
        imported = [file for file in map(str, self._state.schema_files) if file not in named]
        self.files += imported
        self.import_stamps = {file: stamp_of(file) for file in imported}
        self.import_stamps |= dict.fromkeys(map(str, self._state.absent_files))
        # Kits run side by side, and must not write to the data of `pykbroker serve`.
        self._settings = {name: text for name, text in declared.settings.items() if name not in OWN_SETTINGS}
        if ignored := sorted(declared.settings.keys() - self._settings.keys()):
            warnings.append(f"a test kit has its own addresses and data, so it ignores {', '.join(ignored)}")
        lines = [str(declared.path), *(f"warning: {warning}" for warning in warnings)]
        self.notices = [f"pykbroker project: {one_line(line)}" for line in lines]
        self._with_partitions = lru_cache(_MAX_CACHED)(self._prepare)

    @property
    def has_old_times(self) -> bool:
        span = self._state.recent_between
        return span is not None and not span[0] <= SystemClock().wall_ms() < span[1]

    def start_of(self, options: Options) -> tuple[Options, StartState]:
        """Adds the project to a kit's options, which take precedence. Raises ConfigError."""
        state, version = self._state_with(options.topics), options.version
        if not options.project_records:
            state = state._replace(topics={name: _emptied(topic) for name, topic in state.topics.items()})
        if version is None and KAFKA_VERSION not in options.settings:
            version = self.declared.kafka_version
        # Shaking adds partitions to the listed topics that have no count, which is possible only without records.
        topics = {name: topic.partitions for name, topic in state.topics.items() if not topic.records}
        if options.snapshot is not None:  # any of the project's topics may have records in it
            topics = dict(options.topics)
        return options._replace(settings={**self._settings, **options.settings}, version=version, topics=topics), state

    def _state_with(self, topics: Mapping[str, int | None]) -> StartState:
        """Only another partition count for a declared topic needs a new check of the records."""
        declared = self._state.topics
        counts = tuple((name, count) for name, count in topics.items() if count and name in declared)
        state = self._with_partitions(counts) if counts else self._state
        others = prepare(None, {name: count for name, count in topics.items() if name not in declared}, self._warn)
        return state._replace(topics=state.topics | others.topics)

    def _prepare(self, counts: tuple[tuple[str, int], ...]) -> StartState:
        return _for_tests(prepare(self.declared, dict(counts), self._warn, schemas=self._schemas))

    def _warn(self, warning: str) -> None:
        if warning not in self._state.warnings:
            LOG.warning("%s", warning)


def _for_tests(state: StartState) -> StartState:
    """Marks the records, because a test must not begin to fail when they have grown too old for their topic."""
    marked = {
        name: state.topics[name]._replace(records=records._replace(is_for_tests=True))
        for name, records in state.files.items()
    }
    return state._replace(topics=state.topics | marked)


def _lift_notices(state: StartState, project: Project) -> list[str]:
    if not any(records.extent for records in state.files.values()):
        return []
    from pykbroker.workbench.admin.project.lifting import overruling

    broker = assumed_broker(project)
    topics = state.topics.items()
    return [f"{topic.origin}: {lift.notice(name)}" for name, topic in topics for lift in overruling(topic, broker)]


def _emptied(topic: StartTopic) -> StartTopic:
    """Returns the topic without records. A saved topic's schemas stay, like its partitions and configs."""
    records = topic.records
    if not (records and records.saved and records.saved.schemas):
        return topic._replace(records=None)
    from pykbroker.workbench.admin.project.kept import Summary

    saved = records.saved._replace(records=())
    return topic._replace(records=StartRecords(records.file, records.digest, (), Summary(), saved))


def kit_project(path: str, schemas: str | None = None) -> KitProject:
    """Reads and checks a project. The folder `schemas` replaces its own. Raises ConfigError."""
    # The stamps are taken first, so that a change during the reading counts.
    own = stamp_of(path)
    others = ((file, stamp_of(file)) for file in named_files(_read(path, own), schemas))
    project = _checked(stamps := ((path, own), *others), schemas)
    if project.has_old_times or any(stamp_of(file) != stamp for file, stamp in project.import_stamps.items()):
        _checked.cache_clear()
        return _checked(stamps, schemas)
    return project


@lru_cache(_MAX_CACHED)
def _read(path: str, _: Stamp) -> Project:
    return read_project(path)


@lru_cache(_MAX_CACHED)
def _checked(stamps: tuple[tuple[str, Stamp], ...], schemas: str | None) -> KitProject:
    project = KitProject(_read(*stamps[0]), schemas, [file for file, _ in stamps])
    for index, line in enumerate(project.notices):
        LOG.log(logging.WARNING if index else logging.INFO, "%s", line)
    return project
