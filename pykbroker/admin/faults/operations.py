"""The operations that make rules. Each spells out the rule's parameters, since its signature is its HTTP interface."""

from math import inf
from typing import Any

from pykbroker.admin.faults.answering import OwnAnswer
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.names import EVERY_API, api_keys, api_names, error_code
from pykbroker.admin.faults.registry import FaultState
from pykbroker.admin.faults.rows import Place
from pykbroker.admin.faults.rules import Match
from pykbroker.admin.faults.transport import CutOff, Delay, Disconnect, LoseAnswer, Throttle
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.operation import operation

_MOST_SECONDS = 2**31 // 1000  # a throttle time has 32 bits of milliseconds


def _checked(seconds: float) -> float:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds <= _MOST_SECONDS:
        raise ValueError(f"seconds must be a number from 0 to {_MOST_SECONDS}, not {seconds!r}")
    return seconds


def _described(name: str, match: Match, *arguments: object) -> str:
    """As the test wrote it: fail(Produce, NOT_LEADER_OR_FOLLOWER, times=2)."""
    named = match.place._asdict() | match._asdict()
    del named["keys"], named["place"]
    given = [f"{key}={value!r}" for key, value in named.items() if value != Match._field_defaults.get(key)]
    return f"{name}({', '.join([api_names(match.keys), *map(str, arguments), *given])})"


@operation
async def fail(
    kit: LocalCluster,
    api: str,
    error: str,
    *,
    after: bool = False,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Answers with the error. The request takes no effect, unless `after` is true."""
    code = error_code(error)
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return Fail(kit, _described("fail", match, code.name), match, code, after=after).state


@operation
async def delay(
    kit: LocalCluster,
    api: str,
    seconds: float,
    *,
    after: bool = False,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Keeps each request back for so many seconds; with `after`, its answer."""
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return Delay(kit, _described("delay", match, seconds), match, _checked(seconds), after=after).state


@operation
async def hold(
    kit: LocalCluster,
    api: str,
    *,
    after: bool = False,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Keeps each request back until the fault is lifted; with `after`, its answer."""
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return Delay(kit, _described("hold", match), match, inf, after=after).state


@operation
async def disconnect(
    kit: LocalCluster,
    api: str,
    *,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Closes the connection before the request takes effect."""
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return Disconnect(kit, _described("disconnect", match), match).state


@operation
async def lose_answer(
    kit: LocalCluster,
    api: str,
    *,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Closes the connection after the request took effect, without an answer."""
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return LoseAnswer(kit, _described("lose_answer", match), match).state


@operation
async def throttle(
    kit: LocalCluster,
    api: str,
    seconds: float,
    *,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Answers with a throttle time and reads nothing from the connection for so long, as a quota does."""
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return Throttle(kit, _described("throttle", match, seconds), match, _checked(seconds)).state


@operation
async def answer(
    kit: LocalCluster,
    api: str,
    body: dict[str, Any],
    *,
    after: bool = False,
    times: int | None = None,
    skip: int = 0,
    probability: float = 1.0,
    seed: int | None = None,
    topic: str | None = None,
    partition: int | None = None,
    group: str | None = None,
    transactional_id: str | None = None,
    client_id: str | None = None,
    broker: int | None = None,
) -> FaultState:
    """Answers with these fields and serves nothing; with `after`, sets them in the broker's real answer."""
    place = Place(topic, partition, group, transactional_id)
    match = Match(api_keys(api), place, client_id, broker, times, skip, probability, seed)
    return OwnAnswer(kit, _described("answer", match), match, body, after=after).state


@operation
async def cut_off(kit: LocalCluster, client_id: str, *, broker: int | None = None) -> FaultState:
    """Until the fault is lifted, no request of the client reaches a broker and no answer reaches the client."""
    return CutOff(kit, f"cut_off({client_id!r})", Match(api_keys(EVERY_API), client_id=client_id, broker=broker)).state
