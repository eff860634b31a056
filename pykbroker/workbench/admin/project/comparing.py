"""Finds how a running cluster differs from its project. It changes nothing in the cluster."""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import NamedTuple

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.deleting import POLICY, deleting_configs
from pykbroker.broker.config.redaction import redact_setting
from pykbroker.broker.config.stored_min_isr import MIN_ISR, describe_override, stored_min_isr
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.metadata.topic_names import PROJECT_TOPIC, SCHEMAS_TOPIC, is_internal
from pykbroker.broker.node.setup.last_start import only
from pykbroker.broker.node.setup.retention import (
    RETENTION,
    kept_settings,
    overridden_settings,
    strongest_form,
    synonyms_of,
)
from pykbroker.broker.pending import in_thread
from pykbroker.broker.raft.opening import first_metadata_version
from pykbroker.clock import SystemClock
from pykbroker.protocol.feature_levels import METADATA_VERSIONS
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.project import cache
from pykbroker.workbench.admin.project.ledger import Ledger, content_digest
from pykbroker.workbench.admin.project.served import (
    CONFIGS,
    LEVELS,
    SUBJECTS,
    TOPICS,
    ServedProject,
    config_entries,
    declared_names,
    known_names,
    topic_entry,
    topic_in,
)
from pykbroker.workbench.admin.project.state import StartRecords, StartState, StartTopic, Warn
from pykbroker.workbench.admin.project.topics import (
    PARTITIONS,
    REPLICAS,
    Shape,
    Survey,
    shape_differences,
    survey_topics,
)
from pykbroker.workbench.admin.records.types import DeclaredTypes, rules_of
from pykbroker.workbench.admin.topics import BROKER_DEFAULT
from pykbroker.workbench.loading.limits import Limits
from pykbroker.workbench.project.difference import FEATURE_LEVELS, Difference, Kind, Obstacle
from pykbroker.workbench.project.model import Project
from pykbroker.workbench.serde.data_types import NO_RULES
from pykbroker.workbench.state.topics import led_logs


class Content(NamedTuple):
    """What a partition holds. `age_ms` is that of its first segment, which retention deletes first."""

    start: int
    end: int
    size: int
    age_ms: int


async def compare(
    cluster: Cluster, project: Project, state: StartState, warn: Warn = lambda _: None
) -> list[Difference]:
    """Returns the differences, in the order in which they can be removed. Raises KafkaError, BrokerUnavailable."""
    served = cluster.part(ServedProject)
    assert served.declarations is not None
    await _warn_of_stored_min_isr(cluster, project, warn)
    if state.rejection:
        warn(f"only the settings are compared, because the rest depends on their change: {state.rejection}")
        return [
            *await _setting_differences(cluster, project, warn),
            *await _feature_differences(cluster, project, warn),
        ]
    stored = served.declarations.load()
    topics = {*state.topics, *map(topic_in, stored.get(TOPICS, ())), PROJECT_TOPIC}
    survey = await cluster.brokers.call_any(survey_topics, list(topics))
    known = known_names(cluster, state, survey, stored)
    if known != stored:  # the rest may fail
        served.declarations.save(known)
    names = declared_names(state, survey, known)
    dropped = {kind: sorted(set(known.get(kind, ())) - set(own)) for kind, own in names.items()}
    differences: list[Difference] = []
    if state.schemas or state.compatibility or dropped[SUBJECTS] or dropped[LEVELS]:
        differences += await _registry_differences(cluster, state, dropped[SUBJECTS], had_level=bool(dropped[LEVELS]))
    blocked = {each.name for each in differences if each.obstacle and each.kind is not Kind.UNDECLARED_SUBJECT}
    of_topics = await _topic_differences(cluster, state, survey, dropped, blocked)
    differences += await _with_rejected_loads(cluster, project, state, of_topics)
    actual_types = cluster.part(DeclaredTypes).topics
    for name in sorted({*actual_types, *state.types}):
        if to_json(actual_types.get(name)) != to_json(state.types.get(name)):
            differences.append(Difference(Kind.TYPES, name))
    for name in sorted({*cluster.part(DeclaredTypes).rules, *state.rules}):
        actual, declared = rules_of(cluster, name).partitioner, state.rules.get(name, NO_RULES).partitioner
        if actual != declared:
            differences.append(Difference(Kind.PARTITIONER, name, None, actual, declared))
    differences += await _setting_differences(cluster, project, warn)
    differences += await _feature_differences(cluster, project, warn)
    # A name is forgotten once it is gone, because an application may then create it for itself.
    kinds = {Kind.UNDECLARED_SUBJECT: SUBJECTS, Kind.COMPATIBILITY: LEVELS}
    left = {(kinds[each.kind], each.name) for each in differences if each.kind in kinds}
    for name, shape in survey.existing.items():
        left.add((TOPICS, topic_entry(survey, name)))
        left.update((CONFIGS, entry) for entry in config_entries(survey, name, shape.config))
    kept = {kind: sorted(own + [each for each in dropped[kind] if (kind, each) in left]) for kind, own in names.items()}
    if kept != known:
        served.declarations.save(kept)
    return differences


async def _registry_differences(
    cluster: Cluster, state: StartState, dropped: list[str], *, had_level: bool
) -> list[Difference]:
    """Skips the comparison if an earlier one has found the same files equal to the same registry."""
    content = None
    if state.cached and not (dropped or had_level or cluster.other_brokers):
        content = await _registry_digest(cluster)
    if content is not None and cache.is_known(state, "equal", content):
        return []
    from pykbroker.workbench.admin.project.schema_differences import schema_differences
    from pykbroker.workbench.admin.schemas import registry_of
    from pykbroker.workbench.registry.errors import RegistryError

    try:
        copy = await (await registry_of(cluster)).read(lambda current: current.copy())
    except RegistryError as error:
        raise BrokerUnavailable(str(error)) from error
    differences = await in_thread(partial(schema_differences, state, dropped, copy, had_level=had_level))
    if content is not None and not differences and content == await _registry_digest(cluster):
        cache.note(state, "equal", content)
    return differences


async def _registry_digest(cluster: Cluster) -> str | None:
    survey = await cluster.brokers.call_any(survey_topics, [SCHEMAS_TOPIC])
    return await content_digest(cluster, SCHEMAS_TOPIC) if survey.existing else None


async def _setting_differences(cluster: Cluster, project: Project, warn: Warn) -> list[Difference]:
    served = cluster.part(ServedProject)
    assert served.config is not None
    declared = {name: text for name, text in only(RETENTION, project.settings).items() if "${" not in text}
    running = await _with_kept(cluster, served.config())
    overridden = [
        Difference(Kind.SETTING, name, None, actual, wanted, Obstacle.OVERRIDDEN)
        for name, actual, wanted in overridden_settings(running, declared, served.overriding())
    ]
    old, new = _shown_settings(served.at_start), _shown_settings(project)
    # A restart would not apply an edit of these settings.
    fixed = {name for each in overridden for name in synonyms_of(each.name)}
    if not (changed := [name for name in sorted({*old, *new} - fixed) if old.get(name) != new.get(name)]):
        return overridden
    following = served.next_config(project)
    for name, text in (await _kept(cluster, following)).items():
        if name in changed and name not in new:
            changed.remove(name)
            ending = '`"{}" = "{}"`'.format(*strongest_form(following, name))
            warn(f"the broker keeps {name}={text}, also after a restart. To end that, add {ending} to [settings]")
    shrinking = await _shrinking_topics(cluster, project)
    obstacle = Obstacle.LOSES_DATA if shrinking else Obstacle.NEEDS_RESTART
    shown = ((name, old.get(name, (None, None))[1], new.get(name, (None, None))[1]) for name in changed)
    return overridden + [
        Difference(Kind.SETTING, name, None, actual, wanted, obstacle, shrinking) for name, actual, wanted in shown
    ]


def _shown_settings(project: Project | None) -> Mapping[str, tuple[str | None, str | None]]:
    """Returns each value that only a start reads, and the form in which it may be shown."""
    if project is None:
        return {}
    own = {"kafka_version": project.kafka_version} | {f"ports.{key}": str(port) for key, port in project.ports.items()}
    settings = {name: (text, redact_setting(name, text)) for name, text in project.settings.items()}
    return {**settings, **{name: (text, text) for name, text in own.items() if text is not None}}


async def _warn_of_stored_min_isr(cluster: Cluster, project: Project, warn: Warn) -> None:
    """Names the command that applies the setting, because no restart does. It is no difference, so exit codes stay."""
    served = cluster.part(ServedProject)
    is_declared = any(each and MIN_ISR in each.settings for each in (project, served.at_start))
    is_known = "${" not in project.settings.get(MIN_ISR, "")  # only a start resolves a config provider
    if cluster.has_persistent_data and is_declared and is_known:
        stored = await cluster.brokers.call_any(cluster_min_isr)
        if warning := describe_override(stored, served.next_config(project).min_insync_replicas):
            warn(warning)


@broker_call
async def cluster_min_isr(local: LocalBroker) -> int | None:
    return stored_min_isr(local.broker.image)


async def _feature_differences(cluster: Cluster, project: Project, warn: Warn) -> list[Difference]:
    """Compares the stored feature levels, which a plain restart does not raise, with those of a new cluster."""
    if not cluster.has_persistent_data:
        return []
    stored = await cluster.brokers.call_any(stored_metadata_version)
    wanted = first_metadata_version(cluster.part(ServedProject).next_config(project))
    if stored >= wanted:
        return []
    actual, declared = METADATA_VERSIONS[stored].short, METADATA_VERSIONS[wanted].short
    if project.kafka_version is None:  # an upgrade of pykbroker alone must not make `apply` fail
        warn(f"the data has the feature levels of Kafka {actual}. To raise them, start once with --upgrade-features")
        return []
    return [Difference(Kind.SETTING, FEATURE_LEVELS, None, actual, declared, Obstacle.NEEDS_RESTART)]


@broker_call
async def stored_metadata_version(local: LocalBroker) -> int:
    return local.broker.image.features.metadata_version


async def _shrinking_topics(cluster: Cluster, project: Project) -> list[str]:
    """Returns the topics from which a broker with the project's settings would delete records now."""
    served = cluster.part(ServedProject)
    assert served.config is not None
    if not cluster.has_persistent_data:
        return []
    before, after = await _with_kept(cluster, served.config()), await _with_kept(cluster, served.next_config(project))
    names = await cluster.brokers.call_any(list_topics)
    topics = (await cluster.brokers.call_any(survey_topics, names)).existing
    contents = await _contents(cluster, topics)

    def deleting(name: str) -> set[str]:
        own = topics[name].config
        return _deleting_configs(TopicConfig.of_stored(before, own), TopicConfig.of_stored(after, own), contents[name])

    return sorted(filter(deleting, topics))


async def _kept(cluster: Cluster, config: BrokerConfig) -> dict[str, str]:
    """Returns the retention that a start with `config` would keep from the running broker."""
    if not cluster.has_persistent_data:
        return {}
    return kept_settings(config, await cluster.brokers.call_any(retention_settings))


async def _with_kept(cluster: Cluster, config: BrokerConfig) -> BrokerConfig:
    return config.with_overrides(await _kept(cluster, config))


@broker_call
async def retention_settings(local: LocalBroker) -> dict[str, str]:
    """Returns the retention that the broker has started with, including what it has kept from an earlier start."""
    return only(RETENTION, local.broker.dynamic_config.static.texts)


@broker_call
async def list_topics(local: LocalBroker) -> list[str]:
    return [topic.name for topic in local.broker.image.topics if not is_internal(topic.name)]


async def _topic_differences(
    cluster: Cluster, state: StartState, survey: Survey, dropped: Mapping[str, list[str]], blocked_subjects: set[str]
) -> list[Difference]:
    served = cluster.part(ServedProject)
    assert served.config is not None
    dropped_topics, dropped_configs = set(dropped[TOPICS]), set(dropped[CONFIGS])
    config, ledger = served.config(), Ledger(cluster)
    if state.files and PROJECT_TOPIC in survey.existing:
        await ledger.refresh()
    contents = await _contents(cluster, {name: survey.existing[name] for name in state.topics.keys() & survey.existing})
    differences = []
    for name, topic in state.topics.items():
        loaded = None
        if other := survey.collisions.get(name):
            differences.append(Difference(Kind.TOPIC, name, actual=other, obstacle=Obstacle.LOSES_DATA))
            continue
        if name not in survey.existing:
            differences.append(Difference(Kind.TOPIC, name))
        else:
            existing = survey.existing[name]
            removed = {
                key for entry, key in config_entries(survey, name, existing.config).items() if entry in dropped_configs
            }
            differences += _shape_differences(name, topic, existing, removed, survey.brokers, config, contents[name])
            if topic.records:
                loaded = await _loaded_digest(cluster, ledger, survey.ids[name], topic.records)
        if topic.records:
            differences += _records_differences(name, topic.records, loaded, contents.get(name, []), blocked_subjects)
    undeclared = sorted(name for name in survey.existing if topic_entry(survey, name) in dropped_topics)
    return [
        *differences,
        *(Difference(Kind.UNDECLARED_TOPIC, name, obstacle=Obstacle.LOSES_DATA) for name in undeclared),
    ]


async def _loaded_digest(cluster: Cluster, ledger: Ledger, identity: str, records: StartRecords) -> str | None:
    """Returns the digest of the file that the topic got. That is the present one if it gives the same records."""
    served = cluster.part(ServedProject)
    loaded = served.loaded.get(identity) or ledger.loaded(identity)
    if loaded and loaded.digest != records.digest:
        from pykbroker.workbench.admin.project.same_records import has_same_records

        if await has_same_records(cluster, identity, records, loaded):
            loaded = served.loaded[identity] = loaded._replace(digest=records.digest)
    return loaded.digest if loaded else None


async def _with_rejected_loads(
    cluster: Cluster, project: Project, state: StartState, differences: list[Difference]
) -> list[Difference]:
    """Replaces the differences whose removal ends in a load that would be rejected, because the topic would lose it."""
    served = cluster.part(ServedProject)
    loading = [each for each in differences if each.name in state.files and _needs_load(each)]
    for name in dict.fromkeys(each.name for each in loading):
        if state.files[name].extent is None:
            continue
        from pykbroker.workbench.admin.project import lifting

        try:
            if _shown_settings(served.at_start) == _shown_settings(project):
                await lifting.lifts_of(cluster, name, state.topics[name].config, state.files[name], is_new=True)
            else:
                lifting.check_new(name, state.topics[name], await _with_kept(cluster, served.next_config(project)))
        except lifting.Rejected as rejected:
            replaced = [each for each in loading if each.name == name]
            due = [each for each in replaced if each.kind in (Kind.TOPIC, Kind.RECORDS) and not each.obstacle]
            if due and due[0].kind is Kind.RECORDS and await lifting.keeps(cluster, name, state.files[name]):
                continue
            obstacle = Obstacle.INCOMPATIBLE if due else Obstacle.LOSES_DATA
            path = str(state.files[name].file.path)
            differences = [each for each in differences if each not in replaced]
            differences.append(Difference(Kind.EXPIRING_RECORDS, name, path, rejected.config, None, obstacle))
    return differences


def _needs_load(difference: Difference) -> bool:
    """Returns whether removing the difference creates or fills its topic."""
    if difference.kind in (Kind.PARTITIONS, Kind.REPLICAS):
        return difference.obstacle is not None
    return difference.kind in (Kind.TOPIC, Kind.RECORDS, Kind.CHANGED_RECORDS, Kind.DELETED_RECORDS)


def _shape_differences(
    name: str,
    topic: StartTopic,
    existing: Shape,
    removed: set[str],
    brokers: int,
    config: BrokerConfig,
    content: list[Content],
) -> Iterator[Difference]:
    """`removed` has the configs whose present values the project no longer declares. Other undeclared ones stay."""
    staying = {key: value for key, value in existing.config.items() if key not in removed}
    wanted = Shape(
        topic.partitions or BROKER_DEFAULT, min(topic.replicas or BROKER_DEFAULT, brokers), {**staying, **topic.config}
    )
    lifted = _lifted(topic, config)
    wanted.config.update((key, existing.config[key]) for key in lifted & existing.config.keys())
    for key in sorted(_own_retention(existing.config, config) - wanted.config.keys()):
        wanted.config[key] = existing.config[key]
        yield Difference(Kind.OWN_RETENTION, name, key, existing.config[key], None, Obstacle.LOSES_DATA)
    changes: list[tuple[str, str | None, str | None]] = [*shape_differences(existing, wanted)]
    changes += [(key, existing.config[key], None) for key in sorted(existing.config.keys() - wanted.config)]
    before = TopicConfig.of_stored(config, existing.config)
    deleting = _deleting_configs(before, TopicConfig.of_stored(config, wanted.config), content)
    if POLICY in deleting:  # `apply` then leaves the old policy, under which the other changes must be safe too
        partly = wanted.config | {POLICY: ",".join(before.cleanup_policy)}
        deleting |= _deleting_configs(before, TopicConfig.of_stored(config, partly), content)
    if existing.config.get("retention.ms") == "-1":  # it is meant to keep young records too
        deleting.add("retention.ms")
    for key, actual, declared in changes:
        kind = {PARTITIONS: Kind.PARTITIONS, REPLICAS: Kind.REPLICAS}.get(key, Kind.CONFIG)
        is_safe = (
            key not in deleting and key != REPLICAS and (key != PARTITIONS or wanted.partitions > existing.partitions)
        )
        obstacle = None if is_safe else Obstacle.LOSES_DATA
        yield Difference(kind, name, key if kind is Kind.CONFIG else None, actual, declared, obstacle)


def _own_retention(configs: Mapping[str, str], broker: BrokerConfig) -> set[str]:
    """Returns the retention configs that keep at least as much as the broker's defaults, so `apply` leaves them."""
    own, default = TopicConfig.of_stored(broker, configs), TopicConfig.build(broker)
    names = configs.keys() & {"retention.ms", "retention.bytes"}
    return {name for name in names if own.get(name) < 0 or 0 <= default.get(name) <= own.get(name)}


def _lifted(topic: StartTopic, config: BrokerConfig) -> set[str]:
    """Returns the configs that a start may have set so that the topic accepts its saved records."""
    if topic.records is None or topic.records.extent is None:
        return set()
    now = SystemClock().wall_ms()
    lifts = Limits.of(TopicConfig.build(config, topic.config)).lifts(topic.records.extent, now)
    return {lift.name for lift in lifts} - topic.records.declared.keys()


def _deleting_configs(before: TopicConfig, after: TopicConfig, content: list[Content]) -> set[str]:
    """Returns the configs whose change would let the broker delete records now that it has kept so far."""
    if not (filled := [partition for partition in content if partition.end > partition.start]):
        return set()
    age, size = max(each.age_ms for each in filled), max(each.size for each in filled)
    return set(deleting_configs(before, after, age, size))


def _records_differences(
    name: str, records: StartRecords, loaded: str | None, content: list[Content], blocked_subjects: set[str]
) -> Iterator[Difference]:
    file, written = records.file, sum(partition.end for partition in content)
    path = None if file.generate else str(file.path)
    if not written and records.summary.records:
        subjects = {file.schema, file.key_schema, *(own.name for own in file.types if own and own.kind == "subject")}
        yield Difference(
            Kind.RECORDS, name, path, obstacle=Obstacle.NEEDS_SCHEMA if subjects & blocked_subjects else None
        )
    elif written and loaded not in (None, records.digest):
        yield Difference(Kind.CHANGED_RECORDS, name, path, obstacle=Obstacle.LOSES_DATA)
    elif records.summary.records and (loaded is None or written < records.summary.records):
        yield Difference(Kind.RECORDS, name, path, obstacle=Obstacle.LOSES_DATA)
    elif records.summary.records and any(partition.start for partition in content):
        yield Difference(Kind.DELETED_RECORDS, name, path, obstacle=Obstacle.LOSES_DATA)


async def _contents(cluster: Cluster, topics: Mapping[str, Shape]) -> dict[str, list[Content]]:
    """Raises BrokerUnavailable unless each partition was found, because a missing one would look empty."""
    contents: dict[str, list[Content]] = {name: [] for name in topics}
    for of_broker in (await cluster.brokers.call_all(read_contents, list(topics))).values():
        for name, partitions in of_broker.items():
            contents[name] += partitions
    for name, shape in topics.items():
        if len(contents[name]) < shape.partitions:
            raise BrokerUnavailable(f"a partition of {name} has no leader among these brokers")
    return contents


@broker_call
async def read_contents(local: LocalBroker, names: list[str]) -> dict[str, list[Content]]:
    now = local.broker.clock.wall_ms()
    return {
        name: [
            Content(log.log_start_offset, log.log_end_offset, log.size, now - log.segments[0].largest_timestamp())
            if log.size
            else Content(log.log_start_offset, log.log_end_offset, 0, 0)
            for _, log in led_logs(local.broker, name)
        ]
        for name in names
    }
