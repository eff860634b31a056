"""Adapts the waits of a test to a shaken run, in which a mishap delays the clients and its damage may show late."""

from contextvars import ContextVar

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.operation import operation

RECOVERY_SECONDS = 5.0  # the time that clients get to recover after a mishap has ended
_IS_SETTLING = ContextVar("IS_SETTLING", default=False)  # true for the waits that settle() itself calls


class _ShakenWaits:
    def __init__(self, cluster: Cluster) -> None:
        self.delay: float | None = None


@operation
async def use_shaken_waits(cluster: Cluster, seconds: float = 0.0) -> None:
    """Makes all later waits allow for a mishap that delays the clients by `seconds`.

    Each timeout grows by `seconds` plus 5 s, and a wait for records returns only after the clients have settled.
    """
    cluster.part(_ShakenWaits).delay = seconds


@operation
async def extra_wait_seconds(cluster: Cluster) -> float:
    """Returns how much longer each wait lasts because of use_shaken_waits(), or 0."""
    delay = mishap_delay(cluster)
    return 0.0 if delay is None else delay + RECOVERY_SECONDS


def mishap_delay(cluster: Cluster) -> float | None:
    """Returns the seconds by which the mishap may delay the clients, or None if the run is not shaken."""
    return None if _IS_SETTLING.get() else cluster.part(_ShakenWaits).delay


async def extended(cluster: Cluster, timeout: float) -> float:
    """Returns the timeout of a test's wait. A timeout of 0 only checks the state, so it stays 0."""
    return timeout + await extra_wait_seconds(cluster) if timeout > 0 else timeout


async def settle(cluster: Cluster) -> bool:
    """In a shaken run, waits until the effects of the mishap have shown. Returns whether the run is shaken."""
    if mishap_delay(cluster) is None:
        return False
    from pykbroker.admin.mishaps.operations import settle_after_mishap

    token = _IS_SETTLING.set(True)
    try:
        await settle_after_mishap(cluster)
    finally:
        _IS_SETTLING.reset(token)
    return True
