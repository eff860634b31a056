"""The output of `pykbroker cluster status`: each broker's process, leaders, replicas and out-of-sync replicas."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from pykbroker.system.usage import resident_bytes
from pykbroker.text.table import align
from pykbroker.workbench.supervisor.supervisor import LIVING, Child

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage

Row = dict[str, Any]
COLUMNS = ("broker", "address", "pid", "state", "leaders", "replicas", "behind", "memory")


class PartitionCounts:
    """Counts each broker's leaders, replicas, and replicas that are not in the ISR (`behind`)."""

    def __init__(self, image: MetadataImage) -> None:
        self.leaders: dict[int, int] = {}
        self.replicas: dict[int, int] = {}
        self.behind: dict[int, int] = {}
        self.total = self.under_replicated = self.leaderless = 0
        for topic in image.topics:
            for partition in topic.partitions.values():
                self._add(partition.leader, partition.replicas, partition.isr)

    def _add(self, leader: int, replicas: tuple[int, ...], isr: tuple[int, ...]) -> None:
        self.total += 1
        self.under_replicated += len(isr) < len(replicas)
        self.leaderless += leader < 0
        self.leaders[leader] = self.leaders.get(leader, 0) + 1
        for replica in replicas:
            self.replicas[replica] = self.replicas.get(replica, 0) + 1
            if replica not in isr:
                self.behind[replica] = self.behind.get(replica, 0) + 1


def status(children: Iterable[Child], image: MetadataImage, supervisor_pid: int) -> Row:
    """Returns the cluster's status for JSON output. `memory` is in resident bytes, and 0 for an exited process."""
    counts = PartitionCounts(image)
    return {
        "cluster_id": image.cluster_id,
        "console": {"pid": supervisor_pid, "memory": resident_bytes(supervisor_pid)},
        "brokers": [_row(child, image, counts) for child in children],
        "partitions": counts.total,
        "under_replicated": counts.under_replicated,
        "leaderless": counts.leaderless,
    }


def _row(child: Child, image: MetadataImage, counts: PartitionCounts) -> Row:
    number, is_alive = child.number, child.state in LIVING
    broker = image.brokers.get(number)
    return {
        "broker": number,
        "address": child.address,
        "pid": child.pid if is_alive else 0,
        "state": child.state.value,
        "how": child.how,
        "fenced": broker is None or broker.fenced,
        "leaders": counts.leaders.get(number, 0),
        "replicas": counts.replicas.get(number, 0),
        "behind": counts.behind.get(number, 0),
        "memory": resident_bytes(child.pid) if is_alive else 0,
    }


def as_text(shown: Row) -> list[str]:
    """Formats the status as a table with one line per broker, followed by totals."""
    rows = [COLUMNS, *(_cells(row) for row in shown["brokers"])]
    lines = align(rows, gap=2)
    healthy = not shown["under_replicated"] and not shown["leaderless"]
    state = "all in sync" if healthy else (
        f"{shown['under_replicated']} under-replicated, {shown['leaderless']} without a leader"
    )  # fmt: skip
    supervisor = shown["console"]
    return [
        *lines,
        f"{shown['partitions']} partitions: {state}",
        f"controller: pid {supervisor['pid']}, {_size(supervisor['memory'])}; cluster {shown['cluster_id']}",
    ]


def _cells(row: Row) -> tuple[str, ...]:
    state = row["state"]
    if state == "serving" and row["fenced"]:
        state = "fenced"
    if state == "died" and row["how"]:
        state = f"died ({row['how']})"
    numbers = (str(row["leaders"]), str(row["replicas"]), str(row["behind"]))
    return (str(row["broker"]), row["address"] or "-", str(row["pid"] or "-"), state, *numbers, _size(row["memory"]))


def _size(count: int) -> str:
    return f"{count / (1 << 20):.0f} MiB" if count else "-"
