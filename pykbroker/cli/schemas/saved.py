"""The registry of `save` and `load`, which continue with a warning if it fails."""

from argparse import Namespace
from typing import Any

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
from pykbroker.cli.schemas.sources import Source
from pykbroker.registry.errors import Code, RegistryError


class OptionalRegistry:
    """Connects at the first call, and raises every failure as a RegistryError."""

    def __init__(self, kafka: Kafka, options: Namespace) -> None:
        self._kafka, self._options = kafka, options
        self._source: Source | None = None

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        try:
            self._source = self._source or Source(self._kafka, self._options, RESPONSE_TIMEOUT)
            return self._source.call(method, path, body, **query)
        except (Failure, OSError) as error:
            raise RegistryError(Code.STORE_FAILED, str(error)) from None

    def close(self) -> None:
        if self._source is not None:
            self._source.close()
