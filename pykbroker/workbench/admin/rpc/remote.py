"""Both ends of a broker call between the supervisor and a broker's private port."""

import inspect
import sys
from collections.abc import Sequence
from importlib import import_module
from typing import Any

import trio

from pykbroker.workbench.admin.catalog import entry_of
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.failures import describe_fully, revive
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.operation import BROKER_CALLS, AsyncFunction
from pykbroker.workbench.discovery.http_client import Client, RequestFailed

_RESOLVED: dict[tuple[str, str], AsyncFunction] = {}


async def send(
    number: int, port: tuple[str, str], function: AsyncFunction, args: Sequence[Any], kwargs: dict[str, Any]
) -> Any:
    """Sends a call from the supervisor, and returns or raises its outcome. `port` is the URL and the token."""
    _, *arguments = inspect.signature(function).bind(None, *args, **kwargs).arguments.items()

    def exchange() -> Any:
        body = {"module": function.__module__, "name": function.__name__, "arguments": to_json(dict(arguments))}
        try:
            response = Client(*port, BROKER_CALLS[function].timeout).ask("/call", body)
        except RequestFailed as error:
            raise BrokerUnavailable(f"broker {number}: {error}") from None
        if "failure" in response:
            raise revive(response["failure"])
        return entry_of(function).result.read(response["result"], function.__name__)

    return await trio.to_thread.run_sync(exchange, abandon_on_cancel=True, limiter=trio.CapacityLimiter(1))


async def execute(cluster: Cluster, call: dict[str, Any]) -> tuple[dict[str, Any], Exception | None]:
    """Runs a call in the broker's process. Returns the response and, if the call failed, its exception."""
    try:
        key = call["module"], call["name"]
        if key not in _RESOLVED:
            _RESOLVED[key] = await trio.to_thread.run_sync(_resolve, *key)
        function = _RESOLVED[key]
        arguments = entry_of(function).parameters.read(call["arguments"], function.__name__)
        return {"result": to_json(await cluster.brokers.call(cluster.brokers.ids[0], function, **arguments))}, None
    except Exception as error:  # the supervisor raises it
        return {"failure": describe_fully(error)}, error


def _resolve(module: str, name: str) -> AsyncFunction:
    """Finds a broker call by name. Run it in a worker thread, because it may import a module."""
    owner = import_module(module) if module.startswith("pykbroker.") else sys.modules.get(module)
    function: AsyncFunction | None = getattr(owner, name, None)
    if function is None or function not in BROKER_CALLS:
        raise ValueError(f"{module}.{name} is not a broker call")
    return function
