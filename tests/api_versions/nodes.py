"""Runs a cluster in a thread of the test process: two voters, an observing controller and two brokers in racks."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.features import KRAFT_VERSION, default_levels, highest_metadata_version
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.broker.raft.formatting import Formatter
from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter
from pykbroker.ids import Uuid
from tools.oracle.cluster import free_ports

LEADER, VOTER, OBSERVER, BROKER, OTHER_BROKER = NODES = 1, 2, 3, 11, 12
ADMIN, STRANGER, PASSWORD = "admin", "stranger", "secret"
HOST = "127.0.0.1"
_NEVER_MS = "3600000"
_JAAS = (
    f'org.apache.kafka.common.security.plain.PlainLoginModule required username="{ADMIN}" password="{PASSWORD}" '
    f'user_{ADMIN}="{PASSWORD}" user_{STRANGER}="{PASSWORD}";'
)
_SETTINGS = {
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "BROKER",
    "listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    "listener.name.broker.plain.sasl.jaas.config": _JAAS,
    "listener.name.controller.plain.sasl.jaas.config": _JAAS,
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "connections.max.reauth.ms": _NEVER_MS,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": f"User:{ADMIN}",
    "delegation.token.secret.key": "key",
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "metadata.log.max.record.bytes.between.snapshots": "20000",
    "log.retention.ms": "-1",  # the records have an old timestamp
    # A busy machine must not change the leaders.
    "broker.session.timeout.ms": _NEVER_MS,
    "controller.quorum.fetch.timeout.ms": _NEVER_MS,
    "replica.lag.time.max.ms": _NEVER_MS,
    # No case waits for a timer.
    "broker.heartbeat.interval.ms": "100",
    "controlled.shutdown.enable": "false",
    "controller.quorum.append.linger.ms": "0",
    "group.initial.rebalance.delay.ms": "0",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.num.standby.replicas": "1",
    "replica.fetch.backoff.ms": "10",
    "replica.fetch.wait.max.ms": "20",
    **{f"group.{kind}.assignment.interval.ms": "0" for kind in ("consumer", "share", "streams")},
}


def settings_of(number: int, folder: Path, ports: dict[int, int]) -> dict[str, str]:
    settings = {
        **_SETTINGS,
        "node.id": str(number),
        "controller.quorum.bootstrap.servers": f"{HOST}:{ports[LEADER]}",
    }
    home = folder / str(number)
    if number < BROKER:
        listener = f"CONTROLLER://{HOST}:{ports[number]}"
        return settings | {"process.roles": "controller", "listeners": listener, "log.dirs": str(home)}
    return settings | {
        "process.roles": "broker",
        "listeners": f"BROKER://{HOST}:{ports[number]}",
        "broker.rack": f"rack-{number}",
        "log.dirs": ",".join(str(home / name) for name in ("first", "second", "cordoned")),
        "cordoned.log.dirs": str(home / "cordoned"),
    }


@contextmanager
def running(folder: Path, **settings: str) -> Iterator[dict[int, int]]:
    """Yields the port of each node. LEADER starts as the only voter."""
    ports = dict(zip(NODES, free_ports(len(NODES)), strict=True))
    cluster_id, nodes = str(Uuid.random()), []
    for number in NODES:
        config = BrokerConfig(settings_of(number, folder, ports) | settings)
        _format(config, cluster_id, ports[LEADER])
        nodes.append((ControllerNode if number < BROKER else Broker)(config))
    ready, done = threading.Event(), threading.Event()

    async def serve(node: Broker | ControllerNode, task_status: trio.TaskStatus[None]) -> None:
        await node.run(lambda *_: task_status.started())

    async def serve_all() -> None:
        async with trio.open_nursery() as nursery:
            for node in nodes:
                await nursery.start(serve, node)
            ready.set()
            await trio.to_thread.run_sync(done.wait, abandon_on_cancel=True)
            for node in nodes:
                node.stop()

    def run() -> None:
        try:
            trio.run(serve_all, clock=LoopClock())
        finally:
            ready.set()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        ready.wait()
        yield ports
    finally:
        done.set()
        thread.join()


def _format(config: BrokerConfig, cluster_id: str, leader_port: int) -> None:
    number, directories = config.node_id, config.log_dirs
    formatter = Formatter(
        node_id=number,
        cluster_id=cluster_id,
        directories=directories,
        metadata_directory=directories[0],
        is_controller=number < BROKER,
        levels=default_levels(highest_metadata_version(unstable=False)) | {KRAFT_VERSION: 1},
        voters=[DynamicVoter(LEADER, HOST, leader_port, Uuid.random())] if number == LEADER else None,
    )
    list(formatter.run(Files(), 0))
