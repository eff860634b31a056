"""Creates the topics listed in create.topics at broker startup. Existing topics are left unchanged."""

from typing import TYPE_CHECKING, cast

from pykbroker.broker.config.known_names import CREATE_TOPICS
from pykbroker.broker.config.quorum import has_other_voters
from pykbroker.broker.config.sources.first_topics import FirstTopic, parse
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest

if TYPE_CHECKING:
    from pykbroker.protocol.messages.create_topics import CreateTopicsResponse

LOG = get_logger(__name__)
_VARIABLE = "KAFKA_CREATE_TOPICS"


async def create_first_topics(broker: Services) -> None:
    """Creates the missing topics. Logs a warning for each entry that is invalid or that the controller rejects."""
    wanted = {}
    for entry in parse(broker.config.texts[CREATE_TOPICS]):
        if isinstance(entry, FirstTopic):
            wanted[entry.name] = entry
        else:
            LOG.warning(
                "%s: invalid entry %r: expected NAME:PARTITIONS:REPLICAS, separated by commas", _VARIABLE, entry
            )
    missing = [topic for name, topic in wanted.items() if name not in broker.image.topics]
    if not missing:
        return
    # If this node is the only controller, other brokers cannot have joined yet. The replication factor is then capped
    # at the number of registered brokers.
    is_alone = "controller" in broker.config.process_roles and not has_other_voters(broker.config)
    max_replicas = len(broker.image.brokers) if is_alone else None
    request = CreateTopicsRequest(
        topics=[_creatable(topic, max_replicas) for topic in missing], timeout_ms=broker.config.request_timeout_ms
    )
    own = RequestContext(ApiKey.CREATE_TOPICS, API_TABLE[ApiKey.CREATE_TOPICS].max_version, principal=NODE)
    try:
        _report(
            cast("CreateTopicsResponse", await broker.controller.forward(own, request)), may_wait=max_replicas is None
        )
    except KafkaError as error:
        LOG.warning("%s: %s not created: %s", _VARIABLE, ", ".join(topic.name for topic in missing), error)


def _creatable(topic: FirstTopic, max_replicas: int | None) -> CreatableTopic:
    copies = topic.copies if max_replicas is None else min(topic.copies, max_replicas)
    policy = topic.cleanup_policy
    configs = [] if policy is None else [CreatableTopicConfig(name="cleanup.policy", value=policy)]
    return CreatableTopic(name=topic.name, num_partitions=topic.partitions, replication_factor=copies, configs=configs)


def _report(response: CreateTopicsResponse, *, may_wait: bool) -> None:
    """Logs the results of the topic creations.

    If `may_wait` is true, having too few brokers is not an error, because brokers that start later retry the creation.
    """
    created = []
    for topic in response.topics:
        if topic.error_code == ErrorCode.NONE:
            created.append(topic.name)
        elif may_wait and topic.error_code == ErrorCode.INVALID_REPLICATION_FACTOR:
            LOG.info("%s: %s will be created once there are enough brokers for its replicas", _VARIABLE, topic.name)
        elif topic.error_code != ErrorCode.TOPIC_ALREADY_EXISTS:
            reason = KafkaError(ErrorCode(topic.error_code), topic.error_message)
            LOG.warning("%s: %s not created: %s", _VARIABLE, topic.name, reason)
    if created:
        LOG.info("Topics created: %s", ", ".join(created))
