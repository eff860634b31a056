"""Builds the DescribeConfigs response for brokers and controllers (ConfigHelper)."""

from typing import NamedTuple

from pykbroker.broker.config import describe, loggers
from pykbroker.broker.config.describe import ConfigEntry
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.handlers.authorization import Guarded
from pykbroker.broker.handlers.config_resources import why_denied
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topic_names import why_invalid
from pykbroker.broker.pending import give_way
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ConfigResourceType, ConfigSource
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResourceResult,
    DescribeConfigsResponse,
    DescribeConfigsResult,
    DescribeConfigsSynonym,
)

_MALFORMED = (
    "This most likely occurs because of a request being malformed by the client library or the message was sent to an "
    "incompatible broker. See the broker logs for more details."
)
# The maximum number of configs in a response. Each resource adds up to about 300 configs, so a request that repeats a
# resource or names nonexistent groups could otherwise cause a huge response. The first mention of each topic does not
# count towards the limit.
MAX_ROWS = 200_000
TURN = 20  # resources described before yielding; takes about 10 ms
_INT_RANGE = range(-(1 << 31), 1 << 31)
_DOCUMENTED_KINDS = {
    ConfigResourceType.TOPIC: "topic",
    ConfigResourceType.BROKER: "broker",
    ConfigResourceType.GROUP: "group",
    ConfigResourceType.CLIENT_METRICS: "client_metrics",
}


class KnownConfigs(NamedTuple):
    """The configs that a node can describe: its own and those in the metadata image."""

    node_id: int
    own: DynamicBrokerConfig
    image: MetadataImage


async def describe_configs(
    node: Guarded, ctx: RequestContext, request: DescribeConfigsRequest, known: KnownConfigs
) -> DescribeConfigsResponse:
    results: list[DescribeConfigsResult] = []
    topics: set[str] = set()
    # Caches the result for each set of requested keys. All topics without overrides share it.
    plain: dict[frozenset[str], list[DescribeConfigsResourceResult]] = {}
    entry_count = 0
    for number, resource in enumerate(request.resources, 1):
        is_topic = resource.resource_type == ConfigResourceType.TOPIC
        is_free = is_topic and resource.resource_name not in topics
        if entry_count >= MAX_ROWS and not is_free:
            results.append(_too_much(resource))
        elif error := why_denied(node, ctx, AclOperation.DESCRIBE_CONFIGS, *_key(resource)):
            results.append(DescribeConfigsResult(error.code, error.message, *_key(resource)))
        elif is_topic:
            results.append(_describe_topic(known, request, resource, plain))
        else:
            results.append(_describe(known, request, resource))
        if is_free:
            topics.add(resource.resource_name)
        else:
            entry_count += len(results[-1].configs)
        if number % TURN == 0:
            await give_way()
    return DescribeConfigsResponse(results=results)


def error_response(request: DescribeConfigsRequest, error: KafkaError, version: int) -> DescribeConfigsResponse:
    """Sets the error on every resource, because the response has no top-level error."""
    return DescribeConfigsResponse(
        results=[DescribeConfigsResult(error.code, error.message, *_key(resource)) for resource in request.resources]
    )


def _describe_topic(
    known: KnownConfigs,
    request: DescribeConfigsRequest,
    resource: DescribeConfigsResource,
    plain: dict[frozenset[str], list[DescribeConfigsResourceResult]],
) -> DescribeConfigsResult:
    name = resource.resource_name
    if name not in known.image.topics or known.image.configs.topic(name):
        return _describe(known, request, resource)
    keys = frozenset(resource.configuration_keys or ())
    if keys not in plain:
        plain[keys] = _describe(known, request, resource).configs
    return DescribeConfigsResult(resource_type=resource.resource_type, resource_name=name, configs=plain[keys])


def _key(resource: DescribeConfigsResource) -> tuple[int, str]:
    return resource.resource_type, resource.resource_name


def _too_much(resource: DescribeConfigsResource) -> DescribeConfigsResult:
    return DescribeConfigsResult(
        resource_type=resource.resource_type,
        resource_name=resource.resource_name,
        error_code=ErrorCode.INVALID_REQUEST,
        error_message=f"A response holds at most {MAX_ROWS} configs, not counting topics. Request fewer resources.",
    )


def _describe(
    known: KnownConfigs, request: DescribeConfigsRequest, resource: DescribeConfigsResource
) -> DescribeConfigsResult:
    result = DescribeConfigsResult(resource_type=resource.resource_type, resource_name=resource.resource_name)
    try:
        entries = _entries(known, resource.resource_type, resource.resource_name)
    except KafkaError as error:
        result.error_code = error.code
        result.error_message = error.message or ""
        return result
    wanted = frozenset(resource.configuration_keys or ())
    is_logger = resource.resource_type == ConfigResourceType.BROKER_LOGGER
    result.configs = [
        _response_entry(entry, request.include_synonyms, "" if is_logger else _documentation(request, resource, entry))
        for entry in entries
        if not wanted or entry.name in wanted
    ]
    return result


def _entries(known: KnownConfigs, kind: int, name: str) -> list[ConfigEntry]:
    """Returns the config entries of one resource. Raises KafkaError."""
    configs = known.own
    if kind == ConfigResourceType.TOPIC:
        _check_topic(known, name)
        return describe.describe_topic(configs.topic_config(name), configs.levels)
    if kind == ConfigResourceType.BROKER:
        if not name:
            return describe.describe_cluster_default(configs.levels)
        _check_broker(known, name, f"{known.node_id} or empty string,")
        return describe.describe_broker(configs.current, configs.levels)
    if kind == ConfigResourceType.BROKER_LOGGER:
        _check_named(name, "Broker id must not be empty")
        _check_broker(known, name, str(known.node_id))
        source = ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG
        return [ConfigEntry(logger, level, source, []) for logger, level in loggers.levels().items()]
    if kind == ConfigResourceType.CLIENT_METRICS:
        _check_named(name, "Client metrics subscription name must not be empty")
        return describe.describe_client_metrics(known.image.configs.client_metrics(name))
    if kind == ConfigResourceType.GROUP:
        _check_named(name, "Group name must not be empty")
        return describe.describe_group(configs.group_config(name), configs.levels)
    raise KafkaError(ErrorCode.INVALID_REQUEST, _MALFORMED)


def _check_topic(known: KnownConfigs, name: str) -> None:
    reason = why_invalid(name)
    if reason is not None:
        raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
    if name not in known.image.topics:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


def _check_named(name: str, message: str) -> None:
    if not name:
        raise KafkaError(ErrorCode.INVALID_REQUEST, message)


def _check_broker(known: KnownConfigs, name: str, expected: str) -> None:
    digits = name[1:] if name[0] in "+-" else name
    if not digits.isdecimal() or len(digits) > 10 or int(name) not in _INT_RANGE:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"Broker id must be an integer, but it is: {name}")
    if int(name) != known.node_id:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST, f"Unexpected broker id, expected {expected} but received {int(name)}"
        )


def _response_entry(
    entry: ConfigEntry, with_synonyms: bool, documentation: str | None
) -> DescribeConfigsResourceResult:
    return DescribeConfigsResourceResult(
        name=entry.name,
        value=entry.value,
        read_only=entry.read_only,
        config_source=entry.source,
        is_sensitive=entry.is_sensitive,
        synonyms=[DescribeConfigsSynonym(*synonym) for synonym in entry.synonyms] if with_synonyms else [],
        config_type=entry.config_type,
        documentation=documentation,
    )


def _documentation(
    request: DescribeConfigsRequest, resource: DescribeConfigsResource, entry: ConfigEntry
) -> str | None:
    if not request.include_documentation:
        return None
    from pykbroker.broker.config.documentation import DOCUMENTATION

    known = DOCUMENTATION[_DOCUMENTED_KINDS[ConfigResourceType(resource.resource_type)]].get(entry.name)
    return known[1] if known else None
