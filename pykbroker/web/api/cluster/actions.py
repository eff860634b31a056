"""Stops, kills and starts a broker, and elects leaders."""

from functools import wraps
from typing import NamedTuple

import trio

from pykbroker.admin import lifecycle
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local_broker import LocalBroker, probe
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import ElectionType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.elect_leaders import ElectLeadersRequest
from pykbroker.web.api.about import registered
from pykbroker.web.api.endpoint import Site, endpoint

_ACTIONS = {"stop": lifecycle.stop, "kill": lifecycle.kill, "start": lifecycle.start}
_PATIENCE, _PAUSE = 60.0, 0.2  # seconds


class Election(NamedTuple):
    """Numbers of partitions. `left` keep their leader, since the preferred replica is down or not in sync."""

    moved: int
    left: int


@endpoint("POST", "/api/cluster/broker")
async def change_broker(site: Site, broker: int, action: str) -> None:
    """`action`: stop, kill or start. Works as the test kit's call of that name, but starts no recording of requests."""
    if action not in _ACTIONS:
        raise ValueError(f"action must be stop, kill or start, not {action!r}")

    @wraps(
        _ACTIONS[action]
    )  # a console goes by the name; LocalCluster.run would take the operation itself for a test's
    async def by_hand(kit: LocalCluster, **arguments: int) -> None:
        await _ACTIONS[action](kit, **arguments)

    await site.owner.call(by_hand, {"id": broker})
    if action != "start":
        return
    with trio.move_on_after(_PATIENCE):
        # A console takes a failing broker for serving until its process has ended, and starts nothing before.
        while broker not in await site.brokers.ask_all(registered):
            await trio.sleep(_PAUSE)
            await site.owner.call(by_hand, {"id": broker})
        return
    raise TimeoutError(f"broker {broker} still runs but does not answer: kill it in the terminal, then start it")


@probe
async def elect(inside: LocalBroker) -> Election:
    request = ElectLeadersRequest(election_type=ElectionType.PREFERRED, topic_partitions=None, timeout_ms=10_000)
    answer = await inside.client.ask(request)
    if answer.error_code:
        raise KafkaError(ErrorCode(answer.error_code))
    codes = [row.error_code for topic in answer.replica_election_results for row in topic.partition_result]
    return Election(codes.count(0), len(codes) - codes.count(0))


@endpoint("POST", "/api/cluster/elect")
async def elect_preferred_leaders(site: Site) -> Election:
    """Makes the first replica of each partition its leader, where that replica is in sync."""
    return await site.brokers.ask_any(elect)
