"""Looks up the encoders of `produce` and `load`. It imports the registry's client and the schemas only if needed."""

from argparse import Namespace
from typing import TYPE_CHECKING

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.schemas.types import types_of
from pykbroker.workbench.serde.data_types import NO_TYPES
from pykbroker.workbench.serde.encoders import Encoders, type_encoders

if TYPE_CHECKING:
    from pykbroker.cli.schemas.sources import Source
    from pykbroker.workbench.serde.schema_records import Encoder


class RemoteSchemas:
    """The SchemaSource of the commands. The methods raise Failure or SchemaError."""

    def __init__(self, kafka: Kafka, options: Namespace, topic: str) -> None:
        self._kafka, self._options, self._topic = kafka, options, topic
        self._source: Source | None = None

    def registered(self, schema: str | int) -> Encoder:
        from pykbroker.cli.schemas.encoding import latest_encoder
        from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
        from pykbroker.cli.schemas.sources import Source

        self._source = self._source or Source(self._kafka, self._options, RESPONSE_TIMEOUT)
        return latest_encoder(self._source, str(schema))

    def typed(self, *, values: bool, keys: bool) -> Encoders:
        types = types_of(self._kafka, self._options, [self._topic], keys=keys, values=values, is_writing=True)
        return type_encoders(types.get(self._topic, NO_TYPES), values=values, keys=keys)

    def close(self) -> None:
        if self._source:
            self._source.close()
