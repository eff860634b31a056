"""Metrics from the cluster metadata, named as kafka_exporter and the controller's JMX exporter name them."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

from pykbroker.broker.controller_link.local import LocalControllerLink
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage
from pykbroker.broker.pending import pause_after
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.metrics.table import Packed, Row, Table, pack

BROKERS = Table[int]("kafka_", (), ("brokers", "Brokers advertised to clients.", int))
BROKER = Table[int]("kafka_", ("id", "address"), ("broker_info", "1 for each broker advertised to clients.", int))
TOPIC = Table[int]("kafka_topic_", ("topic",), ("partitions", "Partitions of the topic.", int))
PARTITION = Table[PartitionImage](
    "kafka_topic_partition_",
    ("topic", "partition"),
    ("leader", "Id of the leader.", lambda state: None if state.leader == NO_LEADER else state.leader),
    ("leader_is_preferred", "1 if the first replica leads.", lambda state: state.leader == state.replicas[0]),
    ("replicas", "Replicas.", lambda state: len(state.replicas)),
    ("in_sync_replica", "Replicas in sync.", lambda state: len(state.isr)),
    (
        "under_replicated_partition",
        "1 if a replica is out of sync.",
        lambda state: len(state.isr) < len(state.replicas),
    ),
)
CONTROLLER = Table[Counter[str]](
    "kafka_controller_kafkacontroller_",
    (),
    ("activecontrollercount", "1 on the node of the active controller.", lambda count: count["controllers"]),
    ("activebrokercount", "Brokers that are not fenced.", lambda count: count["active"]),
    ("fencedbrokercount", "Brokers that are fenced.", lambda count: count["fenced"]),
    ("globaltopiccount", "Topics of the cluster.", lambda count: count["topics"]),
    ("globalpartitioncount", "Partitions of the cluster.", lambda count: count["partitions"]),
    ("offlinepartitionscount", "Partitions without a leader.", lambda count: count["offline"]),
    ("preferredreplicaimbalancecount", "Partitions not led by their first replica.", lambda count: count["displaced"]),
)
TABLES: list[Table[Any]] = [CONTROLLER, BROKERS, BROKER, TOPIC, PARTITION]


@broker_call
async def cluster_rows(local: LocalBroker, own: list[int], is_supervised: bool) -> dict[str, Packed]:
    """Returns the rows of each of TABLES, by table key.

    `own`: the brokers that this HTTP port serves. `is_supervised`: a supervisor runs the controller.
    """

    def is_own(partition: PartitionImage) -> bool:
        """Returns whether this HTTP port reports the partition. Only one port does, so sums across ports are right."""
        return (partition.replicas[0] if partition.leader == NO_LEADER else partition.leader) in own

    image, brokers = local.broker.image, list(_brokers(local))
    link = local.broker.controller
    has_controller = is_supervised or isinstance(link, LocalControllerLink)
    if isinstance(link, LocalControllerLink):
        is_active = link.controller.is_active
    else:
        is_active = (quorum := link.quorum_view()) is not None and quorum.leader_id >= 0
    partitions = image.topics.partitions()
    rows: dict[Table[Any], Iterable[Row]] = {
        CONTROLLER: [CONTROLLER.row(await _count(image, is_active))] if has_controller else [],
        BROKERS: [BROKERS.row(len(brokers))],
        BROKER: brokers,
        TOPIC: (
            TOPIC.row(len(topic.partitions), topic.name)
            for topic in image.topics
            if 0 in topic.partitions and is_own(topic.partitions[0])
        ),
        PARTITION: (PARTITION.row(state, topic.name, index) for topic, index, state in partitions if is_own(state)),
    }
    return {table.key: await pack(rows[table]) for table in TABLES}


def _brokers(local: LocalBroker) -> Iterator[Row]:
    listener = next(iter(local.broker.socket_server.connection_counts()))
    for broker in local.broker.image.brokers.values():
        if not broker.fenced and (endpoint := broker.endpoint(listener)) is not None:
            yield BROKER.row(1, broker.id, host_and_port(endpoint.host, endpoint.port))


async def _count(image: MetadataImage, is_active: bool) -> Counter[str]:
    count = Counter("fenced" if broker.fenced else "active" for broker in image.brokers.values())
    count.update(controllers=int(is_active), topics=len(image.topics))
    for _, _, partition in image.topics.partitions():
        count["partitions"] += 1
        count["offline"] += partition.leader == NO_LEADER
        count["displaced"] += partition.leader != partition.replicas[0]
        await pause_after(count["partitions"])
    return count
