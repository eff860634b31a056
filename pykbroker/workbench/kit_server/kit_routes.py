"""Serves each operation as POST /api/NAME, and as POST /api/kits/ID/NAME for a kit that was started over HTTP."""

from functools import partial

from pykbroker.text import json_text
from pykbroker.text.near_names import closest
from pykbroker.workbench.admin.catalog import catalog
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.json_values import shape_of, to_json
from pykbroker.workbench.kit_server.fresh_kits import FreshKit, FreshKits, KitOptions, KitTestResult
from pykbroker.workbench.kit_server.kit_records import response_with_decoded
from pykbroker.workbench.kit_server.openapi import document
from pykbroker.workbench.web.messages import HttpError, Request, Response, Route, json_response
from pykbroker.workbench.web.statuses import with_status

catalog()  # fills the catalog's caches now, because this module is imported in a worker thread


class KitRoutes:
    def __init__(self, own: Cluster, kits: FreshKits) -> None:
        self._catalog = catalog()
        self._own = own
        self._kits = kits

    def routes(self) -> list[Route]:
        routes = [
            Route("GET", r"/api/openapi\.json", self._describe),
            Route("GET", "/api/kits", self._list),
            Route("POST", "/api/kits", self._make),
            Route("DELETE", r"/api/kits/(\w+)", self._end),
            Route("POST", r"/api/kits/(\w+)/test_result", self._note_result),
            Route("POST", r"/api(?:/kits/(\w+))?/([\w-]+)", self._call),
        ]
        return [route._replace(answer=partial(with_status, route.answer)) for route in routes]

    async def _describe(self, _: Request) -> Response:
        return json_response(document(self._catalog))

    async def _list(self, _: Request) -> Response:
        return json_response(list(map(_as_json, self._kits.all())))

    async def _make(self, request: Request) -> Response:
        body = request.json()
        if isinstance(body, dict) and isinstance(body.get("version"), float):  # YAML reads 3.9 as a number
            body["version"] = json_text.dumps(body["version"]).decode()
        made = await self._kits.make(shape_of(KitOptions).read(body, "kit"))
        return json_response(_as_json(made), 201, (("Location", made.path),))

    async def _note_result(self, request: Request, kit: str) -> Response:
        result = shape_of(KitTestResult).read(request.json(), "test_result")
        return json_response(to_json(await self._kits.note_result(kit, result)))

    async def _end(self, _: Request, kit: str) -> Response:
        await self._kits.end(kit)
        return json_response(None)

    async def _call(self, request: Request, kit: str | None, name: str) -> Response:
        if name not in self._catalog:
            near = closest(name, self._catalog)
            advice = f"did you mean {near[0]}?" if near else "GET /api/openapi.json lists them"
            raise HttpError(404, f"there is no operation {name}: {advice}")
        entry = self._catalog[name]
        target = self._own.run if kit is None else partial(self._kits.call, kit)
        result = await target(entry.function, entry.parameters.read(request.json(), name))
        return await response_with_decoded(result, target)


def _as_json(kit: FreshKit) -> dict[str, object]:
    return {name: to_json(value) for name, value in kit._asdict().items() if value is not None}
