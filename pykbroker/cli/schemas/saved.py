"""The registry of `save` and `load`, which may be unknown or unreachable."""

from argparse import Namespace
from http import HTTPStatus
from typing import Any

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.location import UncertainRegistry
from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT, Denied, HttpFailure, Unreachable
from pykbroker.cli.schemas.sources import Source
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.transfer.calls import NoRegistry

# The codes for HTTP statuses. A 404 without a registry's own code means an unknown path.
_CODES: dict[int | None, int] = {
    400: Code.BAD_REQUEST,
    413: Code.BODY_TOO_LARGE,
    422: Code.UNPROCESSABLE,
    **dict.fromkeys((404, 405, 501), HTTPStatus.NOT_IMPLEMENTED),
}


class OptionalRegistry:
    """Connects at the first call, and raises every failure as a RegistryError, which is NoRegistry if there is none."""

    def __init__(self, kafka: Kafka, options: Namespace) -> None:
        self._kafka, self._options = kafka, options
        self._source: Source | None = None

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        try:
            self._source = self._source or Source(self._kafka, self._options, RESPONSE_TIMEOUT)
            return self._source.call(method, path, body, **query)
        except Denied as denial:
            raise RegistryError(Code.FORBIDDEN, str(denial)) from None
        except UncertainRegistry as error:
            raise RegistryError(Code.STORE_FAILED, str(error)) from None
        except (Failure, OSError) as error:
            if isinstance(error, Unreachable) or self._source is None or not self._source.has_url:
                raise NoRegistry(Code.STORE_FAILED, str(error)) from None
            status = error.status if isinstance(error, HttpFailure) else None
            raise RegistryError(_CODES.get(status, Code.STORE_FAILED), str(error)) from None

    def close(self) -> None:
        if self._source is not None:
            self._source.close()
