"""A case sets up state and sends one API's requests in one version. `@case` adds it to the table."""

from collections.abc import Callable
from typing import Any, NamedTuple

from pykbroker.protocol.error_codes import ErrorCode
from tests.api_versions.cluster import Cluster, errors_of
from tests.api_versions.messages import request_of
from tests.api_versions.nodes import STRANGER
from tests.support.raw_client import RawClient


class Ask:
    """Sends the requests under test to `node`, and keeps them and their responses."""

    def __init__(self, cluster: Cluster, node: int, api: str, version: int) -> None:
        self._cluster = cluster
        self.node, self.api, self.version = node, api, version
        self.requests: list[Any] = []
        self.responses: list[Any] = []

    def __call__(self, **fields: Any) -> Any:
        """Takes the arguments of Cluster.call. A user without ACLs sends the request first, to try that path too."""
        at = fields.pop("at", self.node)
        options = {name: fields.pop(name) for name in ("error", "until") if name in fields}
        request = request_of(self.api, self.version, fields)
        denied = self._cluster.client(at, STRANGER).ask(request, self.version)
        assert not errors_of(denied) & {ErrorCode.UNSUPPORTED_VERSION, ErrorCode.UNKNOWN_SERVER_ERROR}, denied
        self.requests.append(request)
        self.responses.append(self._cluster.call(self.api, at=at, version=self.version, **options, **fields))
        return self.responses[-1]

    def on(self, client: RawClient, **fields: Any) -> None:
        """Sends the request once, on the given connection."""
        self.requests.append(request_of(self.api, self.version, fields))
        self.responses.append(client.ask(self.requests[-1], self.version))


Run = Callable[[Cluster, Ask], None]


class Case(NamedTuple):
    run: Run
    empty: str

    def may_be_empty(self, version: int) -> set[str]:
        entries = (entry.partition("<") for entry in self.empty.split())
        return {name for name, _, first in entries if not first or version < int(first)}


CASES: dict[tuple[str, str], Case] = {}


def case(api: str, on: str = "broker controller", empty: str = "") -> Callable[[Run], Run]:
    """Registers the case for the listeners in `on`.

    `empty` names the response fields that it cannot fill. `name<5` applies only to the versions below 5.
    """

    def register(run: Run) -> Run:
        for listener in on.split():
            CASES[listener, api] = Case(run, empty)
        return run

    return register
