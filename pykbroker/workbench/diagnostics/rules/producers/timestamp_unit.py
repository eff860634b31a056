"""A producer's timestamps are not in milliseconds."""

from pykbroker.events.produced import BatchRejected
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.text.release_option import release_option
from pykbroker.workbench.diagnostics.batches import stored_batch
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_MILLISECONDS_IN = {"seconds": 1e3, "microseconds": 1e-3, "nanoseconds": 1e-6}
_NEAR_MS = 2 * 365 * 86_400_000


class TimestampUnit(Rule):
    APIS = (ApiKey.PRODUCE,)
    EVENTS = (BatchRejected,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, BatchRejected)
        if event.code == ErrorCode.INVALID_TIMESTAMP and (unit := _wrong_unit(event.timestamp, view)):
            effect = f"the topic refuses them (message.timestamp.{'before' if unit == 'seconds' else 'after'}.max.ms)"
            finding = _finding(event.client, event.host, event.partition.topic, unit, effect)
            older = f" By default, Kafka 3 accepts them, and so does {release_option('3.9')}."
            yield finding._replace(level="error", text=finding.text + ("" if unit == "seconds" else older))

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if (batch := stored_batch(sampled, view)) is None:
            return
        timestamp = max(batch.header.base_timestamp, batch.header.max_timestamp)
        unit, partition = _wrong_unit(timestamp, view), view.broker.replicas.find(*batch.partition)
        if unit is None or partition is None:
            return
        config, peer = partition.log.config, sampled.sampled_request.peer
        if (
            config.message_timestamp_type != "CreateTime"
            or "delete" not in config.cleanup_policy
            or config.retention_ms < 0
        ):
            return
        if unit != "seconds":
            effect = "they will never expire (retention.ms)"
        elif view.broker.clock.wall_ms() - timestamp > config.retention_ms:
            effect = "they have expired already and can be deleted at any moment (retention.ms)"
        else:
            return
        yield _finding(peer.client, peer.host, batch.partition.topic, unit, effect)


def _wrong_unit(timestamp: int, view: View) -> str | None:
    """Returns the unit, other than milliseconds, in which the timestamp would be near the present, or None."""
    now = view.broker.clock.wall_ms()
    return next((unit for unit, factor in _MILLISECONDS_IN.items() if abs(timestamp * factor - now) < _NEAR_MS), None)


def _finding(client: str, host: str, topic: str, unit: str, effect: str) -> Finding:
    date = "1970" if unit == "seconds" else "far in the future"
    text = (
        f"{words.client(client, host)} sends records dated {date} to {words.name(topic)}, so {effect}. "
        f"Its timestamps are probably {unit}: send milliseconds."
    )
    return Finding((client, topic), text, topic=topic, client=client or None)
