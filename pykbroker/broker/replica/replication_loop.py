"""Runs the replication tasks: one per fetcher, plus the ISR tasks. (ReplicaManager.startup)"""

from collections.abc import Callable
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.replica.fetcher.fetcher_loop import Channel, FetcherLoop
from pykbroker.broker.replica.isr_loop import IsrLoop, Link
from pykbroker.broker.request import NodeClientId

if TYPE_CHECKING:
    from pykbroker.broker.replica.fetcher.fetcher import Fetcher
    from pykbroker.broker.replica.fetcher.tail_copy import TailCopy
    from pykbroker.broker.replica.replica_manager import ReplicaManager
    from pykbroker.broker.replica.replication import Replication
    from pykbroker.ids import Endpoint


class ReplicationLoop:
    """Runs the replication tasks.

    `where` returns a broker's current endpoint. `connect` opens a channel to an endpoint with a given client id.
    """

    def __init__(
        self,
        replicas: ReplicaManager,
        replication: Replication,
        link: Link,
        where: Callable[[int], Endpoint | None],
        connect: Callable[[Endpoint, NodeClientId], Channel],
    ) -> None:
        self._fetchers = replication.fetchers
        self._isr = IsrLoop(replicas, replication, link)
        self._where = where
        self._connect = connect
        self._node_id = replication.node_id

    async def run(self) -> None:
        """Runs until cancelled."""
        async with trio.open_nursery() as nursery:

            def start(fetcher: Fetcher) -> None:
                # A copy outlives its fetcher, because the next leader may lack the same records.
                fetcher.on_copy = lambda copy: nursery.start_soon(_save, copy, name="saved copy")
                loop = FetcherLoop(fetcher, self._where, self._connect, self._node_id)
                nursery.start_soon(loop.run, name=f"{fetcher!r}")

            self._fetchers.on_fetcher = start
            for fetcher in self._fetchers.fetchers.values():
                start(fetcher)
            await self._isr.run()


async def _save(copy: TailCopy) -> None:
    try:
        copy.finish(await trio.to_thread.run_sync(copy.run, trio.from_thread.check_cancelled))
    except OSError as error:
        copy.finish(error)
