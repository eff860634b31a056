"""Registers schemas at the registries of all brokers. An acknowledged id and version stay the same everywhere."""

import json
from functools import partial
from itertools import count
from typing import Any, NamedTuple

import trio

from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.broker.node.advanceable_clock import AdvanceableClock
from pykbroker.workbench.admin.local.assembly import assemble
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.nodes import Nodes
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.schemas import registry_of
from pykbroker.workbench.registry.errors import LOST_SCHEMAS_ADVICE, Code, RegistryError
from pykbroker.workbench.registry.saved_copies import is_interrupted_write
from tests.simulation.cluster import CLIENT_PORT, Node
from tests.simulation.workloads.workload import Workload

_SUBJECTS = ("a", "b")
_RETRY_SECONDS = 1.0


class Registration(NamedTuple):
    subject: str
    field: str  # identifies the schema
    id: int
    version: int


def _schema(field: str) -> str:
    """Returns a schema that is compatible with all others."""
    return json.dumps({"type": "record", "name": "Row", "fields": [{"name": field, "type": "int", "default": 0}]})


def _field(response: Any) -> str:
    return json.loads(response["schema"])["fields"][0]["name"]


async def _attach(node: Node, clusters: list[LocalCluster], is_attached: trio.Event) -> None:
    """Runs in the node's process, and gives its broker the operations that `pykbroker serve` does."""
    async with trio.open_nursery() as nursery:
        nodes, clock = Nodes(Options(), has_test=False), AdvanceableClock()
        clusters.append(assemble(Options(), nodes, clock, nursery))
        clusters[0].has_persistent_data = True
        own = nodes.adopt(nursery, clock, node.server, node.config, node.host, CLIENT_PORT, trio.CancelScope())
        is_attached.set()
        try:
            await trio.sleep_forever()
        finally:
            own.ended(None)


class Schemas(Workload):
    async def prepare(self) -> None:
        self._attached: dict[Any, tuple[list[LocalCluster], trio.Event]] = {}  # by broker
        self._known: list[Registration] = []
        self._numbers = count()

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            for _ in range(2):
                nursery.start_soon(self._use)

    async def _use(self) -> None:
        while await self.pause():
            node = self.random.choice(self.simulation.cluster.brokers)
            if self._known and self.random.random() < 0.4:
                await self._look_up(node, self.random.choice(self._known[-3:]))
            else:
                number = next(self._numbers)
                number = self.random.choice((number, number, self.random.randint(max(0, number - 2), number)))
                await self._register(node, self.random.choice(_SUBJECTS), f"field{number}")

    async def verify(self) -> None:
        for node in self.simulation.cluster.brokers:
            while not await self._register(node, _SUBJECTS[0], f"last{node.id}"):  # noqa: ASYNC110 - a retry
                await trio.sleep(_RETRY_SECONDS)
        for node in self.simulation.cluster.brokers:
            for registration in list(self._known):
                while not await self._look_up(node, registration):  # noqa: ASYNC110 - a retry
                    await trio.sleep(_RETRY_SECONDS)

    async def _register(self, node: Node, subject: str, field: str) -> bool:
        response = await self._call(node, "POST", f"/subjects/{subject}/versions", {"schema": _schema(field)})
        if response is not None:
            self.simulation.counts["acknowledged schemas"] += 1
            self._learn(node, Registration(subject, field, response["id"], response["version"]))
        return response is not None

    async def _look_up(self, node: Node, known: Registration) -> bool:
        if self.random.random() < 0.5:
            if response := await self._call(node, "GET", f"/schemas/ids/{known.id}"):
                self._learn(node, known._replace(field=_field(response)))
        elif response := await self._call(node, "GET", f"/subjects/{known.subject}/versions/{known.version}"):
            self._learn(node, known._replace(field=_field(response), id=response["id"]))
        return response is not None

    def _learn(self, node: Node, new: Registration) -> None:
        if new not in self._known:
            self.simulation.note(f"schemas: {node} returns {new}")
            for old in self._known:
                is_same = old.field == new.field
                if is_same != (old.id == new.id):
                    self.simulation.report(f"schema ids: {node} returns {new} after {old}")
                if old.subject == new.subject and is_same != (old.version == new.version):
                    self.simulation.report(f"schema versions: {node} returns {new} after {old}")
            self._known.append(new)

    async def _call(self, node: Node, method: str, path: str, body: object = None) -> Any:
        """Returns the response, or None after a failure that a client retries."""
        try:
            if node.is_serving:
                return await node.call(partial(self._call_in_node, node, method, path, body))
        except ProcessLookupError:
            self.simulation.note(f"schemas: {node} has ended during {method} {path}")
        except RegistryError as error:
            self.simulation.note(f"schemas: {method} {path} fails at {node}: {error}")
            if error.code not in (Code.STORE_FAILED, Code.STORE_TIMED_OUT):
                self.simulation.report(f"fatal error: {method} {path} fails at {node} with {error.code}: {error}")
        return None

    async def _call_in_node(self, node: Node, method: str, path: str, body: object, broker: Any) -> Any:
        if broker not in self._attached:
            if not node.is_serving:
                return None
            self._attached[broker] = [], trio.Event()
            trio.lowlevel.spawn_system_task(_attach, node, *self._attached[broker])
        clusters, is_attached = self._attached[broker]
        try:
            await is_attached.wait()
            registry = await registry_of(clusters[0])
            try:
                return await registry.call(method, path, body)
            except RegistryError as error:
                if LOST_SCHEMAS_ADVICE not in error.message or not self._delete_doubtful_copies(node, broker):
                    raise
                return None
        except trio.Cancelled:  # the node exits, and the caller is in another process
            return None

    def _delete_doubtful_copies(self, node: Node, broker: Any) -> bool:
        """Follows the registry's advice if the node cannot know that no client needs its saved copies.

        Returns False if a copy has committed records. A reused id still fails the seed.
        """
        replica = broker.replicas.find(SCHEMAS_TOPIC, 0)
        for copy in copies_in(replica.log.directory) if replica else []:
            if is_interrupted_write(copy, replica.log):
                continue
            if not (copy.is_unconfirmed or node.has_lost_power):
                return False
            self.simulation.note(f"schemas: the operator deletes {copy.path}")
            node.disk.unlink(copy.path)
        return True
