"""Starts a broker's coordinators on first use, because neither the start nor the first record needs them."""

from collections.abc import Callable
from importlib import import_module
from typing import TYPE_CHECKING

import trio

from pykbroker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC

if TYPE_CHECKING:
    from pykbroker.coordinator.services_loop import CoordinatorServices
    from pykbroker.metadata.delta import MetadataDelta
    from pykbroker.metadata.image import MetadataImage
    from pykbroker.metadata.publisher import Steps


class Coordinators:
    """Creates the group and transaction coordinators when a request needs one, or when one of their topics exists."""

    def __init__(self, create: "Callable[[], CoordinatorServices]") -> None:
        self._create = create
        self._services: CoordinatorServices | None = None
        self._created = trio.Event()

    @property
    def services(self) -> "CoordinatorServices":
        if self._services is None:
            self._services = self._create()
            self._created.set()
        return self._services

    def on_metadata_update(self, delta: "MetadataDelta", image: "MetadataImage") -> "Steps":
        if self._services is None:
            if GROUP_METADATA_TOPIC not in image.topics and TRANSACTION_STATE_TOPIC not in image.topics:
                return
            yield _import_services
        yield from self.services.on_metadata_update(delta, image)

    async def run(self) -> None:
        """Runs until cancelled."""
        await self._created.wait()
        await self.services.run()

    def close(self) -> None:
        """Unloads all shards, so that clients look for another coordinator."""
        if self._services is not None:
            self._services.close()


def _import_services() -> None:
    import_module("pykbroker.coordinator.services_loop")
