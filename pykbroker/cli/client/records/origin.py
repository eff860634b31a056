"""The fields with which `consume --json` names a record's source, so that `load` can check it against the target."""

import json
from argparse import Namespace
from collections import Counter
from functools import lru_cache
from typing import TYPE_CHECKING

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, warn
from pykbroker.text import words
from pykbroker.workbench.serde.framing import MAX_LIKELY_ID, Headers, frame_of

if TYPE_CHECKING:
    from pykbroker.cli.schemas.sources import Source

_MAX_UNKNOWN_IDS = 50  # of a subject; Longs and other binary data can look like any number of ids
_MAX_RETRY_WAIT_SECONDS = 1.0  # no records are printed during the wait
_CACHED_ENDS = 1000


class OriginFields:
    """Makes the end of each line of JSON. It contacts the registry when the first record has a schema id."""

    def __init__(self, kafka: Kafka, options: Namespace) -> None:
        self._kafka, self._options = kafka, options
        self._source: Source | None = None
        self.refresh()

    def refresh(self) -> None:
        """Forgets the GUIDs and reads the cluster id, because a new cluster can have the same address."""
        self.close()
        self._source, self._has_failed = None, False
        self._guids: dict[tuple[str, int], str | None] = {}
        self._unknown: Counter[str] = Counter()
        self.plain_end = f', "cluster_id": {json.dumps(self._kafka.metadata([]).cluster_id)}}}\n'.encode()
        self.cached_end = lru_cache(_CACHED_ENDS)(self.end)

    def close(self) -> None:
        if self._source is not None:
            self._source.close()

    def end(self, topic: str, key: bytes | None, value: bytes | None, headers: Headers = ()) -> bytes:
        """Returns the last fields of a record's line. The start of its key and value is enough."""
        guids = {}
        for role, frame in ("key", frame_of(key, headers, is_key=True)), ("value", frame_of(value, headers)):
            if frame and isinstance(frame.key, int) and (guid := self._guid(f"{topic}-{role}", frame.key)):
                guids[frame.key] = guid
        return f', "schema_guids": {json.dumps(guids)}'.encode() + self.plain_end if guids else self.plain_end

    def _guid(self, subject: str, number: int) -> str | None:
        if (subject, number) not in self._guids:
            if self._has_failed or self._unknown[subject] >= _MAX_UNKNOWN_IDS or not 0 < number < MAX_LIKELY_ID:
                return None
            self._guids[subject, number] = guid = self._look_up(subject, number)
            self._unknown[subject] += guid is None
        return self._guids[subject, number]

    def _look_up(self, subject: str, number: int) -> str | None:
        from pykbroker.cli.schemas.location import NoRegistry
        from pykbroker.cli.schemas.sources import Source
        from pykbroker.workbench.registry.errors import RegistryError
        from pykbroker.workbench.registry.transfer.guids import guid_of

        options = self._options
        try:
            self._source = self._source or Source(self._kafka, options, options.timeout, _MAX_RETRY_WAIT_SECONDS)
            return guid_of(self._source.call, number, subject)
        except (Failure, RegistryError) as error:
            self._has_failed = True
            if not isinstance(error, NoRegistry):
                warn(f"the output lacks schema_guids, because the registry cannot be read: {words.ended(error)}")
            return None
