"""A producer writes plain values to a topic whose other values begin with a schema id."""

import re

from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.record.reader import RecordPrefix
from pykbroker.text import words
from pykbroker.workbench.diagnostics.batches import stored_batch
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.serde.framing import FRAME_BYTES, schema_id

_MIN_WITH_ID = 3
_MAX_LIKELY_ID = 2**24 - 1
_REMEMBERED = 3600.0  # seconds
_TEXT = re.compile(rb"[\t\n\r -~]{4}")
_JSON = re.compile(rb'\s*(\{\s*["}]|\[\s*[{"\d\]])')
# Matches the names of dead-letter topics, which hold mixed formats on purpose.
_DEAD_LETTERS = re.compile(r"dlq|dlt|dead|error|fail|retry", re.IGNORECASE)


class MixedFormats(Rule):
    APIS = (ApiKey.PRODUCE,)

    def __init__(self) -> None:
        # By topic: when a schema id was last seen, and how many more sampled values had a schema id than lacked one.
        self._topics: Recent[Uuid, tuple[float, int]] = Recent()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if (batch := stored_batch(sampled, view)) is None:
            return
        values = [record for record in batch.records if record.value_start]
        with_id = sum(_has_schema_id(record.value_start) for record in values)
        seen_at, lead = self._topics.get(batch.topic_id, (view.now, 0))
        if view.now - seen_at > _REMEMBERED:
            lead = 0
        self._topics[batch.topic_id] = view.now if with_id else seen_at, lead + with_id - (len(values) - with_id)
        topic, peer = batch.partition.topic, sampled.sampled_request.peer
        if with_id or lead < _MIN_WITH_ID or _DEAD_LETTERS.search(topic):
            return
        if kind := next(filter(None, map(_plain_kind, values)), None):
            text = (
                f"{words.client(peer.client, peer.host)} writes plain {kind} to {words.name(topic)}, where other "
                "values begin with a schema id, so consumers will probably fail with an unknown magic byte. "
                "Use the schema registry's serializer in this producer too."
            )
            yield Finding((peer.client, topic), text, topic=topic, client=peer.client or None)


def _has_schema_id(value: bytes) -> bool:
    """Returns whether the value starts with a plausible schema id. A value of 8 bytes is more likely a number."""
    return 0 < (schema_id(value) or 0) <= _MAX_LIKELY_ID and len(value) not in (FRAME_BYTES, 8)


def _plain_kind(record: RecordPrefix) -> str | None:
    # A record with headers is skipped, because a header can carry the schema id or name the format.
    if record.has_headers:
        return None
    return "JSON" if _JSON.match(record.value_start) else "text" if _TEXT.match(record.value_start) else None
