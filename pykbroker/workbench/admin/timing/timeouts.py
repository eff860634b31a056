"""The timeout of a test's wait for its clients."""

from collections.abc import Callable

from pykbroker.broker.pending import NowOrLater
from pykbroker.workbench.admin.cluster import Cluster, Find
from pykbroker.workbench.admin.groups import describe_groups
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.recent_clients import clients_that_went_back
from pykbroker.workbench.admin.shaken_waits import ShakenWaits, extended, mishap_delay

DEFAULT_TIMEOUT = 10.0
REBALANCE_SECONDS = 10.0  # a partition moves in two heartbeats, and librdkafka sends one every 5 s


def or_default(timeout: float | None) -> float:
    return DEFAULT_TIMEOUT if timeout is None else timeout


@operation(public=False)
async def rebalance_allowance(cluster: Cluster) -> float:
    """Returns how much longer a wait lasts when its default timeout has expired.

    A rebalance with group.protocol=consumer can use up that timeout, and with Kafka's timings any rebalance can.
    A shaken run has longer timeouts already, and would be ended as stuck during a further wait.
    """
    if mishap_delay(cluster) is not None:
        return 0.0
    types = {group.type for group in (await describe_groups(cluster)).values() if group.members}
    is_slow = "consumer" in types or (types and any((await cluster.brokers.call_all(has_kafka_timing)).values()))
    return REBALANCE_SECONDS if is_slow else 0.0


@broker_call(timeout=10.0)
async def has_kafka_timing(local: LocalBroker) -> bool:
    return local.broker.config.has_kafka_timing


async def wait_for[T](
    cluster: Cluster, find: Find[T], missing: Callable[[], NowOrLater[str]], timeout: float | None
) -> T:
    """Waits like Cluster.wait(). `timeout` is None if the test has given none."""
    seconds = await extended(cluster, or_default(timeout))
    waits = cluster.part(ShakenWaits)
    find = waits.until_ended(find)
    with waits.waiting():
        try:
            if timeout is not None:
                return await cluster.wait(find, missing, seconds)
            if (result := await cluster.within(seconds, find)) is not None:
                return result
            return await cluster.wait(find, missing, await rebalance_allowance(cluster), waited=seconds)
        except TimeoutError as error:
            raise TimeoutError("\n".join([str(error), *await clients_that_went_back(cluster)])) from None
