"""Takes the schemas of saved records from the cluster's own registry, and lets a load use that registry."""

from collections.abc import Callable, Sequence
from importlib import import_module
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.schemas import has_registry, registry_of
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import SavedSchema

if TYPE_CHECKING:
    from pykbroker.workbench.registry.transfer.calls import Call, Warn
    from pykbroker.workbench.registry.transfer.frames import Uses


def _one_thread(_: Cluster) -> trio.CapacityLimiter:
    return trio.CapacityLimiter(1)


async def with_registry[T](cluster: Cluster, function: Callable[[Call], T]) -> T:
    """Runs a function that makes blocking REST calls. Such functions take turns, because they can change modes."""
    registry = await registry_of(cluster)

    async def request(method: str, path: str, body: Any, query: dict[str, bool | str]) -> Any:
        # A cancelled function must still be able to reset a subject's mode.
        with trio.CancelScope(shield=path.startswith("/mode/")):
            return await registry.call(method, path, body, **query)

    def call(method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        return trio.from_thread.run(request, method, path, body, query)

    return await trio.to_thread.run_sync(function, call, limiter=cluster.part(_one_thread))


async def uses_in(records: Sequence[NewRecord]) -> Uses:
    uses: Uses = await in_thread(lambda: import_module("pykbroker.workbench.registry.transfer.frames").Uses())
    await in_thread(lambda: uses.add(records))
    return uses


async def exported(cluster: Cluster, topic: str, uses: Uses, warn: Warn) -> list[SavedSchema]:
    """Returns the schemas for the first line of a saved topic."""

    def export(call: Call) -> list[SavedSchema]:
        from pykbroker.workbench.registry.transfer.export import export_used

        return export_used(call, topic, uses, warn)

    if uses.samples and await has_registry(cluster):
        return await with_registry(cluster, export)
    uses.warn_of_missing((), "This broker's registry is empty", warn)
    return []
