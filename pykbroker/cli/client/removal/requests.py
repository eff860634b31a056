"""The requests of the removal. All functions raise ClientError.

A broker that is not ready serves only the APIs that node/client_gate.py lists for this command.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from pykbroker.broker.controller.election.longest_log.election import LogEnd
from pykbroker.broker.controller.election.longest_log.survey import FETCH_VERSION, LIST_OFFSETS_VERSION, Survey
from pykbroker.cli.client.removal.plan import Partition
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import (
    AclOperation,
    AclPermissionType,
    ElectionType,
    PatternType,
    ResourceType,
)
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest
from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest
from pykbroker.protocol.messages.describe_topic_partitions import DescribeTopicPartitionsRequest
from pykbroker.protocol.messages.elect_leaders import ElectLeadersRequest, TopicPartitions
from pykbroker.protocol.messages.unregister_broker import UnregisterBrokerRequest
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import ConnectionFailed, NoResponse, check, check_all
from pykbroker.workbench.client.offsets import by_topic, entries_of

_MAX_PARTITIONS = 1000  # in one request, because the controller limits the records that it writes at a time
_LISTS_FENCED_BROKERS = 2  # the version of DescribeCluster
# The next plan shows whether the partition has a leader.
_ELECTION_OUTCOMES = (ErrorCode.ELECTION_NOT_NEEDED, ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE)


def sees_all_topics(client: Client) -> bool:
    """Returns false if the ACLs may hide topics, which a request for all topics would leave out without an error."""
    # No topic has "*" in its name, so such a name stands for those that have no ACL of their own.
    if not _may_describe(client, ["*"]):
        return False
    acls = client.send(
        DescribeAclsRequest(
            ResourceType.TOPIC, None, PatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY
        )
    )
    if acls.error_code == ErrorCode.SECURITY_DISABLED:
        return True
    check_all([acls])
    names = [each.resource_name + ("*" if each.pattern_type == PatternType.PREFIXED else "") for each in acls.resources]
    return _may_describe(client, names)


def _may_describe(client: Client, names: list[str]) -> bool:
    return all(topic.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED for topic in client.metadata(names).topics)


def read_cluster(client: Client) -> tuple[dict[TopicPartition, Partition], set[int]]:
    """Returns all partitions and the running brokers."""
    metadata = client.metadata()
    for key, entry in entries_of(metadata.topics):
        if entry.error_code == ErrorCode.LISTENER_NOT_FOUND:  # that broker would look like a stopped one
            check(entry.error_code, f"the leader of {key} lacks this listener: connect to one that all brokers have")
    partitions = {
        key: Partition(entry.leader_id, entry.replica_nodes, entry.isr_nodes)
        for key, entry in entries_of(metadata.topics)
    }
    for key, entry in admin.list_reassignments(client).items():
        if key in partitions:
            partitions[key] = partitions[key]._replace(
                replicas=entry.replicas, adding=entry.adding_replicas, removing=entry.removing_replicas
            )
    if ApiKey.DESCRIBE_TOPIC_PARTITIONS in client.api_versions():  # no release has an ELR without it
        for key, entry in _describe_partitions(client):
            if key in partitions and entry.eligible_leader_replicas:
                partitions[key] = partitions[key]._replace(elr=entry.eligible_leader_replicas)
    return partitions, {broker.node_id for broker in metadata.brokers}


def passed_over(client: Client, broker_ids: set[int]) -> set[TopicPartition]:
    """Returns the partitions in which these brokers may have acknowledged records that the leader lacks.

    Only pykbroker knows them once there is a leader. It adds such brokers to the last known ELR for this command.
    """
    return {key for key, entry in _describe_partitions(client) if broker_ids & set(entry.last_known_elr or ())}


def _describe_partitions(client: Client) -> Iterator[tuple[TopicPartition, Any]]:
    request = DescribeTopicPartitionsRequest()
    while page := _send_anyway(client, request, 0):
        check_all(page.topics)
        yield from entries_of(page.topics)
        if page.next_cursor is None:
            break
        request.cursor = page.next_cursor


def registered(client: Client) -> set[int] | None:
    """Returns the running and the stopped brokers. Apache Kafka before 4.0 does not list the latter: None."""
    response = _send_anyway(client, DescribeClusterRequest(include_fenced_brokers=True), _LISTS_FENCED_BROKERS)
    if response is None:
        return None
    check_all([response])
    return {broker.broker_id for broker in response.brokers}


def _send_anyway(client: Client, request: Message, version: int) -> Any:
    """Returns None if the broker lacks this version. A pykbroker that acts as an older release serves it anyway."""
    if client.api_versions().get(request.API_KEY, (-1, -1))[1] >= version:
        return client.send(request)
    connection = client.connection()
    connection.send(request, version, client.request_timeout)
    try:
        return connection.receive()
    except NoResponse:
        raise
    except ConnectionFailed:  # that is how Kafka rejects a version
        return None


def responds(client: Client, broker_id: int) -> bool:
    """Returns whether a broker accepts connections, at an address that no other broker has."""
    if list(client.listed.values()).count(client.listed[broker_id]) > 1:
        return False
    try:
        client.connection(broker_id)
    except ConnectionFailed:
        return False
    return True


def unregister(client: Client, broker_id: int) -> bool:
    """Returns whether the broker was registered."""
    response = _send_anyway(client, UnregisterBrokerRequest(broker_id), 0)
    # Kafka with ZooKeeper lacks the API, and forgets a stopped broker by itself.
    if response is None or response.error_code == ErrorCode.BROKER_ID_NOT_REGISTERED:
        return False
    check_all([response])
    return True


def log_ends(
    client: Client, broker_id: int, partitions: Collection[TopicPartition]
) -> dict[TopicPartition, LogEnd | None]:
    """Returns the ends of those replicas that the broker can read, or None for those that the ACLs deny."""
    survey = Survey(dict.fromkeys(partitions, NO_LEADER_EPOCH))
    # Apache Kafka before 2.7 cannot show a log's last epoch. A response without epochs ends the survey.
    has_epochs = client.api_versions()[ApiKey.FETCH][1] >= FETCH_VERSION
    version = LIST_OFFSETS_VERSION if has_epochs else LIST_OFFSETS_VERSION - 1
    request = survey.on_offsets(client.send(survey.begin(), broker_id, max_version=version))
    while request is not None:
        request = survey.on_fetch(client.send(request, broker_id, max_version=FETCH_VERSION))
    return survey.ends


def reassign(client: Client, moves: Mapping[TopicPartition, list[int] | None]) -> None:
    for part in _in_parts(moves):
        for key, error in admin.reassign(client, part).items():
            if error.code not in (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS):
                check(error.code, f"cannot reassign {key}: {error.detail}")


def elect_uncleanly(client: Client, partitions: Collection[TopicPartition]) -> None:
    for part in _in_parts(dict.fromkeys(sorted(partitions))):
        topics = [TopicPartitions(name, [index for index, _ in entries]) for name, entries in by_topic(part)]
        request = ElectLeadersRequest(ElectionType.UNCLEAN, topics, client.broker_timeout_ms)
        response = client.send_to_controller(request, lambda response: response.error_code)
        check(response.error_code)
        for topic in response.replica_election_results:
            check_all(each for each in topic.partition_result if each.error_code not in _ELECTION_OUTCOMES)


def _in_parts[T](values: Mapping[TopicPartition, T]) -> Iterator[dict[TopicPartition, T]]:
    items = list(values.items())
    return (dict(items[start : start + _MAX_PARTITIONS]) for start in range(0, len(items), _MAX_PARTITIONS))


def voters(client: Client) -> set[int]:
    """Returns the controllers of the quorum, or none for a cluster with ZooKeeper."""
    if ApiKey.DESCRIBE_QUORUM not in client.api_versions():
        return set()
    response = client.retry(lambda: admin.describe_quorum(client))
    return {voter.replica_id for voter in response.topics[0].partitions[0].current_voters}
