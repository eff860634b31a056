"""Partition and log metrics, named as the JMX exporter names them. As in Kafka, only the leader reports the ISR."""

from collections import Counter

from pykbroker.broker.pending import pause_after
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.workbench.web.api.metrics.table import Table


def _is_under_replicated(replica: Partition) -> bool:
    return replica.is_leader and len(replica.isr) < len(replica.image.replicas) - len(replica.image.adding_replicas)


def _is_at_min_isr(replica: Partition) -> bool:
    return replica.is_leader and len(replica.isr) == min(
        replica.log.config.min_insync_replicas, len(replica.image.replicas)
    )


def _unstable(replica: Partition) -> int:
    return replica.log.high_watermark - replica.log.last_stable_offset


REPLICA = Table[Partition](
    "kafka_",
    ("topic", "partition"),
    ("log_log_size", "Bytes in the log.", lambda replica: replica.log.size),
    ("log_log_logstartoffset", "First offset of the log.", lambda replica: replica.log.log_start_offset),
    ("log_log_logendoffset", "Next offset of the log.", lambda replica: replica.log.log_end_offset),
    ("log_log_numlogsegments", "Segments of the log.", lambda replica: len(replica.log.segments)),
    (
        "cluster_partition_replicascount",
        "Replicas, if led here.",
        lambda replica: replica.is_leader * len(replica.image.replicas),
    ),
    (
        "cluster_partition_insyncreplicascount",
        "ISR size, if led here.",
        lambda replica: replica.is_leader * len(replica.isr),
    ),
    ("cluster_partition_underreplicated", "1 if a replica is out of sync.", _is_under_replicated),
    ("cluster_partition_atminisr", "1 if the ISR is at min.insync.replicas.", _is_at_min_isr),
    (
        "cluster_partition_underminisr",
        "1 if the ISR is below min.insync.replicas.",
        lambda replica: replica.is_under_min_isr,
    ),
    ("cluster_partition_laststableoffsetlag", "Offsets that open transactions hold back.", _unstable),
)
REPLICAS = Table[Counter[str]](
    "kafka_server_replicamanager_",
    (),
    ("partitioncount", "Replicas on this broker.", lambda count: count["online"] + count["offline"]),
    ("offlinereplicacount", "Replicas whose log cannot be used.", lambda count: count["offline"]),
    ("leadercount", "Partitions that this broker leads.", lambda count: count["led"]),
    ("underreplicatedpartitions", "Led partitions with a replica out of sync.", lambda count: count["under"]),
    ("atminisrpartitioncount", "Led partitions at min.insync.replicas.", lambda count: count["at min"]),
    ("underminisrpartitioncount", "Led partitions below min.insync.replicas.", lambda count: count["under min"]),
    ("reassigningpartitions", "Led partitions that are being reassigned.", lambda count: count["moving"]),
)


async def count_replicas(replicas: ReplicaManager) -> Counter[str]:
    count = Counter(offline=replicas.offline_count)
    for replica in replicas:
        count["online"] += 1
        count["led"] += replica.is_leader
        count["under"] += _is_under_replicated(replica)
        count["at min"] += _is_at_min_isr(replica)
        count["under min"] += replica.is_under_min_isr
        count["moving"] += replica.is_leader and replica.image.is_reassigning
        await pause_after(count["online"])
    return count
