"""The cases for share groups and the share coordinator."""

from typing import Any

from pykbroker.ids import Uuid
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from tests.api_versions.case import Ask, case
from tests.api_versions.cluster import PARTITION, Cluster
from tests.api_versions.nodes import OTHER_BROKER
from tests.support.requests.cluster_asker import unique

ACCEPT = 1


def join_fields(cluster: Cluster) -> dict[str, Any]:
    group = unique("share")
    cluster.configure(ConfigResourceType.GROUP, group, {"share.auto.offset.reset": "earliest"})
    return {
        "group_id": group,
        "member_id": str(Uuid.random()),
        "rack_id": "rack",
        "subscribed_topic_names": [cluster.shared(Cluster.filled).name],
    }


def has_partitions(response: Any) -> bool:
    return bool(response.assignment and response.assignment.topic_partitions)


def joined(cluster: Cluster) -> dict[str, Any]:
    """Returns the fields that identify the member of a new share group."""
    fields = join_fields(cluster)
    cluster.call("ShareGroupHeartbeat", **fields, until=has_partitions)
    return {"group_id": fields["group_id"], "member_id": fields["member_id"]}


def session_fields(cluster: Cluster, member: dict[str, Any], **partition: Any) -> dict[str, Any]:
    topic = cluster.shared(Cluster.filled)
    return {**member, "topics": [{"topic_id": topic.id, "partitions": [{"partition_index": PARTITION, **partition}]}]}


def fetch_fields(cluster: Cluster, member: dict[str, Any]) -> dict[str, Any]:
    return {**session_fields(cluster, member), "max_wait_ms": 5000, "min_bytes": 1, "max_records": 9, "batch_size": 9}


@case("ShareGroupHeartbeat")
def share_group_heartbeat(cluster: Cluster, ask: Ask) -> None:
    ask(**join_fields(cluster), until=has_partitions)


@case("ShareGroupDescribe")
def share_group_describe(cluster: Cluster, ask: Ask) -> None:
    ask(group_ids=[joined(cluster)["group_id"]], include_authorized_operations=True)


@case("ShareFetch", empty="leader_epoch")  # it is 0
def share_fetch(cluster: Cluster, ask: Ask) -> None:
    fields = fetch_fields(cluster, joined(cluster))
    ask(**fields, until=lambda response: response.responses[0].partitions[0].acquired_records)
    ask(**fields, at=OTHER_BROKER, error=ErrorCode.NOT_LEADER_OR_FOLLOWER)


@case("ShareAcknowledge", empty="current_leader node_endpoints")  # they need a change of the leader
def share_acknowledge(cluster: Cluster, ask: Ask) -> None:
    member = joined(cluster)
    cluster.call("ShareFetch", **fetch_fields(cluster, member))
    batches = [{"first_offset": 2, "last_offset": 4, "acknowledge_types": [ACCEPT]}]
    ask(**session_fields(cluster, member, acknowledgement_batches=batches), share_session_epoch=1)


def alteration_fields(cluster: Cluster) -> dict[str, Any]:
    partitions = [{"partition_index": PARTITION, "start_offset": 3}]
    topics = [{"topic_name": cluster.shared(Cluster.filled).name, "partitions": partitions}]
    return {"group_id": unique("share"), "topics": topics}


@case("AlterShareGroupOffsets")
def alter_share_group_offsets(cluster: Cluster, ask: Ask) -> None:
    ask(**alteration_fields(cluster))


@case("DescribeShareGroupOffsets", empty="leader_epoch")  # it is 0
def describe_share_group_offsets(cluster: Cluster, ask: Ask) -> None:
    cluster.call("AlterShareGroupOffsets", **(fields := alteration_fields(cluster)))
    ask(groups=[{"group_id": fields["group_id"], "topics": None}])


@case("DeleteShareGroupOffsets")
def delete_share_group_offsets(cluster: Cluster, ask: Ask) -> None:
    cluster.call("AlterShareGroupOffsets", **(fields := alteration_fields(cluster)))
    ask(group_id=fields["group_id"], topics=[{"topic_name": fields["topics"][0]["topic_name"]}])


def state_fields(cluster: Cluster, group: str, **partition: Any) -> dict[str, Any]:
    topics = [{"topic_id": cluster.shared(Cluster.filled).id, "partitions": [{"partition": PARTITION, **partition}]}]
    return {"group_id": group, "topics": topics}


def write_fields(cluster: Cluster) -> dict[str, Any]:
    """Initializes the state of a new group, and returns the fields that write to it."""
    group = unique("share")
    cluster.call("InitializeShareGroupState", **state_fields(cluster, group, state_epoch=1, start_offset=2))
    batches = [{"first_offset": 3, "last_offset": 4, "delivery_state": 2, "delivery_count": 1}]
    state = {"state_epoch": 1, "leader_epoch": 1, "start_offset": 2, "delivery_complete_count": 2}
    return state_fields(cluster, group, **state, state_batches=batches)


def written(cluster: Cluster) -> str:
    cluster.call("WriteShareGroupState", **(fields := write_fields(cluster)))
    return fields["group_id"]


@case("InitializeShareGroupState")
def initialize_share_group_state(cluster: Cluster, ask: Ask) -> None:
    ask(**state_fields(cluster, unique("share"), state_epoch=1, start_offset=2))


@case("WriteShareGroupState")
def write_share_group_state(cluster: Cluster, ask: Ask) -> None:
    ask(**write_fields(cluster))


@case("ReadShareGroupState")
@case("ReadShareGroupStateSummary")
def read_share_group_state(cluster: Cluster, ask: Ask) -> None:
    fields = state_fields(cluster, written(cluster), leader_epoch=2)
    cluster.call("ReadShareGroupState", **fields)  # it stores the leader epoch
    ask(**fields)


@case("DeleteShareGroupState")
def delete_share_group_state(cluster: Cluster, ask: Ask) -> None:
    ask(**state_fields(cluster, written(cluster)))
