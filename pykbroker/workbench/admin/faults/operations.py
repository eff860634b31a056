"""The operations that inject a fault into matching requests, such as `fail`, `delay` and `hold`."""

import inspect
from typing import Any, Unpack, get_type_hints

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.answering import OwnAnswer, check_body
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.match import Match, RuleOptions
from pykbroker.workbench.admin.faults.names import EVERY_API, api_keys, error_code
from pykbroker.workbench.admin.faults.registry import ClusterFault, FaultState
from pykbroker.workbench.admin.faults.transport import CutOff, Delay, Disconnect, LoseAnswer, Throttle
from pykbroker.workbench.admin.operation import AsyncFunction, operation

_MAX_SECONDS = 2**31 // 1000  # a throttle time has 32 bits of milliseconds


class RequestFault(ClusterFault):
    """A fault that has no effect unless a request matches it."""

    UNFIRED_CAUSE = "No request of a client matched it."


def _rule_operation[F: AsyncFunction](function: F) -> F:
    """Publishes an operation whose signature lists each of the RuleOptions, because that is its HTTP interface."""
    signature, hints, defaults = inspect.signature(function), get_type_hints(RuleOptions), Match()
    *parameters, _ = signature.parameters.values()
    parameters += [
        inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=getattr(defaults, name), annotation=kind)
        for name, kind in hints.items()
    ]
    function.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]
    function.__annotations__ |= hints
    return operation(function)


def _match(api: str, options: RuleOptions) -> Match:
    for name in options.keys() - RuleOptions.__optional_keys__:
        raise TypeError(f"unexpected keyword argument {name!r}: the options are {', '.join(Match._fields[1:])}")
    return Match(api_keys(api), **options)


def _checked(seconds: float) -> float:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds <= _MAX_SECONDS:
        raise ValueError(f"seconds must be a number from 0 to {_MAX_SECONDS}, not {seconds!r}")
    return seconds


@_rule_operation
async def fail(
    cluster: Cluster, api: str, error: str, *, after: bool = False, **options: Unpack[RuleOptions]
) -> FaultState:
    """Responds with the error. The request has no effect, unless `after` is true."""
    code, match = error_code(error), _match(api, options)
    description = match.describe("fail", code.name)
    return await RequestFault(cluster, Fail, description, match, code=int(code), after=after).inject()


@_rule_operation
async def delay(
    cluster: Cluster, api: str, seconds: float, *, after: bool = False, **options: Unpack[RuleOptions]
) -> FaultState:
    """Delays each request by `seconds`. With `after`, delays its response."""
    match = _match(api, options)
    description = match.describe("delay", seconds)
    return await RequestFault(cluster, Delay, description, match, seconds=_checked(seconds), after=after).inject()


@_rule_operation
async def hold(cluster: Cluster, api: str, *, after: bool = False, **options: Unpack[RuleOptions]) -> FaultState:
    """Holds each request until the fault is lifted. With `after`, holds its response."""
    match = _match(api, options)
    return await RequestFault(cluster, Delay, match.describe("hold"), match, after=after).inject()


@_rule_operation
async def disconnect(cluster: Cluster, api: str, **options: Unpack[RuleOptions]) -> FaultState:
    """Closes the connection before the request takes effect."""
    match = _match(api, options)
    return await RequestFault(cluster, Disconnect, match.describe("disconnect"), match).inject()


@_rule_operation
async def lose_answer(cluster: Cluster, api: str, **options: Unpack[RuleOptions]) -> FaultState:
    """Closes the connection after the request has taken effect, without a response."""
    match = _match(api, options)
    return await RequestFault(cluster, LoseAnswer, match.describe("lose_answer"), match).inject()


@_rule_operation
async def throttle(cluster: Cluster, api: str, seconds: float, **options: Unpack[RuleOptions]) -> FaultState:
    """Responds with a throttle time and reads nothing from the connection for `seconds`, as a quota does."""
    match = _match(api, options)
    description = match.describe("throttle", seconds)
    return await RequestFault(cluster, Throttle, description, match, seconds=_checked(seconds)).inject()


@_rule_operation
async def answer(
    cluster: Cluster, api: str, body: dict[str, Any], *, after: bool = False, **options: Unpack[RuleOptions]
) -> FaultState:
    """Responds with these fields, and the request has no effect. With `after`, sets them in the real response."""
    match = _match(api, options)
    check_body(match.keys, body)
    return await RequestFault(cluster, OwnAnswer, match.describe("answer"), match, body=body, after=after).inject()


@operation
async def cut_off(cluster: Cluster, client_id: str, *, broker: int | None = None) -> FaultState:
    """Drops all requests of the client and all responses to it, until the fault is lifted."""
    match = Match(api_keys(EVERY_API), client_id=client_id, broker=broker)
    return await RequestFault(cluster, CutOff, f"cut_off({client_id!r})", match).inject()
