"""The cases for classic, consumer and streams groups, and their offsets."""

from collections.abc import Callable
from functools import partial
from typing import Any

from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from tests.api_versions.case import Ask, case
from tests.api_versions.cluster import PARTITION, TIMEOUT_MS, Cluster, offsets_of
from tests.api_versions.nodes import OTHER_BROKER
from tests.support.requests.cluster_asker import unique
from tests.support.waiting import eventually

INSTANCE = "instance"
SUBSCRIPTION = b"\0\0" + b"\0\0\0\1\0\1t" + b"\xff" * 4  # version 0, the topic "t", no user data
PROTOCOL = {"protocol_type": "consumer", "protocol_name": "range"}
TASKS = ("active_tasks", "standby_tasks", "warmup_tasks")
MISSING_SOURCE = {"subtopologies": [{"subtopology_id": "0", "source_topics": ["missing"]}]}


def join_fields(group: str) -> dict[str, Any]:
    return {
        "group_id": group,
        "session_timeout_ms": 30 * TIMEOUT_MS,
        "rebalance_timeout_ms": 10 * TIMEOUT_MS,
        "protocol_type": "consumer",
        "protocols": [{"name": "range", "metadata": SUBSCRIPTION}],
        "group_instance_id": INSTANCE,
    }


def joined(cluster: Cluster) -> dict[str, Any]:
    """Returns the fields that identify the static leader of a new classic group."""
    group = unique("classic")
    response = cluster.call("JoinGroup", **join_fields(group))
    return {"group_id": group, "member_id": response.member_id, "group_instance_id": INSTANCE}


def sync_fields(member: dict[str, Any]) -> dict[str, Any]:
    assignments = [{"member_id": member["member_id"], "assignment": b"partitions"}]
    return {**member, **PROTOCOL, "generation_id": 1, "assignments": assignments}


def stable(cluster: Cluster) -> dict[str, Any]:
    member = joined(cluster)
    cluster.call("SyncGroup", **sync_fields(member))
    return member


def committed(cluster: Cluster) -> str:
    """Returns an empty group with an offset."""
    group = unique("offsets")
    cluster.call("OffsetCommit", group_id=group, topics=offsets_of(cluster.shared(Cluster.filled)))
    return group


@case("JoinGroup")
def join_group(cluster: Cluster, ask: Ask) -> None:
    fields = join_fields(unique("classic"))
    if ask.version == 4:  # it demands a member id, and has no static members
        fields["member_id"] = ask(**fields, error=ErrorCode.MEMBER_ID_REQUIRED).member_id
    ask(**fields)
    if ask.version >= 5:
        ask(**join_fields(stable(cluster)["group_id"]))  # the static leader returns
    ask(**fields, at=OTHER_BROKER, error=ErrorCode.NOT_COORDINATOR)


@case("SyncGroup")
def sync_group(cluster: Cluster, ask: Ask) -> None:
    ask(**sync_fields(joined(cluster)))


@case("Heartbeat")
def heartbeat(cluster: Cluster, ask: Ask) -> None:
    ask(**cluster.shared(stable), generation_id=1)


@case("LeaveGroup")
def leave_group(cluster: Cluster, ask: Ask) -> None:
    member = stable(cluster)
    identity = {"member_id": member["member_id"], "group_instance_id": INSTANCE, "reason": "done"}
    fields = {"group_id": member["group_id"], "member_id": member["member_id"], "members": [identity]}
    ask(**fields)
    ask(**fields, error=ErrorCode.UNKNOWN_MEMBER_ID)


@case("DescribeGroups")
def describe_groups(cluster: Cluster, ask: Ask) -> None:
    groups = [cluster.shared(stable)["group_id"]]
    ask(groups=groups, include_authorized_operations=True)
    ask(groups=groups, at=OTHER_BROKER, error=ErrorCode.NOT_COORDINATOR)
    ask(groups=["missing"], error=ErrorCode.GROUP_ID_NOT_FOUND if ask.version >= 6 else None)


@case("ListGroups")
def list_groups(cluster: Cluster, ask: Ask) -> None:
    cluster.shared(stable)
    ask(states_filter=["Stable"], types_filter=["classic"])


@case("DeleteGroups")
def delete_groups(cluster: Cluster, ask: Ask) -> None:
    ask(groups_names=[committed(cluster)])
    ask(groups_names=[cluster.shared(stable)["group_id"]], error=ErrorCode.NON_EMPTY_GROUP)


@case("OffsetCommit")
def offset_commit(cluster: Cluster, ask: Ask) -> None:
    ask(**cluster.shared(stable), generation_id_or_member_epoch=1, topics=offsets_of(cluster.shared(Cluster.filled)))


@case("OffsetFetch")
def offset_fetch(cluster: Cluster, ask: Ask) -> None:
    group, topic = cluster.shared(committed), cluster.shared(Cluster.filled)
    topics = [{"name": topic.name, "partition_indexes": [PARTITION]}]
    groups = [{"group_id": group, "topics": [{**topics[0], "topic_id": topic.id}]}]
    ask(group_id=group, topics=topics, groups=groups, require_stable=True)
    ask(group_id=group, topics=topics, groups=groups, at=OTHER_BROKER, error=ErrorCode.NOT_COORDINATOR)


@case("OffsetDelete")
def offset_delete(cluster: Cluster, ask: Ask) -> None:
    topics = [{"name": cluster.shared(Cluster.filled).name, "partitions": [{"partition_index": PARTITION}]}]
    ask(group_id=committed(cluster), topics=topics)


def consumer_fields(cluster: Cluster) -> dict[str, Any]:
    return {
        "group_id": unique("consumer"),
        "member_id": str(Uuid.random()),
        "instance_id": INSTANCE,
        "rack_id": "rack",
        "rebalance_timeout_ms": TIMEOUT_MS,
        "subscribed_topic_names": [cluster.shared(Cluster.filled).name],
        "subscribed_topic_regex": "nothing.*",
        "topic_partitions": [],
    }


@case("ConsumerGroupHeartbeat")
def consumer_group_heartbeat(cluster: Cluster, ask: Ask) -> None:
    ask(**consumer_fields(cluster), until=lambda response: response.assignment.topic_partitions)


@case("ConsumerGroupDescribe")
def consumer_group_describe(cluster: Cluster, ask: Ask) -> None:
    fields = consumer_fields(cluster)
    cluster.call("ConsumerGroupHeartbeat", **fields, until=lambda response: response.assignment.topic_partitions)
    ask(group_ids=[fields["group_id"]], include_authorized_operations=True)


def streams_members(cluster: Cluster) -> list[dict[str, Any]]:
    """Returns the join requests of two members, for a topology with state whose internal topics exist."""
    source, repartition, changelog = (cluster.create().name for _ in range(3))
    internal = {"replication_factor": 1, "topic_configs": [{"key": "retention.ms", "value": "1000"}]}
    subtopologies = [
        {"subtopology_id": "0", "source_topics": [source], "repartition_sink_topics": [repartition]},
        {
            "subtopology_id": "1",
            "repartition_source_topics": [{"name": repartition, "partitions": 2, **internal}],
            "state_changelog_topics": [{"name": changelog, **internal}],
        },
    ]
    group = unique("streams")
    return [
        {
            "group_id": group,
            "member_id": name,
            "instance_id": name,
            "process_id": name,
            "rack_id": "rack",
            "rebalance_timeout_ms": TIMEOUT_MS,
            "topology": {"epoch": 1, "subtopologies": subtopologies},
            "user_endpoint": {"host": name, "port": 8080},
            "client_tags": [{"key": "zone", "value": name}],
            **{tasks: [] for tasks in TASKS},
        }
        for name in ("first", "second")
    ]


def balance(send: Callable[..., Any], members: list[dict[str, Any]]) -> None:
    """Sends the members' heartbeats until each of them has active and standby tasks."""
    requests = [dict(member) for member in members]
    offsets = [{"subtopology_id": "1", "partition": PARTITION, "offset": 5}]

    def beat(request: dict[str, Any]) -> bool:
        response = send(**request)
        request.update(topology=None, member_epoch=response.member_epoch)
        request.update(task_offsets=offsets, task_end_offsets=offsets)
        for kind in TASKS:
            if (tasks := getattr(response, kind)) is not None:
                request[kind] = [{"subtopology_id": t.subtopology_id, "partitions": t.partitions} for t in tasks]
        return bool(request["active_tasks"] and request["standby_tasks"])

    eventually(lambda: [beat(request) for request in requests], all)
    for request in requests:
        beat(request)


# No assignor of Kafka 4.4 makes warm-up tasks, and topology descriptions need a Java plug-in.
@case("StreamsGroupHeartbeat", empty="warmup_tasks topology_description_required acceptable_recovery_lag_legacy")
def streams_group_heartbeat(cluster: Cluster, ask: Ask) -> None:
    members = streams_members(cluster)
    balance(ask, members)
    # A missing topic gives a status. As in Kafka, a member with an endpoint would get an error instead.
    ask(**{**members[0], "group_id": unique("streams"), "topology": MISSING_SOURCE, "user_endpoint": None})


@case("StreamsGroupDescribe", empty="warmup_tasks topology_description is_classic")
def streams_group_describe(cluster: Cluster, ask: Ask) -> None:
    members = streams_members(cluster)
    balance(partial(cluster.call, "StreamsGroupHeartbeat"), members)
    ask(group_ids=[members[0]["group_id"]], include_authorized_operations=True, include_topology_description=True)
