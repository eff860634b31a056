"""MetadataImage: the cluster metadata at one log offset. Immutable; unchanged parts are shared between images."""

from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.broker.metadata.topics import EMPTY_TOPICS, TopicsImage
from pykbroker.ids import Endpoint, Uuid

METADATA_VERSION = "metadata.version"
# The numbers of Kafka's ConfigResource.Type, which ConfigRecord and the config APIs use.
TOPIC_RESOURCE = 2
BROKER_RESOURCE = 4
CLIENT_METRICS_RESOURCE = 16
GROUP_RESOURCE = 32
CLUSTER_NAME = "kafka-cluster"  # the only valid name of the CLUSTER resource in ACLs

NOTHING: Mapping[str, str] = {}


class FeaturesImage(NamedTuple):
    """The finalized feature levels above 0, including metadata.version."""

    finalized: Mapping[str, int]

    @property
    def metadata_version(self) -> int:
        """The finalized level of metadata.version; 0 before the first record."""
        return self.finalized.get(METADATA_VERSION, 0)

    def level(self, name: str) -> int:
        return self.finalized.get(name, 0)


class BrokerRegistration(NamedTuple):
    """A registered broker. `directories`: ids of its online log directories; `features`: (min, max) it supports."""

    id: int
    epoch: int
    incarnation_id: Uuid
    endpoints: tuple[Endpoint, ...]
    features: Mapping[str, tuple[int, int]]
    rack: str | None
    fenced: bool
    in_controlled_shutdown: bool
    is_migrating_zk_broker: bool = False
    directories: tuple[Uuid, ...] = ()
    cordoned_directories: tuple[Uuid, ...] | None = None

    @property
    def is_active(self) -> bool:
        """Whether the broker may lead partitions and be in an ISR."""
        return not self.fenced and not self.in_controlled_shutdown

    def endpoint(self, listener: str) -> Endpoint | None:
        return next((endpoint for endpoint in self.endpoints if endpoint.listener == listener), None)


class ControllerRegistration(NamedTuple):
    id: int
    incarnation_id: Uuid
    zk_migration_ready: bool
    endpoints: tuple[Endpoint, ...]
    features: Mapping[str, tuple[int, int]]


class ConfigsImage:
    """Dynamic configs by resource. Holds only the overrides, not the effective values."""

    __slots__ = ("_data", "known_subscriptions")

    def __init__(
        self,
        data: Mapping[tuple[int, str], Mapping[str, str]],
        known_subscriptions: Mapping[str, Mapping[str, str]] | None = None,
    ) -> None:
        """`known_subscriptions` holds an earlier image's client metrics subscriptions.

        If it is None, the subscriptions are collected from `data` when they are first needed.
        """
        self._data = data
        self.known_subscriptions = known_subscriptions

    @property
    def resources(self) -> Mapping[tuple[int, str], Mapping[str, str]]:
        """Maps (resource type, name) to the resource's config overrides. Resources without overrides are absent."""
        return self._data

    def overrides(self, resource_type: int, name: str) -> Mapping[str, str]:
        return self._data.get((resource_type, name), NOTHING)

    def topic(self, name: str) -> Mapping[str, str]:
        return self.overrides(TOPIC_RESOURCE, name)

    def broker(self, node_id: int | str) -> Mapping[str, str]:
        """Returns one broker's overrides. The id "" selects the cluster-wide defaults."""
        return self.overrides(BROKER_RESOURCE, str(node_id))

    def group(self, name: str) -> Mapping[str, str]:
        return self.overrides(GROUP_RESOURCE, name)

    def client_metrics(self, name: str) -> Mapping[str, str]:
        return self.overrides(CLIENT_METRICS_RESOURCE, name)

    @property
    def client_metrics_subscriptions(self) -> Mapping[str, Mapping[str, str]]:
        """The configs of each client metrics subscription, by name."""
        if self.known_subscriptions is None:
            self.known_subscriptions = {
                name: overrides for (kind, name), overrides in self._data.items() if kind == CLIENT_METRICS_RESOURCE
            }
        return self.known_subscriptions

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ConfigsImage) and self._data == other._data

    # Instances are compared by value, and hashing all their contents would be too slow.
    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        # The config values are omitted, because they may be secrets.
        return f"ConfigsImage({len(self._data)} resources)"


class ProducerIdsImage(NamedTuple):
    """The first producer id that is not yet allocated, or -1 before the first block."""

    next_producer_id: int = -1


class AclImage(NamedTuple):
    """One ACL. The integer fields are values of ResourceType, PatternType, AclOperation and AclPermissionType."""

    resource_type: int
    resource_name: str
    pattern_type: int
    principal: str
    host: str
    operation: int
    permission_type: int


class ScramCredential(NamedTuple):
    salt: bytes
    stored_key: bytes
    server_key: bytes
    iterations: int

    def __repr__(self) -> str:
        # The credential's keys are omitted, because they are secrets.
        return f"<ScramCredential of {self.iterations} iterations>"


class DelegationTokenImage(NamedTuple):
    """A delegation token. Its times are in milliseconds since 1970."""

    token_id: str
    owner: str
    requester: str
    renewers: tuple[str, ...]
    issue_timestamp: int
    max_timestamp: int
    expiration_timestamp: int


# A quota's entity: (type, name) pairs, sorted by type. A name of None means the default entity.
QuotaEntity = tuple[tuple[str, str | None], ...]


class MetadataImage(NamedTuple):
    """The cluster metadata at one offset of the metadata log.

    `offset` and `epoch` are those of the last replayed record, or -1 in an empty image. `scram` maps (mechanism, user)
    to a credential. `client_quotas` maps an entity to its quota values by name. `delegation_tokens` maps a token id to
    its token.
    """

    cluster_id: str
    offset: int
    epoch: int
    features: FeaturesImage
    brokers: Mapping[int, BrokerRegistration]
    controllers: Mapping[int, ControllerRegistration]
    topics: TopicsImage
    configs: ConfigsImage
    client_quotas: Mapping[QuotaEntity, Mapping[str, float]]
    producer_ids: ProducerIdsImage
    acls: Mapping[Uuid, AclImage]
    scram: Mapping[tuple[int, str], ScramCredential]
    delegation_tokens: Mapping[str, DelegationTokenImage]

    @classmethod
    def empty(cls, cluster_id: str = "") -> MetadataImage:
        """The image before the first record."""
        return cls(
            cluster_id=cluster_id,
            offset=-1,
            epoch=-1,
            features=FeaturesImage({}),
            brokers={},
            controllers={},
            topics=EMPTY_TOPICS,
            configs=ConfigsImage({}),
            client_quotas={},
            producer_ids=ProducerIdsImage(),
            acls={},
            scram={},
            delegation_tokens={},
        )

    def is_unfenced(self, broker_id: int) -> bool:
        broker = self.brokers.get(broker_id)
        return broker is not None and not broker.fenced
