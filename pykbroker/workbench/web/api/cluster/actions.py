"""Stops, kills and starts a broker, and elects leaders."""

from typing import NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import ElectionType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.elect_leaders import ElectLeadersRequest
from pykbroker.workbench.admin import lifecycle
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.disks import has_full_disk
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint

_ACTIONS = {"stop": lifecycle.stop, "kill": lifecycle.kill, "start": lifecycle.start}


class Election(NamedTuple):
    """Counts of partitions. Those in `left` keep their leader, because the preferred replica is down or not in sync."""

    moved: int
    left: int


@endpoint("POST", "/api/cluster/broker")
async def change_broker(cluster: Cluster, broker: int, action: str) -> None:
    """Runs the operation `action` (stop, kill or start) on a broker, without starting to record requests."""
    if action not in _ACTIONS:
        raise ValueError(f"action must be stop, kill or start, not {action!r}")
    if action == "start" and has_full_disk(cluster, broker):
        raise ValueError(
            f"Broker {broker} was not started. Its disk is still full: switch that fault off under Faults."
        )
    await _ACTIONS[action](cluster, broker)


@broker_call
async def elect(local: LocalBroker) -> Election:
    request = ElectLeadersRequest(election_type=ElectionType.PREFERRED, topic_partitions=None, timeout_ms=10_000)
    answer = await local.client.ask(request)
    if answer.error_code:
        raise KafkaError(ErrorCode(answer.error_code))
    codes = [row.error_code for topic in answer.replica_election_results for row in topic.partition_result]
    return Election(codes.count(0), len(codes) - codes.count(0))


@endpoint("POST", "/api/cluster/elect")
async def elect_preferred_leaders(cluster: Cluster) -> Election:
    """Makes the first replica of each partition its leader, where that replica is in sync."""
    return await cluster.brokers.call_any(elect)
