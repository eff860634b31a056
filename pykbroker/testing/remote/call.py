"""A call in a kit's thread that another thread can cancel."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

import trio

from pykbroker.workbench.admin.local.cluster import LocalCluster


class Call:
    """Pass the method `run` to ThreadLink.call(). If the call is cancelled, it returns None."""

    def __init__(self, operation: Callable[..., Awaitable[Any]], arguments: Mapping[str, Any]) -> None:
        self._operation = operation
        self._arguments = arguments
        self._scope = trio.CancelScope()
        self._token: trio.lowlevel.TrioToken | None = None
        self._is_cancelled = False

    async def run(self, kit: LocalCluster) -> Any:
        self._token = trio.lowlevel.current_trio_token()
        if not self._is_cancelled:
            with self._scope:
                return await self._operation(kit, **self._arguments)
        return None

    def cancel(self) -> None:
        self._is_cancelled = True
        if self._token is not None:
            with suppress(trio.RunFinishedError):  # the call has ended with its kit
                self._token.run_sync_soon(self._scope.cancel)
