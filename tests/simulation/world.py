"""Draws the world of a seed: the cluster, its settings, and a subset of the workloads and faults (swarm testing)."""

from collections.abc import Sequence
from enum import Enum
from random import Random
from typing import NamedTuple

from pykbroker.broker.metadata.features import default_levels
from pykbroker.protocol.feature_levels import METADATA_VERSIONS

BROKER, CONTROLLER, COMBINED = "broker", "controller", "broker,controller"
ELR, TRANSACTION_VERSION = "eligible.leader.replicas.version", "transaction.version"
_LEVEL_OF = {entry.version: level for level, entry in METADATA_VERSIONS.items()}
# The release that the nodes behave like, or None for the latest, and the metadata.version of the new cluster.
_RELEASES = (
    *[(None, "4.4-IV2")] * 6,
    (None, "4.0-IV3"),
    (None, "3.9-IV0"),
    ("4.1", "4.1-IV1"),
    ("3.9", "3.9-IV0"),
    ("3.6", "3.6-IV2"),
)
_SHORT_TIMEOUTS = {
    "broker.heartbeat.interval.ms": 1000,
    "broker.session.timeout.ms": 3500,
    "replica.lag.time.max.ms": 4000,
    "replica.socket.timeout.ms": 4000,
    "request.timeout.ms": 5000,
    **{
        f"group.{kind}.{bound}{name}": value
        for kind in ("consumer", "share")
        for bound in ("", "min.")
        for name, value in (("heartbeat.interval.ms", 2000), ("session.timeout.ms", 9000))
    },
}


class Durability(Enum):
    """Decides when a fault may destroy unsynced data or a whole disk."""

    FLUSHED = "each record is flushed, so the power may fail at any time"
    REPLICATED = "a node loses data only while all its partitions have another replica in sync"
    NONE = "the power may fail at any time, and acknowledged records may then be lost"


class World(NamedTuple):
    roles: dict[int, str]  # by node id
    is_quorum_dynamic: bool
    levels: dict[str, int]
    replication_factor: int
    min_isr: int
    max_min_isr: int
    partitions: int
    log_directories: int
    durability: Durability
    settings: dict[str, object]  # of every node
    topic_configs: dict[str, object]
    has_epoll: bool
    mean_latency: float
    hiccups: float
    seconds: float  # for which faults are injected
    fault_interval: float
    concurrent_faults: int
    workloads: list[str]
    faults: list[str]
    aftershocks: float  # the share of the new leaders that a fault hits immediately
    skew: float  # the share of the operations that go to one hot partition
    has_unclean_elections: bool

    @property
    def brokers(self) -> list[int]:
        return [node for node, roles in self.roles.items() if BROKER in roles]

    @property
    def voters(self) -> list[int]:
        return [node for node, roles in self.roles.items() if CONTROLLER in roles]


def some(random: Random, choices: Sequence, share: float = 0.5) -> list:
    """Returns a random subset that is not empty."""
    return [each for each in choices if random.random() < share] or [random.choice(choices)]


def draw(seed: int, workloads: Sequence[str], faults: Sequence[str]) -> World:
    random = Random(f"{seed} world")
    roles = _roles(random)
    brokers = sum(BROKER in each for each in roles.values())
    release, metadata_version = random.choice(_RELEASES)
    is_dynamic = _LEVEL_OF[metadata_version] >= _LEVEL_OF["3.9-IV0"] and random.random() < 0.4
    replicas = min(brokers, random.choice((1, 2, 2, 3, 3, 3, 4)))
    durability = random.choices(list(Durability), (4, 4, 2))[0]
    # Kafka 3.6 rejects all writes to a partition with fewer replicas than its minimum, and reassignments can leave one.
    max_min_isr = 1 if release == "3.6" else 3
    settings = _settings(random, brokers, replicas, max_min_isr)
    if durability is Durability.FLUSHED:
        settings["log.flush.interval.messages"] = 1
    if release:
        settings["pykbroker.kafka.version"] = release
    return World(
        roles=roles,
        is_quorum_dynamic=is_dynamic,
        levels=_levels(random, _LEVEL_OF[metadata_version]),
        replication_factor=replicas,
        min_isr=min(max_min_isr, random.choice((1, 2, 2, 3))),
        max_min_isr=max_min_isr,
        partitions=random.randint(1, 3),
        log_directories=random.choice((1, 1, 2)) if _LEVEL_OF[metadata_version] >= _LEVEL_OF["3.7-IV2"] else 1,
        durability=durability,
        settings=settings,
        topic_configs={"internal.segment.bytes": random.choice((1000, 4000, 1_000_000))},
        has_epoll=random.random() < 0.7,
        mean_latency=random.choice((0.0002, 0.002, 0.01)),
        hiccups=random.choice((0, 0.01, 0.05)),
        seconds=random.choice((20, 40, 60)),
        fault_interval=random.choice((1, 3, 6)),
        concurrent_faults=random.choice((1, 2, 4)),
        # Each name has its own generator, so that a new workload or fault leaves the rest of each world as it is.
        workloads=[name for name in workloads if Random(f"{seed} {name}").random() < 0.35] or [workloads[0]],
        faults=[name for name in faults if Random(f"{seed} {name}").random() < 0.45] or [faults[0]],
        aftershocks=random.choice((0, 0.05, 0.3)),
        skew=random.choice((0, 0.5, 0.9)),
        has_unclean_elections=durability is Durability.NONE and random.random() < 0.5,
    )


def _roles(random: Random) -> dict[int, str]:
    nodes = random.choice((1, 2, 2, 3, 3, 3, 4, 4, 5))
    voters = 3 if nodes >= 3 and random.random() < 0.5 else 1
    only_controllers = random.choice((0, random.randint(0, min(voters, nodes - 1))))
    roles = [CONTROLLER] * only_controllers + [COMBINED] * (voters - only_controllers) + [BROKER] * (nodes - voters)
    random.shuffle(roles)
    return dict(enumerate(roles, 1))


def _levels(random: Random, metadata_version: int) -> dict[str, int]:
    levels = default_levels(metadata_version)
    for feature in (ELR, TRANSACTION_VERSION):
        if random.random() < 0.25:
            levels[feature] = random.randint(0, levels.get(feature, 0))
    return levels


def _settings(random: Random, brokers: int, replicas: int, max_min_isr: int) -> dict[str, object]:
    internal_replicas = random.choice((replicas, min(brokers, 3)))
    settings: dict[str, object] = {
        "auto.create.topics.enable": "false",
        "log.index.size.max.bytes": 1024,
        "log.index.interval.bytes": random.choice((100, 4096)),
        "log.initial.task.delay.ms": 1000,
        "log.retention.check.interval.ms": 3000,
        "log.segment.delete.delay.ms": random.choice((0, 2000)),
        "log.cleaner.backoff.ms": 3000,
        "log.cleaner.dedupe.buffer.size": 1 << 20,
        "log.flush.offset.checkpoint.interval.ms": random.choice((4000, 60_000)),
        "leader.imbalance.check.interval.seconds": random.choice((3, 300)),
        "metadata.log.max.record.bytes.between.snapshots": random.choice((2000, 20_000_000)),
        "share.coordinator.snapshot.update.records.per.snapshot": 5,
        "share.coordinator.state.topic.prune.interval.ms": 5000,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": 2000,
    }
    for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"):
        settings[f"{topic}.num.partitions"] = random.randint(1, 2)
        settings[f"{topic}.replication.factor"] = internal_replicas
        settings[f"{topic}.segment.bytes"] = random.choice((4000, 1 << 20))
        if topic != "offsets.topic":
            settings[f"{topic}.min.isr"] = min(max_min_isr, random.randint(1, min(2, internal_replicas)))
    if random.random() < 0.4:  # followers then need snapshots
        settings |= {"internal.metadata.log.segment.bytes": 8000, "metadata.max.retention.bytes": 8000}
    return settings | (_SHORT_TIMEOUTS if random.random() < 0.8 else {})
