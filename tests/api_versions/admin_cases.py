"""The cases for metadata, topics, configs, log directories and client metrics."""

from typing import Any

from pykbroker.protocol.enums import ConfigResourceType, ElectionType, UpgradeType
from pykbroker.protocol.error_codes import ErrorCode
from tests.api_versions.case import Ask, case
from tests.api_versions.cluster import PARTITION, TIMEOUT_MS, Cluster
from tests.api_versions.controller_cases import absent_broker
from tests.api_versions.nodes import BROKER, OTHER_BROKER
from tests.support.requests.cluster_asker import unique

BROKERS, CONTROLLERS = 1, 2  # the endpoint types


@case("ApiVersions", empty="zk_migration_ready")
def api_versions(cluster: Cluster, ask: Ask) -> None:
    ask(client_software_name="test", client_software_version="1")


@case("Metadata")
def metadata(cluster: Cluster, ask: Ask) -> None:
    names = [cluster.shared(with_offline_replica), "__consumer_offsets"]
    operations = {"include_cluster_authorized_operations": True, "include_topic_authorized_operations": True}
    # Version 0 has no list of offline replicas, and reports them by an error.
    error = None if ask.version else ErrorCode.REPLICA_NOT_AVAILABLE
    ask(topics=[{"name": name} for name in names], **operations, error=error)
    ask(topics=[{"name": "__consumer_offsets"}])


def with_offline_replica(cluster: Cluster) -> str:
    with absent_broker(cluster) as absent:
        return cluster.create([BROKER, absent["broker_id"]]).name


@case("DescribeTopicPartitions", empty="eligible_leader_replicas last_known_elr")  # they need a failed broker
def describe_topic_partitions(cluster: Cluster, ask: Ask) -> None:
    topics = [{"name": cluster.shared(with_offline_replica)}, {"name": "__consumer_offsets"}]
    ask(topics=topics)
    ask(topics=topics, response_partition_limit=2)


@case("DescribeCluster", on="broker", empty="endpoint_type")  # its default stands for brokers
def describe_brokers(cluster: Cluster, ask: Ask) -> None:
    with absent_broker(cluster):
        cluster.wait_for_metadata()
        ask(include_cluster_authorized_operations=True, endpoint_type=BROKERS, include_fenced_brokers=True)


@case("DescribeCluster", on="controller", empty="rack is_fenced")
def describe_controllers(cluster: Cluster, ask: Ask) -> None:
    ask(include_cluster_authorized_operations=True, endpoint_type=CONTROLLERS)


@case("CreateTopics", empty="read_only is_sensitive")  # no topic config is
def create_topics(cluster: Cluster, ask: Ask) -> None:
    configs = [{"name": "retention.ms", "value": "1000"}]
    topics = [{"name": unique(), "num_partitions": 1, "replication_factor": 1, "configs": configs}]
    ask(topics=topics)
    ask(topics=topics, error=ErrorCode.TOPIC_ALREADY_EXISTS)


@case("DeleteTopics")
def delete_topics(cluster: Cluster, ask: Ask) -> None:
    topic = cluster.create()
    ask(topic_names=[topic.name], topics=[{"topic_id": topic.id}], timeout_ms=TIMEOUT_MS)


@case("CreatePartitions")
def create_partitions(cluster: Cluster, ask: Ask) -> None:
    topics = [{"name": cluster.create().name, "count": 3, "assignments": [{"broker_ids": [BROKER]}]}]
    ask(topics=topics, timeout_ms=TIMEOUT_MS)


def reassignment_fields(topic: str, *replicas: int) -> dict[str, Any]:
    return {"topics": [{"name": topic, "partitions": [{"partition_index": PARTITION, "replicas": list(replicas)}]}]}


@case("AlterPartitionReassignments")
def alter_partition_reassignments(cluster: Cluster, ask: Ask) -> None:
    ask(**reassignment_fields(cluster.create().name, OTHER_BROKER), allow_replication_factor_change=False)


@case("ListPartitionReassignments")
def list_partition_reassignments(cluster: Cluster, ask: Ask) -> None:
    with absent_broker(cluster) as absent:
        cluster.call("AlterPartitionReassignments", **reassignment_fields(cluster.create().name, absent["broker_id"]))
        ask()


@case("ElectLeaders")
def elect_leaders(cluster: Cluster, ask: Ask) -> None:
    topic = cluster.create([BROKER, OTHER_BROKER]).name
    cluster.call("AlterPartitionReassignments", **reassignment_fields(topic, OTHER_BROKER, BROKER))
    fields = {
        "election_type": ElectionType.PREFERRED,
        "topic_partitions": [{"topic": topic, "partitions": [PARTITION]}],
    }
    ask(**fields)
    ask(**fields, error=ErrorCode.ELECTION_NOT_NEEDED)


@case("DescribeConfigs", empty="is_default")  # Kafka 2.8 and 3 do not set it either
def describe_configs(cluster: Cluster, ask: Ask) -> None:
    keys = ["delegation.token.secret.key", "node.id", "num.io.threads"]
    resources = [
        {"resource_type": ConfigResourceType.BROKER, "resource_name": str(ask.node), "configuration_keys": keys}
    ]
    ask(resources=resources, include_synonyms=True, include_documentation=True)


@case("AlterConfigs")
@case("IncrementalAlterConfigs")
def alter_configs(cluster: Cluster, ask: Ask) -> None:
    resource = {"resource_type": ConfigResourceType.TOPIC, "resource_name": cluster.create().name}
    ask(resources=[{**resource, "configs": [{"name": "retention.ms", "value": "1000"}]}])


@case("ListConfigResources")
def list_config_resources(cluster: Cluster, ask: Ask) -> None:
    ask(resource_types=[ConfigResourceType.BROKER, ConfigResourceType.CLIENT_METRICS])


@case("UpdateFeatures")
def update_features(cluster: Cluster, ask: Ask) -> None:
    ask(feature_updates=[{"feature": "group.version", "max_version_level": 1, "upgrade_type": UpgradeType.UPGRADE}])


@case("DescribeLogDirs", empty="offset_lag is_future_key")  # they need a move in progress
def describe_log_dirs(cluster: Cluster, ask: Ask) -> None:
    ask(topics=[{"topic": cluster.shared(Cluster.filled).name, "partitions": [PARTITION]}])


@case("AlterReplicaLogDirs")
def alter_replica_log_dirs(cluster: Cluster, ask: Ask) -> None:
    topics = [{"name": cluster.filled().name, "partitions": [PARTITION]}]
    for directory in cluster.call("DescribeLogDirs").results:
        if not directory.log_dir.endswith("cordoned"):
            ask(dirs=[{"path": directory.log_dir, "topics": topics}])


@case("GetTelemetrySubscriptions")
def get_telemetry_subscriptions(cluster: Cluster, ask: Ask) -> None:
    ask()


@case("PushTelemetry")
def push_telemetry(cluster: Cluster, ask: Ask) -> None:
    given = cluster.call("GetTelemetrySubscriptions")
    ask.on(cluster.client(ask.node), client_instance_id=given.client_instance_id, subscription_id=given.subscription_id)
