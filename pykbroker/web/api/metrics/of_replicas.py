"""Partition and log metrics, named as the JMX exporter names them. As in Kafka, only the leader reports the ISR."""

from collections import Counter

from pykbroker.pending import pause_after
from pykbroker.replica.partition import Partition
from pykbroker.replica.replica_manager import ReplicaManager
from pykbroker.web.api.metrics.table import Table


def _is_under_replicated(one: Partition) -> bool:
    return one.is_leader and len(one.isr) < len(one.image.replicas) - len(one.image.adding_replicas)


def _is_at_min_isr(one: Partition) -> bool:
    return one.is_leader and len(one.isr) == min(one.log.config.min_insync_replicas, len(one.image.replicas))


def _unstable(one: Partition) -> int:
    return one.log.high_watermark - one.log.last_stable_offset


REPLICA = Table[Partition](
    "kafka_",
    ("topic", "partition"),
    ("log_log_size", "Bytes in the log.", lambda one: one.log.size),
    ("log_log_logstartoffset", "First offset of the log.", lambda one: one.log.log_start_offset),
    ("log_log_logendoffset", "Next offset of the log.", lambda one: one.log.log_end_offset),
    ("log_log_numlogsegments", "Segments of the log.", lambda one: len(one.log.segments)),
    ("cluster_partition_replicascount", "Replicas, if led here.", lambda one: one.is_leader * len(one.image.replicas)),
    ("cluster_partition_insyncreplicascount", "ISR size, if led here.", lambda one: one.is_leader * len(one.isr)),
    ("cluster_partition_underreplicated", "1 if a replica is out of sync.", _is_under_replicated),
    ("cluster_partition_atminisr", "1 if the ISR is at min.insync.replicas.", _is_at_min_isr),
    ("cluster_partition_underminisr", "1 if the ISR is below min.insync.replicas.", lambda one: one.is_under_min_isr),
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
    for one in replicas:
        count["online"] += 1
        count["led"] += one.is_leader
        count["under"] += _is_under_replicated(one)
        count["at min"] += _is_at_min_isr(one)
        count["under min"] += one.is_under_min_isr
        count["moving"] += one.is_leader and one.image.is_reassigning
        await pause_after(count["online"])
    return count
