"""The endpoints below /api/faults."""

# ruff: noqa: A002  # `id` is the public name of the parameter

from typing import NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.faults.names import EVERY_API, api_keys
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.web.api.endpoint import endpoint
from pykbroker.web.api.faults.kinds import KINDS, Fault
from pykbroker.web.api.faults.single import SingleFaults
from pykbroker.web.api.faults.spread import SpreadFaults

_MOST_FAULTS = 100


class FaultList(NamedTuple):
    """`on`: how many of the faults can still strike."""

    on: int
    faults: list[Fault]


class FaultChoices(NamedTuple):
    """`survives_restart`: whether a broker keeps its faults when it is stopped and started."""

    apis: list[str]
    errors: list[str]
    brokers: list[int]
    survives_restart: bool


def _switches(cluster: Cluster) -> SingleFaults | SpreadFaults:
    return SingleFaults(cluster) if isinstance(cluster, LocalCluster) else SpreadFaults(cluster.brokers)


@endpoint("GET", "/api/faults")
async def list_faults(cluster: Cluster) -> FaultList:
    """The faults that nobody has switched off, also those of the test kit's calls."""
    standing = await cluster.part(_switches).standing()
    return FaultList(sum(one.is_on for one in standing), standing)


@endpoint("GET", "/api/faults/choices")
async def fault_choices(cluster: Cluster) -> FaultChoices:
    """The APIs, errors and brokers that a fault can name."""
    apis = sorted(API_TABLE[key].name for key in api_keys(EVERY_API))
    errors = sorted(code.name for code in ErrorCode if code)
    return FaultChoices(apis, errors, cluster.brokers.ids, not cluster.is_supervised)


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
    """Switches a fault on, at one broker or at all that serve. `kind` names the test kit's call whose parameters
    apply: fail, delay, hold, disconnect, lose_answer, throttle, cut_off, slow_disk or full_disk. Each broker counts
    `times` by itself."""
    if kind not in KINDS:
        raise ValueError(f"kind must be one of {', '.join(KINDS)}, not {kind!r}")
    if broker is not None and broker not in cluster.brokers.ids:
        raise ValueError(f"there is no broker {broker}: the ids are {', '.join(map(str, cluster.brokers.ids))}")
    given = {"api": api, "error": error, "seconds": seconds, "times": times}
    given |= {"topic": topic, "group": group, "client_id": client_id}
    arguments = KINDS[kind].parameters.read({name: one for name, one in given.items() if one is not None}, kind)
    switches = cluster.part(_switches)
    if len(await switches.standing()) >= _MOST_FAULTS:
        raise LookupError(f"there are {_MOST_FAULTS} faults already: switch some off first")
    return await switches.switch_on(kind, arguments, broker)


@endpoint("POST", "/api/faults/off")
async def switch_off(cluster: Cluster, id: int | None = None) -> None:
    """Ends a fault and takes it off the list; without an id, all of them."""
    switches = cluster.part(_switches)
    ids = [one.id for one in await switches.standing() if id in (None, one.id)]
    if id is not None and not ids:
        raise LookupError(f"fault {id} is not on the list")
    await switches.switch_off(ids)
