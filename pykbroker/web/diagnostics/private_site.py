"""The routes of the private port. Only the probes of a console change the broker or show a record."""

from contextlib import nullcontext
from functools import partial
from importlib import import_module

import trio

from pykbroker.web.diagnostics.question import Question, Source
from pykbroker.web.diagnostics.routes import TellingRoutes
from pykbroker.web.messages import Refusal, Request, Response, Route, json_response
from pykbroker.web.port import Owner
from pykbroker.web.routing import Serve, server


def open_site(token: str, source: Source, probed: Owner | None) -> nullcontext[Serve]:
    async def reports(request: Request) -> Response:
        """For the console."""
        try:
            question = Question(**request.json())
        except TypeError as error:
            raise Refusal(400, str(error)) from None
        return json_response(await source(question))

    routes = [*TellingRoutes(source).routes(), Route("POST", "/api/reports", reports)]
    if probed is not None:
        routes.append(Route("POST", "/api/probe", partial(_probe, probed)))
    return nullcontext(server(token, routes))


async def _probe(owner: Owner, request: Request) -> Response:
    remote = await trio.to_thread.run_sync(import_module, "pykbroker.admin.rpc.remote")
    response: Response = await remote.answer(owner, request)
    return response
