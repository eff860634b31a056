"""A probe's way from a console to its broker's private port, and back."""

from collections.abc import Awaitable, Callable
from typing import Any

import trio

from pykbroker.admin.catalog import entry_of
from pykbroker.admin.failures import describe, revive
from pykbroker.admin.json_values import to_json
from pykbroker.admin.local_broker import PROBES, BrokerUnavailable, name_of
from pykbroker.web.api.endpoint import endpoints
from pykbroker.web.diagnostics.client import Client, NoAnswer
from pykbroker.web.messages import Refusal, Request, Response, json_response
from pykbroker.web.port import LOG, Owner
from pykbroker.web.statuses import status_of

_PATIENCE = 15.0  # seconds


async def send(
    number: int, port: tuple[str, str] | None, function: Callable[..., Awaitable[Any]], arguments: dict[str, Any]
) -> Any:
    """In the console. `port`: URL and token."""
    if port is None:
        raise BrokerUnavailable(f"broker {number} does not serve")

    def ask() -> Any:
        try:
            body = {"probe": name_of(function), "arguments": to_json(arguments)}
            answer = Client(*port, _PATIENCE).ask("/probe", body)
        except NoAnswer as error:
            raise BrokerUnavailable(f"broker {number}: {error}") from None
        if "failure" in answer:
            raise revive(answer["failure"])
        return entry_of(function).result.read(answer["result"], function.__name__)

    return await trio.to_thread.run_sync(ask, abandon_on_cancel=True, limiter=trio.CapacityLimiter(1))


async def answer(owner: Owner, request: Request) -> Response:
    """In the broker."""
    asked = request.json()
    if asked["probe"] not in PROBES:
        await trio.to_thread.run_sync(endpoints)
    function = PROBES[asked["probe"]]
    try:
        arguments = entry_of(function).parameters.read(asked["arguments"], function.__name__)
        return json_response({"result": to_json(await owner.probe(owner.ids[0], function, arguments))})
    except BrokerUnavailable as error:
        raise Refusal(409, str(error)) from None
    except Exception as error:
        if status_of(error) is None:
            LOG.exception("The probe %s has failed", function.__name__)
        return json_response({"failure": describe(error)})
