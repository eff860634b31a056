"""What a cluster knows of the project that it serves."""

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.values import definitions_for, release_in
from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.project.preparing import prepare
from pykbroker.workbench.admin.project.state import Loaded, StartState
from pykbroker.workbench.admin.project.topics import CreatedTopics, Survey, survey_topics

if TYPE_CHECKING:
    from pykbroker.workbench.project.model import Project
    from pykbroker.workbench.project.stamps import Stamp

_TIMESTAMP_STEP_NS = 2 * 10**9  # of the coarsest file system
TOPICS, CONFIGS, SUBJECTS, LEVELS = "topics", "configs", "subjects", "compatibility"  # the kinds of declared names
Names = dict[str, list[str]]  # by kind


class Declarations(Protocol):
    """Stores the names that a project has declared, by kind, so that a removed declaration is noticed."""

    def load(self) -> dict[str, list[str]]: ...

    def save(self, names: Mapping[str, list[str]]) -> None: ...


class ServedProject:
    """A part of a cluster. Only the broker of a checkout has `declarations`, and can be compared with its project."""

    def __init__(self, _: object) -> None:
        self.path: str | None = None  # the project file of the start
        self.at_start: Project | None = None
        self.read_at_ns = 0  # when the start began to read the project's files
        self.topics: Mapping[str, int | None] = {}  # of --topic
        self.schemas: str | None = None  # the folder of --schemas
        self.config: Callable[[], BrokerConfig] | None = None  # is None in a kit
        self.has_remote_clients = False  # other machines can reach the HTTP port
        self.declarations: Declarations | None = None
        # If this is set, a start reports the problem of a Conflict to it instead of failing.
        self.on_conflict: Callable[[str], None] | None = None
        self.loaded: dict[str, Loaded] = {}  # by topic id, if the ledger lacks the load or has an earlier digest
        self.lock = trio.Lock()
        self._cached: tuple[object, StartState] | None = None

    @property
    def name(self) -> str | None:
        """The name of the project's directory."""
        return None if self.path is None else Path(self.path).parent.name

    def read(self, path: str) -> tuple[Project, StartState]:
        """Reads and checks the project as it is now. Call it in a thread. Raises ConfigError."""
        from pykbroker.workbench.project.reader import read_project

        project = read_project(path)
        stamps = project, self._stamps(project, self._cached[1] if self._cached else None)
        if self._cached is None or self._cached[0] != stamps:
            self._cached = stamps, self._checked(project)
        return project, self._cached[1]

    def _checked(self, project: Project) -> StartState:
        assert self.config is not None
        check = partial(prepare, project, self.topics, lambda _: None, schemas=self.schemas, origin="--topic")
        try:
            return check(config=self.config())
        except ConfigError as error:
            if _settings_of(project) == _settings_of(self.at_start):
                raise
            return check(config=self.next_config(project))._replace(rejection=str(error))

    def next_config(self, project: Project) -> BrokerConfig:
        """Returns the config of the next start, without the values of config providers, which only a start resolves."""
        from pykbroker.broker.config.releases.removed import without_other_releases

        assert self.config is not None
        texts = {name: text for name, text in _settings_of(project).items() if "${" not in text}
        texts |= self.overriding()
        # `restart` reports an option that the next release rejects, and that must not prevent the comparison.
        config = BrokerConfig(without_other_releases(definitions_for(release_in(texts)), "broker", texts))
        config.from_file, config.from_variables = self.config().from_file, self.config().from_variables
        return config

    def overriding(self) -> dict[str, str]:
        """Returns the settings that the broker has from other sources than its project."""
        assert self.config is not None
        old = _settings_of(self.at_start)
        return {name: text for name, text in self.config().texts.items() if old.get(name) != text}

    def reuse(self, state: StartState) -> None:
        """Keeps the state of the start for read(), unless a file has changed around the time at which it was read."""
        if self.at_start is not None:
            stamps = self._stamps(self.at_start, state)
            absent, before = set(map(str, state.absent_files)), self.read_at_ns - _TIMESTAMP_STEP_NS
            if all(not stamp if file in absent else stamp and stamp[-1] < before for file, stamp in stamps):
                self._cached = (self.at_start, stamps), state

    def _stamps(self, project: Project, state: StartState | None) -> list[tuple[str, Stamp]]:
        from pykbroker.workbench.project.stamps import named_files, stamp_of

        imported = map(str, (*state.schema_files, *state.absent_files)) if state else ()
        return [(file, stamp_of(file)) for file in (*named_files(project, self.schemas), *imported)]


def _settings_of(project: Project | None) -> dict[str, str]:
    return {name: text for name, text, _ in project.as_settings()} if project else {}


@operation(public=False)
async def project_proto_path(cluster: Cluster) -> list[str]:
    """Returns the `proto_path` of the cluster's project."""

    def read(path: str) -> list[str]:
        from pykbroker.workbench.project.reader import read_project

        return list(map(str, read_project(path, only_types=True).proto_path))

    path = cluster.part(ServedProject).path
    return await in_thread(lambda: read(path)) if path else []


def topic_entry(survey: Survey, name: str) -> str:
    """Names a topic with its id, because an application may create its own topic under a name that was declared."""
    return f"{name} {survey.ids[name]}"


def topic_in(entry: str) -> str:
    return entry.partition(" ")[0]


def config_entries(survey: Survey, name: str, config: Mapping[str, str]) -> dict[str, str]:
    """Returns the key for each entry. An entry has the value, because another value was not set by the project."""
    return {f"{topic_entry(survey, name)} {key}={value}": key for key, value in config.items()}


def known_names(cluster: Cluster, state: StartState, survey: Survey, stored: Names) -> Names:
    """Returns the stored names with the topics that the project has created since. Only those are ever reported."""
    created = cluster.part(CreatedTopics).names
    new = created & state.topics.keys() & survey.existing.keys()
    created -= new
    # Data from earlier releases also lists the topics that Kafka Streams creates.
    others = {name for name, rules in state.rules.items() if rules.is_left_to_streams}
    topics = {entry for entry in stored.get(TOPICS, ()) if topic_in(entry) not in others}
    return stored | {TOPICS: sorted(topics.union(topic_entry(survey, name) for name in new))}


def declared_names(state: StartState, survey: Survey, known: Names) -> Names:
    topics = sorted(state.topics.keys() & survey.existing)
    return {
        TOPICS: sorted({topic_entry(survey, name) for name in topics}.intersection(known[TOPICS])),
        CONFIGS: [entry for name in topics for entry in config_entries(survey, name, state.topics[name].config)],
        SUBJECTS: sorted(set(state.schemas.subjects)) if state.schemas else [],
        LEVELS: [""] if state.compatibility else [],
    }


async def note_start(cluster: Cluster, state: StartState) -> None:
    """Keeps what a later comparison must know of the state that the cluster has started with."""
    served = cluster.part(ServedProject)
    if served.declarations is None:
        return
    served.reuse(state)
    stored, survey = served.declarations.load(), await cluster.brokers.call_any(survey_topics, list(state.topics))
    known = known_names(cluster, state, survey, stored)
    names = {kind: sorted({*own, *known.get(kind, ())}) for kind, own in declared_names(state, survey, known).items()}
    if names != stored:
        served.declarations.save(names)
    for name, records in () if cluster.has_persistent_data else state.files.items():
        if name in survey.existing:
            partitions, since = survey.existing[name].partitions, served.read_at_ns // 10**6
            served.loaded[survey.ids[name]] = Loaded(records.digest, partitions, since, records.summary.records)
