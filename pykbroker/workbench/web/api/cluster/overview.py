"""GET /api/cluster."""

from collections import Counter
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.broker.metadata.features import KRAFT_VERSION
from pykbroker.broker.metadata.image import BrokerRegistration
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.broker.pending import in_thread, pause_after
from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER
from pykbroker.ids import Endpoint
from pykbroker.protocol.feature_levels import METADATA_VERSIONS
from pykbroker.system import disk_space
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.reachability import check_nodes
from pykbroker.workbench.diagnostics import quorum_texts
from pykbroker.workbench.web.api.cluster.partitions import PartitionCounts, count_partitions
from pykbroker.workbench.web.api.endpoint import endpoint


class LogDirectory(NamedTuple):
    """A log directory. `size`: bytes in its logs. `free`: bytes left on its disk, or null if unknown."""

    path: str
    is_online: bool
    size: int
    free: int | None


class ClusterBroker(NamedTuple):
    """A broker. `state`: serving, stopping, fenced or down. `is_own`: this port can stop and start it.
    `connections` (from clients) and `directories` are reported only for own brokers that are running.
    """

    id: int
    state: str
    is_own: bool = False
    listeners: tuple[Endpoint, ...] = ()
    rack: str | None = None
    connections: int | None = None
    directories: tuple[LogDirectory, ...] = ()


class ClusterOverview(NamedTuple):
    """The cluster. If no broker is serving, only `brokers` is set. `controller` is the active one, or null.
    `quorum_problem` names the missing controllers, if there are any.
    """

    brokers: list[ClusterBroker]
    id: str | None = None
    controller: int | None = None
    metadata_version: str | None = None
    features: dict[str, int] | None = None
    partitions: PartitionCounts | None = None
    voters: tuple[int, ...] = ()
    quorum_problem: str | None = None


class _Counted:
    """Counts the partitions again only when the topics have changed."""

    def __init__(self, _: LocalBroker) -> None:
        self._last: tuple[TopicsImage, PartitionCounts] | None = None

    async def of(self, topics: TopicsImage) -> PartitionCounts:
        if self._last is None or self._last[0] is not topics:
            self._last = topics, await count_partitions(topics)
        return self._last[1]


@broker_call
async def from_metadata(local: LocalBroker, own: list[int]) -> ClusterOverview:
    quorum, silent = await check_nodes(local.broker, own)
    image, problem = local.broker.image, None
    controller: int | None = local.broker.node_id if quorum is None else quorum.leader_id
    if quorum is not None and controller == NO_LEADER:
        controller, problem = None, quorum_texts.no_controller(quorum)
    elif quorum is not None and quorum.unreachable:
        problem = quorum_texts.missing_voter(quorum)
    if quorum is not None and quorum.misconfigured:
        problem = " ".join(filter(None, [problem, *quorum.misconfigured]))
    return ClusterOverview(
        [_registered(registration, silent) for registration in image.brokers.values()],
        image.cluster_id,
        controller,
        METADATA_VERSIONS[image.features.metadata_version].version,
        {**image.features.finalized, KRAFT_VERSION: local.broker.controller.kraft_version},
        await local.part(_Counted).of(image.topics),
        (local.broker.node_id,) if quorum is None else tuple(sorted(quorum.voters)),
        problem,
    )


def _registered(broker: BrokerRegistration, silent: list[int]) -> ClusterBroker:
    state = "fenced" if broker.fenced else "stopping" if broker.in_controlled_shutdown else "serving"
    return ClusterBroker(
        broker.id, "down" if broker.id in silent else state, listeners=broker.endpoints, rack=broker.rack
    )


@broker_call
async def usage(local: LocalBroker) -> tuple[int, tuple[LogDirectory, ...]]:
    logs = local.broker.logs
    await wake_in_turns(logs)
    sizes: Counter[str] = Counter()
    for count, log in enumerate(logs.all(), 1):
        await pause_after(count)
        if (directory := logs.directory_of(log.topic_partition)) is not None:
            sizes[directory.path] += log.size
    directories = [
        LogDirectory(
            directory.path, directory.is_online, sizes[directory.path], await in_thread(partial(_free, directory.path))
        )
        for directory in logs.directories
    ]
    return len(local.broker.tap.sessions), tuple(directories)


def _free(path: str) -> int | None:
    try:
        return disk_space(path)[1]
    except OSError:
        return None


@endpoint("GET", "/api/cluster")
async def overview(cluster: Cluster) -> ClusterOverview:
    """Returns the brokers, the controller, the feature levels, and the offline or under-replicated partitions."""
    running, known = {}, ClusterOverview([])
    for number in await cluster.brokers.serving():  # a frozen broker would delay each further call by its timeout
        with suppress(BrokerUnavailable):
            running[number] = await cluster.brokers.call(number, usage)
            if known.id is None:
                known = await cluster.brokers.call(number, from_metadata, cluster.brokers.ids)
    brokers = {broker.id: broker for broker in known.brokers}
    for number in cluster.brokers.ids:
        row = brokers.get(number, ClusterBroker(number, "down"))._replace(is_own=True)
        if number in running:
            connections, directories = running[number]
            brokers[number] = row._replace(connections=connections, directories=directories)
        else:
            brokers[number] = row._replace(state="down")
    return known._replace(brokers=sorted(brokers.values()))
