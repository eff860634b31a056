"""Calls every GET route of the HTTP API and of the schema registry."""

import re
from urllib.parse import urlencode

from compat_tests.tour.nodes import Node
from tests.support.waiting import eventually

# The values of required parameters. That of `name` depends on the route's subject.
VALUES = {
    "topic": "orders",
    "partition": 0,
    "offset": 0,
    "glob": "*",
    "to": "start",
    "by": -1,
    "old": 1,
    "new": 1,
    "token": "tour",
}
NAMES = {"/api/groups": "billing", "/api/schemas": "orders-value"}
# These responses show that the routes have seen the tour's data.
TEXTS = {
    "/api/topics/list": "stock",
    "/api/flow": "orders",
    "/api/groups": "billing",
    "/api/schemas": "orders-value",
    "/metrics": 'topic="orders"',
}
_REQUIRED_PARAMETERS = "{each.path: each.parameters.schema['required'] for each in endpoints() if each.method == 'GET'}"


def get_all(node: Node) -> None:
    for path, text in TEXTS.items():
        eventually(lambda path=path: str(node.request(path)), lambda body, text=text: text in body)
    _get_api(node, [200])
    _get_registry(node)


def get_all_of_separate_node(node: Node) -> None:
    """Also accepts 409, which a node returns for a partition or a group that another node leads."""
    _get_api(node, [200, 409])
    _get_registry(node)


def _get_api(node: Node, statuses: list[int]) -> None:
    paths = node.request("/api/openapi.json")["paths"]
    routes = {path: [] for path, methods in paths.items() if "get" in methods}
    routes |= node.evaluate("pykbroker.workbench.web.api.endpoint", _REQUIRED_PARAMETERS)
    assert routes.keys() >= TEXTS.keys()
    kit = node.request("/api/kits", {}, [201])["id"]
    node.request("/api/wire/record", {"seconds": 60})
    node.run(f"pykbroker topics -b {node.bootstrap}")
    recorded = node.request("/api/wire/requests")["requests"][0]
    for path, required in routes.items():
        values = VALUES | {"broker": recorded["broker"], "id": recorded["id"]}
        values["name"] = NAMES.get(path.rpartition("/")[0], "orders")
        assert values.keys() >= set(required), f"Add the parameters {required} of {path} to VALUES"
        query = urlencode({name: values[name] for name in required})
        node.request(path.format(kit=kit) + (f"?{query}" if query else ""), statuses=statuses)
    node.request(f"/api/kits/{kit}", method="DELETE")


def _get_registry(node: Node) -> None:
    paths = node.evaluate("pykbroker.workbench.registry.rest", "[path for path in _PATHS if 'GET' in _PATHS[path]]")
    assert "subjects" in paths
    guid = node.request("/registry/subjects/orders-value/versions/1")["guid"]
    values = {"ids": 1, "versions": 1, "guids": guid}  # by the word before the placeholder
    for path in paths:
        filled = re.sub(r"(\w*)/\*", lambda match: f"{match[1]}/{values.get(match[1], 'orders-value')}", path)
        status = 404 if path == "subjects/*/metadata" else 200  # the schema has no metadata
        node.request(f"/registry/{filled}?defaultToGlobal=true", statuses=[status])
