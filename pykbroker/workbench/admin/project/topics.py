"""Creates the missing topics in few requests, and reports how the existing ones differ from their declarations."""

from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.config.errors import ConfigError, error_in
from pykbroker.broker.config.quorum import has_other_voters
from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP
from pykbroker.broker.log.directory.log_dir import is_case_insensitive
from pykbroker.broker.metadata.topic_names import unify_collision_characters
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.project.state import Conflict, StartTopic, Warn
from pykbroker.workbench.admin.topics import BROKER_DEFAULT, mark_lowered, serves_topic

if TYPE_CHECKING:
    from pykbroker.workbench.loading.limits import Lift

PARTITIONS, REPLICAS = "partitions", "replicas"
_TIMEOUT: Final = 120  # seconds; a slow disk needs long for thousands of logs
_CREATE_VERSION: Final = 4  # later versions return all configs of each topic


class Shape(NamedTuple):
    partitions: int
    replicas: int
    config: dict[str, str]


class Survey(NamedTuple):
    """`may_grow`: the controller runs in another node too, so more brokers may be starting.

    `collisions` has, for a missing topic, the existing one whose name prevents its creation.
    """

    existing: dict[str, Shape]
    brokers: int
    default_partitions: int
    may_grow: bool
    collisions: dict[str, str]
    ids: dict[str, str]


class CreatedTopics:
    """A part of a cluster: the topics that create_missing() has created, and that no declarations list yet."""

    def __init__(self, _: Cluster) -> None:
        self.names: set[str] = set()


async def create_missing(cluster: Cluster, topics: Mapping[str, StartTopic], warn: Warn) -> set[str]:
    """Returns the names of the new topics, when all brokers serve them.

    Raises ConfigError, or KafkaError if a retry may help. Before a Conflict is raised, the other topics are created.
    """
    survey = await cluster.brokers.call_any(survey_topics, list(topics))
    may_grow = max_replicas(cluster, survey) is None
    missing: dict[str, Shape] = {}
    lowered = [name for name, topic in topics.items() if topic.inherits_min_isr and not topic.replicas]
    for name, topic in topics.items():
        replicas = topic.replicas or BROKER_DEFAULT
        if replicas > survey.brokers and not may_grow:
            replicas = survey.brokers
            lowered.append(name)
            warn(f"{topic.origin}: no topic gets more than {words.count(replicas, 'replica')}, one for each broker")
        wanted = Shape(topic.partitions or BROKER_DEFAULT, replicas, dict(topic.config))
        lifts = await _lifts(cluster, name, topic, is_new=name not in survey.existing)
        if name not in survey.existing:
            for lift in lifts:
                warn(f"{topic.origin}: {lift.notice(name)}")
            missing[name] = wanted._replace(config=wanted.config | {lift.name: lift.value for lift in lifts})
            continue
        existing = survey.existing[name]
        wanted.config.update((lift.name, lift.value) for lift in lifts if existing.config.get(lift.name) == lift.value)
        if differences := ", ".join(_describe(*each) for each in shape_differences(existing, wanted)):
            advice = _how_to_change(name, existing, wanted)
            warn(f"{topic.origin}: the topic {name} exists with {differences}, and is left as it is. {advice}")
    created, colliding = set(missing), []
    cluster.part(CreatedTopics).names |= created
    for request in _requests(missing, survey.default_partitions):
        for name, code, message in await cluster.brokers.call_any(request_creations, request):
            error = KafkaError(ErrorCode(code), message)
            if code in RETRIABLE or (may_grow and code == ErrorCode.INVALID_REPLICATION_FACTOR):
                raise KafkaError(error.code, f"cannot create {name!r}: {message}")
            if code == ErrorCode.INVALID_REPLICATION_FACTOR and not topics[name].replicas:
                advice = "Lower default.replication.factor, or start more brokers"
                raise cannot_create(name, topics[name], f"{error} {advice}")
            if code == ErrorCode.INVALID_TOPIC_EXCEPTION and name in survey.collisions:
                colliding.append(name)
            elif code != ErrorCode.TOPIC_ALREADY_EXISTS:
                raise cannot_create(name, topics[name], error)
            created.remove(name)
            cluster.part(CreatedTopics).names.discard(name)

    async def are_served() -> bool | None:
        names = [name for name in topics if name not in colliding]
        return all((await cluster.brokers.call_all(serves_topics, names)).values()) or None

    _ = await cluster.wait(are_served, lambda: "not all brokers know the new topics", _TIMEOUT)
    if lowered:
        await mark_lowered(cluster, lowered)
    if colliding:
        raise _collision(colliding[0], topics[colliding[0]], survey.collisions[colliding[0]])
    return created


def max_replicas(cluster: Cluster, survey: Survey) -> int | None:
    """Returns the number of brokers, or None if more of them may be starting."""
    return None if survey.may_grow and cluster.controller is None else survey.brokers


def _collision(name: str, topic: StartTopic, other: str) -> Conflict:
    problem = cannot_create(name, topic, f"its name collides with that of the existing topic {other}")
    delete = command("topics delete", [other])
    advice = f"To keep the records, use the old name. To delete them, start once with the old name and run {delete}"
    return Conflict.of(str(problem), advice)


async def check_missing(cluster: Cluster, topics: Mapping[str, StartTopic]) -> None:
    """Raises the ConfigError of create_missing() for a missing topic that would soon delete its saved records."""
    if saved := [name for name, topic in topics.items() if topic.records and topic.records.extent]:
        survey = await cluster.brokers.call_any(survey_topics, saved)
        for name in saved:
            if name not in survey.existing:
                await _lifts(cluster, name, topics[name], is_new=True)


async def _lifts(cluster: Cluster, name: str, topic: StartTopic, *, is_new: bool) -> list[Lift]:
    """Returns the further configs with which a new topic accepts and keeps its saved records."""
    if topic.records is None or topic.records.extent is None:
        return []
    from pykbroker.workbench.admin.project.lifting import lifts_of

    try:
        return await lifts_of(cluster, name, topic.config, topic.records, is_new=is_new)
    except KafkaError as error:
        raise cannot_create(name, topic, error) from None


def cannot_create(name: str, topic: StartTopic, problem: object) -> ConfigError:
    return error_in(topic.origin, f"cannot create {name!r}: {problem}")


def shape_differences(existing: Shape, wanted: Shape) -> Iterator[tuple[str, str | None, str]]:
    """Yields PARTITIONS, REPLICAS or a declared config's name, each with its actual and its wanted value."""
    if wanted.partitions not in (BROKER_DEFAULT, existing.partitions):
        yield PARTITIONS, str(existing.partitions), str(wanted.partitions)
    if wanted.replicas not in (BROKER_DEFAULT, existing.replicas):
        yield REPLICAS, str(existing.replicas), str(wanted.replicas)
    for name, value in wanted.config.items():
        if (own := existing.config.get(name)) != value:
            yield name, own, value


def _describe(name: str, actual: str | None, wanted: str) -> str:
    if name in (PARTITIONS, REPLICAS):
        return f"{words.count(int(actual or 0), name.removesuffix('s'))} instead of {wanted}"
    return f"the default {name} instead of {wanted}" if actual is None else f"{name}={actual} instead of {wanted}"


def _how_to_change(name: str, existing: Shape, wanted: Shape) -> str:
    if 0 < wanted.partitions < existing.partitions or wanted.replicas not in (BROKER_DEFAULT, existing.replicas):
        return "To replace it, delete the topic and start again"
    options = ["-p", str(wanted.partitions)] if wanted.partitions > existing.partitions else []
    for key, value in wanted.config.items():
        if existing.config.get(key) != value:
            options += ["-c", f"{key}={value}"]
    return f"To change it, run {command('topics alter', [name], options)}"


def _requests(topics: dict[str, Shape], default_partitions: int) -> Iterator[dict[str, Shape]]:
    """Splits the topics, because the controller limits the metadata records of one request."""
    request: dict[str, Shape] = {}
    room = MAX_RECORDS_PER_USER_OP
    for name, shape in topics.items():
        records = 1 + len(shape.config) + max(shape.partitions, default_partitions)
        if records > room and request:
            yield request
            request, room = {}, MAX_RECORDS_PER_USER_OP
        request[name] = shape
        room -= records
    if request:
        yield request


@broker_call
async def survey_topics(local: LocalBroker, names: list[str]) -> Survey:
    image, config = local.broker.image, local.broker.config
    topics = {name: topic for name in names if (topic := image.topics.get(name)) is not None}
    existing = {
        name: Shape(len(topic.partitions), len(topic.partitions[0].replicas), dict(image.configs.topic(name)))
        for name, topic in topics.items()
    }
    ids = {name: str(topic.id) for name, topic in topics.items()}
    may_grow = "controller" not in config.process_roles or has_other_voters(config)
    missing = [name for name in names if name not in existing]
    collisions = _collisions(local, missing) if missing else {}
    return Survey(existing, len(image.brokers), config.num_partitions, may_grow, collisions, ids)


def _collisions(local: LocalBroker, missing: list[str]) -> dict[str, str]:
    """Kafka treats '.' like '_', and some file systems ignore the case of letters."""

    def alike(form: Callable[[str], str]) -> dict[str, str]:
        taken = {form(name): name for name in local.broker.image.topics.names()}
        return {name: taken[form(name)] for name in missing if form(name) in taken}

    if (by_case := alike(str.lower)) and not any(map(is_case_insensitive, log_directories(local.broker.config))):
        by_case = {}
    return by_case | alike(unify_collision_characters)


@broker_call(timeout=_TIMEOUT)
async def request_creations(local: LocalBroker, topics: dict[str, Shape]) -> list[tuple[str, int, str | None]]:
    """Returns the name, error code and message of each topic that was not created."""
    request = CreateTopicsRequest(topics=[_creatable(*each) for each in topics.items()], timeout_ms=_TIMEOUT * 1000)
    results = (await local.client.ask(request, _CREATE_VERSION)).topics
    return [(result.name, int(result.error_code), result.error_message) for result in results if result.error_code]


def _creatable(name: str, shape: Shape) -> CreatableTopic:
    partitions, replicas, config = shape
    configs = [CreatableTopicConfig(name=key, value=value) for key, value in config.items()]
    return CreatableTopic(name=name, num_partitions=partitions, replication_factor=replicas, configs=configs)


@broker_call
async def serves_topics(local: LocalBroker, names: list[str]) -> bool:
    for name in reversed(names):  # the last topic is the most likely to be missing
        if not await serves_topic(local, name):
            return False
    return True
