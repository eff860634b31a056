"""The brokers of --brokers N, which are processes of their own, as the owner of an HTTP port."""

from collections.abc import Awaitable, Callable
from typing import Any

from pykbroker.supervisor.supervisor import State
from pykbroker.supervisor.supervisor_loop import Console
from pykbroker.web.diagnostics.question import Question, Report


class OwnCluster:
    has_kit = False

    def __init__(self, console: Console) -> None:
        self._console = console

    @property
    def ids(self) -> list[int]:
        return list(self._console.brokers)

    @property
    def bootstrap_servers(self) -> str:
        return ",".join(child.address for child in self._console.brokers.values())

    async def reports(self, question: Question) -> list[Report]:
        return await self._console.reports(question)

    async def probe(self, number: int, function: Callable[..., Awaitable[Any]], arguments: dict[str, Any]) -> Any:
        from pykbroker.admin.rpc.remote import send

        return await send(number, self._console.findings.ports.get(number), function, arguments)

    async def call(self, operation: Callable[..., Awaitable[Any]], arguments: dict[str, Any]) -> str | None:
        name, brokers = operation.__name__, self._console.brokers
        if name == "bootstrap_servers":
            return self.bootstrap_servers
        if name not in ("stop", "kill", "start"):
            raise NotImplementedError(
                f"{name} cannot reach the processes of --brokers, which have only bootstrap_servers, stop, kill and "
                'start: POST /api/kits with {"brokers": 3} makes a cluster that has every operation'
            )
        wanted = arguments.get("id")
        if wanted is not None and wanted not in brokers:
            raise ValueError(f"there is no broker {wanted}: the ids are {', '.join(map(str, brokers))}")
        reached = (State.SERVING,) if name == "start" else (State.STOPPED, State.DIED)
        for number in brokers if wanted is None else [wanted]:
            if brokers[number].state not in reached and (error := await self._console.command(name, number)):
                raise LookupError(error)
        return None
