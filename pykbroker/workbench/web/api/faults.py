"""The endpoints below /api/faults, with which the page switches faults on and off.

A fault costs CPU time for each request only while it is on. In contrast, a kit call such as POST /api/fail starts a
recording that lasts until the process exits. The requests of all brokers count together towards a fault's limit.
"""

# ruff: noqa: A002  # `id` is the public name of the parameter

from typing import NamedTuple

from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.catalog import entry_of
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults import disks, operations, registry
from pykbroker.workbench.admin.faults.names import EVERY_API, api_keys
from pykbroker.workbench.web.api.endpoint import endpoint

_MAX_FAULTS = 100
_KINDS = {
    "fail": entry_of(operations.fail),
    "delay": entry_of(operations.delay),
    "hold": entry_of(operations.hold),
    "disconnect": entry_of(operations.disconnect),
    "lose_answer": entry_of(operations.lose_answer),
    "throttle": entry_of(operations.throttle),
    "cut_off": entry_of(operations.cut_off),
    "slow_disk": entry_of(disks.slow_disk),
    "full_disk": entry_of(disks.full_disk),
}


class Fault(NamedTuple):
    """A fault. It applies to `brokers`, and `fired` is the total for all of them.

    `is_on` is false once the fault has fired as often as `times` allows. `lost` is always empty, because a broker gets
    its faults again when it restarts.
    """

    id: int
    description: str
    fired: int
    is_on: bool
    brokers: list[int]
    lost: list[int]


class FaultList(NamedTuple):
    """`on`: how many of the faults can still affect a client."""

    on: int
    faults: list[Fault]


class FaultChoices(NamedTuple):
    apis: list[str]
    errors: list[str]
    brokers: list[int]


def _listed(fault: registry.ClusterFault) -> Fault:
    state, brokers = fault.state, fault.cluster.brokers.named(fault.spec.match.broker)
    return Fault(state.id, state.description, state.fired, fault.is_active, brokers, [])


@endpoint("GET", "/api/faults/list")
async def list_faults(cluster: Cluster) -> FaultList:
    """Lists the faults that were not switched off, including those that operations such as `fail` have injected."""
    faults = list(map(_listed, cluster.part(registry.Faults).unlifted()))
    return FaultList(sum(fault.is_on for fault in faults), faults)


@endpoint("GET", "/api/faults/choices")
async def fault_choices(cluster: Cluster) -> FaultChoices:
    """Lists the APIs, errors and brokers that a fault can name."""
    apis = sorted(API_TABLE[key].name for key in api_keys(EVERY_API))
    errors = sorted(code.name for code in ErrorCode if code)
    return FaultChoices(apis, errors, cluster.brokers.ids)


@endpoint("POST", "/api/faults/on")
async def switch_on(
    cluster: Cluster,
    kind: str,
    *,
    api: str | None = None,
    error: str | None = None,
    seconds: float | None = None,
    topic: str | None = None,
    group: str | None = None,
    client_id: str | None = None,
    times: int | None = None,
    broker: int | None = None,
) -> Fault:
    """Switches a fault on, at one broker or at all. `kind` names the operation whose parameters apply: fail, delay,
    hold, disconnect, lose_answer, throttle, cut_off, slow_disk or full_disk. `times` counts over all brokers."""
    if kind not in _KINDS:
        raise ValueError(f"kind must be one of {', '.join(_KINDS)}, not {kind!r}")
    given = {"api": api, "error": error, "seconds": seconds, "times": times, "topic": topic, "group": group}
    given |= {"client_id": client_id, "id" if kind.endswith("_disk") else "broker": broker}
    arguments = _KINDS[kind].parameters.read({name: value for name, value in given.items() if value is not None}, kind)
    faults = cluster.part(registry.Faults)
    if len(faults.unlifted()) >= _MAX_FAULTS:
        raise LookupError(f"there are {_MAX_FAULTS} faults already: switch some off first")
    # Call the operation directly, because cluster.run() would make the brokers record every request from now on.
    state = await _KINDS[kind].function(cluster, **arguments)
    return _listed(faults.get(state.id))


@endpoint("POST", "/api/faults/off")
async def switch_off(cluster: Cluster, id: int | None = None) -> None:
    """Ends a fault and takes it off the list. Without an id, ends all faults."""
    faults = [fault for fault in cluster.part(registry.Faults).unlifted() if id in (None, fault.id)]
    if id is not None and not faults:
        raise LookupError(f"fault {id} does not exist")
    for fault in faults:
        await fault.lift()
