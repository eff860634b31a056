"""The cases for the requests between nodes: the quorum, registrations and changes of partitions."""

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from typing import Any

from pykbroker.ids import Uuid
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header
from pykbroker.protocol.messages.create_topics import CreateTopicsResponse
from tests.api_versions.case import Ask, case
from tests.api_versions.cluster import METADATA, PARTITION, TIMEOUT_MS, Cluster
from tests.api_versions.messages import request_of
from tests.api_versions.nodes import ADMIN, HOST, LEADER, OBSERVER, VOTER
from tests.support.requests.asker import bytes_of
from tests.support.requests.cluster_asker import unique
from tests.support.waiting import eventually

SASL_PLAINTEXT = 2
_NODE_IDS = count(100)


def node_fields(cluster: Cluster, listener: str) -> dict[str, Any]:
    """Returns the registration of a node that does not run. It has the observer's port, which the test owns."""
    features = [
        {"name": each.name, "min_supported_version": each.min_version, "max_supported_version": each.max_version}
        for each in cluster.call(
            "ApiVersions", at=LEADER, client_software_name="a", client_software_version="1"
        ).supported_features
    ]
    listeners = [{"name": listener, "host": HOST, "port": cluster.ports[OBSERVER], "security_protocol": SASL_PLAINTEXT}]
    return {"incarnation_id": Uuid.random(), "listeners": listeners, "features": features}


def broker_fields(cluster: Cluster) -> dict[str, Any]:
    own = {"broker_id": next(_NODE_IDS), "cluster_id": cluster.id, "rack": "rack", "log_dirs": [Uuid.random()]}
    return node_fields(cluster, "BROKER") | own


@contextmanager
def absent_broker(cluster: Cluster, *, fenced: bool = True, **fields: Any) -> Iterator[dict[str, Any]]:
    """Registers a broker that does not run, and yields its id and epoch."""
    fields = broker_fields(cluster) | fields
    epoch = cluster.call("BrokerRegistration", at=LEADER, **fields).broker_epoch
    identity = {"broker_id": fields["broker_id"], "broker_epoch": epoch}
    try:
        if not fenced:
            cluster.call("BrokerHeartbeat", at=LEADER, **identity, current_metadata_offset=epoch)
        yield identity
    finally:
        cluster.call("UnregisterBroker", broker_id=fields["broker_id"])


@case("BrokerRegistration")
def broker_registration(cluster: Cluster, ask: Ask) -> None:
    ask(**broker_fields(cluster))


@case("UnregisterBroker")
def unregister_broker(cluster: Cluster, ask: Ask) -> None:
    cluster.call("BrokerRegistration", at=LEADER, **(fields := broker_fields(cluster)))
    ask(broker_id=fields["broker_id"])


@case("BrokerHeartbeat")
def broker_heartbeat(cluster: Cluster, ask: Ask) -> None:
    with absent_broker(cluster) as broker:
        ask(**broker, current_metadata_offset=broker["broker_epoch"], cordoned_log_dirs=[])
        ask(**broker, current_metadata_offset=broker["broker_epoch"], want_shut_down=True)


@case("AllocateProducerIds")
def allocate_producer_ids(cluster: Cluster, ask: Ask) -> None:
    with absent_broker(cluster) as broker:
        ask(**broker)
        ask(**broker)  # the first block may start at 0


@case("AlterPartition", empty="leader_epoch leader_recovery_state")  # both are 0
def alter_partition(cluster: Cluster, ask: Ask) -> None:
    with absent_broker(cluster, fenced=False) as leader, absent_broker(cluster, fenced=False) as follower:
        topic = cluster.create([leader["broker_id"], follower["broker_id"]])
        partition = {"partition_index": PARTITION, "new_isr": [leader["broker_id"]], "new_isr_with_epochs": [leader]}
        ask(**leader, topics=[{"topic_id": topic.id, "partitions": [partition]}])


@case("AssignReplicasToDirs")
def assign_replicas_to_dirs(cluster: Cluster, ask: Ask) -> None:
    directories = [Uuid.random(), Uuid.random()]
    with absent_broker(cluster, fenced=False, log_dirs=directories) as broker:
        topics = [
            {"topic_id": cluster.create([broker["broker_id"]]).id, "partitions": [{"partition_index": PARTITION}]}
        ]
        ask(**broker, directories=[{"id": directories[1], "topics": topics}])


@case("ControllerRegistration")
def controller_registration(cluster: Cluster, ask: Ask) -> None:
    ask(controller_id=next(_NODE_IDS), **node_fields(cluster, "CONTROLLER"))


@case("UnregisterController")
def unregister_controller(cluster: Cluster, ask: Ask) -> None:
    number = next(_NODE_IDS)
    cluster.call("ControllerRegistration", at=LEADER, controller_id=number, **node_fields(cluster, "CONTROLLER"))
    ask(controller_id=number)


@case("Envelope")
def envelope(cluster: Cluster, ask: Ask) -> None:
    inner = request_of(
        "CreateTopics", 7, {"topics": [{"name": unique(), "num_partitions": 1, "replication_factor": 1}]}
    )
    principal = b"\0\0" + b"\5User" + bytes([len(ADMIN) + 1]) + ADMIN.encode() + b"\0\0"
    data = ask(
        request_data=bytes_of(inner, 7, "raw"), request_principal=principal, client_host_address=bytes([127, 0, 0, 1])
    ).response_data
    _, position = decode_response_header(data, inner.API_KEY, 7)
    assert CreateTopicsResponse.decode(data, 7, position)[0].topics[0].error_code == 0


def of_metadata(**partition: Any) -> list[dict[str, Any]]:
    return [{"topic_name": METADATA, "partitions": [partition]}]


# The metadata log has only partition 0.
@case("DescribeQuorum", empty="partition_index")
def describe_quorum(cluster: Cluster, ask: Ask) -> None:
    ask(topics=of_metadata())
    ask(topics=of_metadata(partition_index=1), error=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


@case("Vote", empty="partition_index vote_granted")  # a granted vote would depose the leader
def vote(cluster: Cluster, ask: Ask) -> None:
    candidate = {"replica_id": VOTER, "replica_directory_id": cluster.directory_ids[VOTER]}
    ask(cluster_id=cluster.id, topics=of_metadata(**candidate, replica_epoch=cluster.epoch))


def announcement(cluster: Cluster, **partition: Any) -> dict[str, Any]:
    """Returns the fields of the leader's request to the observer, which cannot start an election."""
    topics = of_metadata(leader_id=LEADER, leader_epoch=cluster.epoch, **partition)
    return {"at": OBSERVER, "cluster_id": cluster.id, "topics": topics, "leader_endpoints": cluster.listeners(LEADER)}


@case("BeginQuorumEpoch", empty="partition_index")
@case("EndQuorumEpoch", empty="partition_index")
def announce_epoch(cluster: Cluster, ask: Ask) -> None:
    ask(**announcement(cluster))


def add_fields(cluster: Cluster) -> dict[str, Any]:
    return {**cluster.voter(OBSERVER), "listeners": cluster.listeners(OBSERVER), "timeout_ms": TIMEOUT_MS}


@case("AddRaftVoter")
def add_raft_voter(cluster: Cluster, ask: Ask) -> None:
    ask(**add_fields(cluster))
    cluster.call("RemoveRaftVoter", **cluster.voter(OBSERVER))


@case("RemoveRaftVoter")
def remove_raft_voter(cluster: Cluster, ask: Ask) -> None:
    cluster.call("AddRaftVoter", **add_fields(cluster))
    ask(**cluster.voter(OBSERVER))


@case("UpdateRaftVoter")
def update_raft_voter(cluster: Cluster, ask: Ask) -> None:
    fields = {"listeners": cluster.listeners(VOTER), "kraft_version_feature": {"max_supported_version": 1}}
    ask(**cluster.voter(VOTER), current_leader_epoch=cluster.epoch, **fields)


def snapshot_of(cluster: Cluster) -> dict[str, int]:
    """Writes metadata until the leader has a snapshot, and returns its id."""

    def offered() -> Any:
        cluster.configure(ConfigResourceType.CLIENT_METRICS, unique("padding"), {"metrics": "m" * 10_000})
        return cluster.call("Fetch", at=LEADER, **cluster.metadata_fetch(0, 0)).responses[0].partitions[0].snapshot_id

    snapshot = eventually(offered, lambda snapshot: snapshot.end_offset > 0)
    return {"end_offset": snapshot.end_offset, "epoch": snapshot.epoch}


# The metadata log has no transactions or racks, and its leader names itself only from version 17.
@case(
    "Fetch",
    on="controller",
    empty="partition_index session_id last_stable_offset aborted_transactions preferred_read_replica rack "
    "node_endpoints<17",
)
def fetch_metadata(cluster: Cluster, ask: Ask) -> None:
    snapshot = cluster.shared(snapshot_of)
    cluster.create()  # the log then has records after the snapshot
    for position in ((0, 0), (snapshot["end_offset"], cluster.epoch), (1 << 40, cluster.epoch)):
        ask(**cluster.metadata_fetch(*position))


@case("FetchSnapshot", empty="index")
def fetch_snapshot(cluster: Cluster, ask: Ask) -> None:
    partition = {"current_leader_epoch": cluster.epoch, "snapshot_id": cluster.shared(snapshot_of), "position": 1}
    ask(topics=[{"name": METADATA, "partitions": [partition]}])
