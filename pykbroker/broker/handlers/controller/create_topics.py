"""CreateTopics (19): creates topics. KIP-4, KIP-464 (defaults), KIP-525 (configs in the response)."""

from collections.abc import Mapping
from functools import cache, partial
from operator import attrgetter
from typing import TYPE_CHECKING

from pykbroker.broker.config.definitions import TOPIC
from pykbroker.broker.config.types import is_valid
from pykbroker.broker.controller import topic_control
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import Deciding
from pykbroker.broker.handlers.authorization import may, split
from pykbroker.broker.handlers.mutation_quota import Mutations
from pykbroker.broker.handlers.shared import mark_as_started, require_time
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.pending import compute, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfigs,
    CreatableTopicResult,
    CreateTopicsRequest,
    CreateTopicsResponse,
)

if TYPE_CHECKING:
    from pykbroker.broker.config.describe import ConfigEntry

STRICT_SINCE = 6  # first version with THROTTLING_QUOTA_EXCEEDED
_DENIED = "Authorization failed."


async def handle(controller: Controller, ctx: RequestContext, request: CreateTopicsRequest) -> CreateTopicsResponse:
    accepted, rejected = await compute(partial(split_request, request.topics), len(request.topics))
    if controller.authorizer is not None:
        accepted = await _allowed_topics(controller, ctx, accepted, rejected)
    if controller.fitted_factors:
        _fit_internal_topics(controller, accepted)
    effective = CreateTopicsRequest(topics=accepted, timeout_ms=request.timeout_ms, validate_only=request.validate_only)

    mutations = Mutations(controller, ctx, STRICT_SINCE)

    def decide(image: MetadataImage) -> Deciding[CreateTopicsResponse]:
        return topic_control.create_topics(
            image, effective, defaults(controller, image, ctx.client_id or "")._replace(charge=mutations.begin())
        )

    if not accepted:
        return CreateTopicsResponse(topics=rejected)
    require_time(request.timeout_ms, controller.config.release)
    response = await controller.execute_in_turns(decide)
    mutations.settle(response)
    if controller.authorizer is not None:
        await _hide_configs(controller, ctx, response.topics)
    if not request.validate_only:
        mark_as_started(response.topics, request.timeout_ms)
    response.topics.extend(rejected)
    return response


def _fitted(controller: Controller, setting: str | None, factor: int) -> int:
    """Lowers a factor that the supervisor has derived from its number of brokers, if some have been removed since."""
    return min(factor, len(controller.image.brokers) or factor) if setting in controller.fitted_factors else factor


def _fit_internal_topics(controller: Controller, topics: list[CreatableTopic]) -> None:
    from pykbroker.broker.controller_link.internal_replicas import FACTOR_SETTINGS

    for topic in topics:
        topic.replication_factor = _fitted(controller, FACTOR_SETTINGS.get(topic.name), topic.replication_factor)


async def _allowed_topics(
    controller: Controller, ctx: RequestContext, topics: list[CreatableTopic], rejected: list[CreatableTopicResult]
) -> list[CreatableTopic]:
    """Returns the topics that the client may create. Appends an error to `rejected` for each denied topic."""
    create, name_of = AclOperation.CREATE, attrgetter("name")
    allowed, denied = await split(controller, ctx, create, ResourceType.TOPIC, topics, name_of, or_cluster=create)
    code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    rejected += [CreatableTopicResult(topic.name, error_code=code, error_message=_DENIED) for topic in denied]
    return allowed


async def _hide_configs(controller: Controller, ctx: RequestContext, entries: list[CreatableTopicResult]) -> None:
    """Hides a topic's configs, partition count and replication factor if the client lacks DESCRIBE_CONFIGS on it."""
    operation = AclOperation.DESCRIBE_CONFIGS
    for count, entry in enumerate(entries, 1):
        await pause_after(count)
        if not entry.error_code and not may(
            controller, ctx, operation, ResourceType.TOPIC, entry.name, is_requested=False
        ):
            entry.topic_config_error_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
            entry.num_partitions = entry.replication_factor = -1
            entry.configs = []


def split_request(topics: list[CreatableTopic]) -> tuple[list[CreatableTopic], list[CreatableTopicResult]]:
    """Returns the topics to create, and error entries for duplicates and the metadata topic (ControllerApis)."""
    counts: dict[str, int] = {}
    for topic in topics:
        counts[topic.name] = counts.get(topic.name, 0) + 1
    rejected: list[CreatableTopicResult] = []
    for name, count in counts.items():
        if count > 1:
            rejected.append(_error_entry(name, "Duplicate topic name."))
        elif name == CLUSTER_METADATA_TOPIC:
            rejected.append(_error_entry(name, f"Creation of internal topic {CLUSTER_METADATA_TOPIC} is prohibited."))
    accepted = [t for t in topics if counts[t.name] == 1 and t.name != CLUSTER_METADATA_TOPIC]
    return accepted, rejected


def defaults(controller: Controller, image: MetadataImage, client_id: str = "") -> topic_control.Defaults:
    """Returns the topic defaults and config callbacks, based on the controller's config."""
    from pykbroker.broker.config.describe import describe_new_topic, describe_overrides
    from pykbroker.broker.config.dynamic import config_of
    from pykbroker.broker.config.validation.validate import validate_topic_overrides

    config = controller.config
    current = config_of(config, image, controller.node_id)

    def check(overrides: Mapping[str, str]) -> None:
        if not all(name in TOPIC and is_valid(name, text, TOPIC[name]) for name, text in overrides.items()):
            from pykbroker.broker.handlers.config_resources import note_client_settings

            note_client_settings(config.definitions, "topic", overrides, client_id)
        validate_topic_overrides(overrides, current)

    @cache
    def inherited() -> dict[str, CreatableTopicConfigs]:
        return {entry.name: _config_entry(entry) for entry in describe_new_topic(config, image, {})}

    def describe(overrides: Mapping[str, str]) -> list[CreatableTopicConfigs]:
        entries = inherited()
        if overrides:
            entries = entries | {
                entry.name: _config_entry(entry) for entry in describe_overrides(overrides, config.definitions.topic)
            }
        return [entries[name] for name in sorted(entries)]

    return topic_control.Defaults(
        num_partitions=config.num_partitions,
        replication_factor=_fitted(controller, "default.replication.factor", config.default_replication_factor),
        check_configs=check,
        describe_configs=describe,
        rng=controller.rng,
        folds_names=controller.folds_names,
    )


def _config_entry(entry: ConfigEntry) -> CreatableTopicConfigs:
    return CreatableTopicConfigs(
        name=entry.name,
        value=None if entry.is_sensitive else entry.value,
        read_only=entry.read_only,
        config_source=entry.source,
        is_sensitive=entry.is_sensitive,
    )


def error_response(request: CreateTopicsRequest, error: KafkaError, version: int) -> CreateTopicsResponse:
    """Sets the error on every topic (CreateTopicsRequest.getErrorResponse)."""
    entries = [
        CreatableTopicResult(name=t.name, error_code=error.code, error_message=error.message) for t in request.topics
    ]
    return CreateTopicsResponse(topics=entries)


def _error_entry(name: str, message: str) -> CreatableTopicResult:
    return CreatableTopicResult(name=name, error_code=ErrorCode.INVALID_REQUEST, error_message=message)
