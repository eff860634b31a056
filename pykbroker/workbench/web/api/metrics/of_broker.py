"""The metrics of one broker, named as the JMX exporter names them."""

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.observability.metrics import NetworkMetrics
from pykbroker.broker.pending import in_thread, in_turns, pause_after
from pykbroker.broker.replica.topic_stats import BrokerTopicStats, TopicStats
from pykbroker.system.usage import Usage, usage
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.state.groups import coordinated_groups
from pykbroker.workbench.web.api.metrics.of_quorum import RAFT, VOTER, quorum_rows
from pykbroker.workbench.web.api.metrics.of_replicas import REPLICA, REPLICAS, count_replicas
from pykbroker.workbench.web.api.metrics.table import Packed, Row, Table, pack

_RUNNING = 3  # Kafka's BrokerState.RUNNING

TRAFFIC = Table[TopicStats](
    "kafka_server_brokertopicmetrics_",
    ("topic",),
    ("messagesin_total", "Records appended as leader.", lambda stats: stats.records_in),
    ("bytesin_total", "Bytes appended as leader.", lambda stats: stats.bytes_in),
    ("bytesout_total", "Bytes of records sent to consumers.", lambda stats: stats.bytes_out),
    ("bytesrejected_total", "Bytes of batches that were too large.", lambda stats: stats.bytes_rejected),
    ("totalproducerequests_total", "Appends tried, one for each partition.", lambda stats: stats.produces),
    ("failedproducerequests_total", "Appends that failed.", lambda stats: stats.failed_produces),
    ("totalfetchrequests_total", "Fetches answered, one for each partition.", lambda stats: stats.fetches),
    ("failedfetchrequests_total", "Reads that failed unexpectedly.", lambda stats: stats.failed_fetches),
)
REPLICATION = Table[TopicStats](
    "kafka_",
    (),
    ("server_brokertopicmetrics_replicationbytesin_total", "From leaders.", lambda stats: stats.replication_bytes_in),
    ("server_brokertopicmetrics_replicationbytesout_total", "To followers.", lambda stats: stats.replication_bytes_out),
    ("server_replicamanager_isrshrinks_total", "ISRs that this leader shrank.", lambda stats: stats.isr_shrinks),
    ("server_replicamanager_isrexpands_total", "ISRs that this leader expanded.", lambda stats: stats.isr_expands),
    ("server_replicamanager_failedisrupdates_total", "ISR changes rejected.", lambda stats: stats.failed_isr_updates),
    (
        "controller_controllerstats_uncleanleaderelections_total",
        "Elections won.",
        lambda stats: stats.unclean_elections,
    ),
)
REQUESTS = Table[int]("kafka_network_requestmetrics_", ("request", "version"), ("requests_total", "Requests.", int))
LISTENER = Table[int](
    "kafka_server_socket_server_metrics_",
    ("listener", "networkProcessor"),
    ("connection_count", "Open connections.", int),
)
NETWORK = Table[NetworkMetrics](
    "pykbroker_",
    (),
    ("connections_opened_total", "Connections accepted.", lambda stats: stats.connections_opened),
    (
        "connections_rejected_total",
        "Connections beyond max.connections.per.ip.",
        lambda stats: stats.connections_rejected,
    ),
    ("failed_authentications_total", "Failed authentications.", lambda stats: stats.failed_authentications),
    ("malformed_frames_total", "Connections closed for a bad request.", lambda stats: stats.malformed_frames),
)
STATE = Table[LogManager](
    "kafka_",
    (),
    ("server_kafkaserver_brokerstate", "3 (running). Other states are not reported.", lambda _: _RUNNING),
    ("log_logmanager_offlinelogdirectorycount", "Failed directories.", lambda logs: len(logs.offline_directory_ids)),
)
GROUPS = Table[Counter[str]](
    "kafka_coordinator_group_groupmetadatamanager_",
    (),
    ("numgroups", "Classic groups.", lambda states: states.total()),
    ("numgroupsstable", "Classic groups that are stable.", lambda states: states["Stable"]),
    ("numgroupsempty", "Classic groups without members.", lambda states: states["Empty"]),
    ("numgroupspreparingrebalance", "Classic groups awaiting members.", lambda states: states["PreparingRebalance"]),
    ("numgroupscompletingrebalance", "Classic groups being assigned.", lambda states: states["CompletingRebalance"]),
)
PROCESS = Table[Usage](
    "",
    (),
    ("process_cpu_seconds_total", "CPU time of the broker's process.", lambda stats: stats.cpu_seconds),
    ("process_resident_memory_bytes", "Memory in use.", lambda stats: stats.resident_bytes),
    ("process_virtual_memory_bytes", "Address space in use.", lambda stats: stats.virtual_bytes),
    ("process_open_fds", "Open files and sockets.", lambda stats: stats.open_files),
    ("process_max_fds", "Limit of open files and sockets.", lambda stats: stats.max_files),
    ("process_start_time_seconds", "When the process started, in Unix time.", lambda stats: stats.started_at),
    ("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes read from disks.", lambda stats: stats.read_bytes),
    ("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes written to disks.", lambda stats: stats.written_bytes),
)
TABLES: list[Table[Any]] = [
    STATE,
    TRAFFIC,
    REPLICATION,
    REQUESTS,
    LISTENER,
    NETWORK,
    GROUPS,
    PROCESS,
    REPLICAS,
    REPLICA,
    RAFT,
    VOTER,
]


@broker_call
async def broker_rows(local: LocalBroker) -> dict[str, Packed]:
    """Returns the rows of each of TABLES, by table key."""
    broker, server = local.broker, local.broker.socket_server
    await wake_in_turns(broker.logs)  # the counters include the first records
    total, topics = await _total(broker.replicas.stats), broker.replicas.stats.topics.copy()
    groups = (view.group for view in coordinated_groups(broker))
    states = await in_turns(group.state if isinstance(group, ClassicGroup) else "" for group in groups)
    rows: dict[Table[Any], Iterable[Row]] = {
        **await quorum_rows(broker),
        STATE: [STATE.row(broker.logs)],
        TRAFFIC: chain([TRAFFIC.row(total, None)], (TRAFFIC.row(counts, name) for name, counts in topics.items())),
        REPLICATION: [REPLICATION.row(total)],
        REQUESTS: _requests(broker),
        LISTENER: [LISTENER.row(count, name, 0) for name, count in server.connection_counts().items()],
        NETWORK: [NETWORK.row(server.shared.metrics)],
        GROUPS: [GROUPS.row(Counter(filter(None, states)))],
        PROCESS: [PROCESS.row(await in_thread(usage))],
        REPLICAS: [REPLICAS.row(await count_replicas(broker.replicas))],
        REPLICA: (REPLICA.row(replica, *replica.topic_partition) for replica in broker.replicas),
    }
    return {table.key: await pack(rows[table]) for table in TABLES}


async def _total(stats: BrokerTopicStats) -> TopicStats:
    total = TopicStats()
    # Add `stats.gone` (deleted topics) before the first await. Otherwise a topic deleted meanwhile would count twice.
    for count, counts in enumerate([stats.gone, *stats.topics.values()], 1):
        total.add(counts)
        await pause_after(count)
    return total


def _requests(broker: Broker) -> Iterator[Row]:
    stats = broker.replicas.stats
    by_name = {api.name: api.requests for api in broker.dispatcher.apis.values()}
    by_name |= {"FetchConsumer": stats.consumer_fetches, "FetchFollower": stats.follower_fetches}
    for name, counts in by_name.items():
        yield from (REQUESTS.row(count, name, version) for version, count in enumerate(counts) if count)
