"""A batch is larger than its topic allows."""

from pykbroker.events.produced import BatchRejected
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_TIME_TO_SPLIT = 5.0  # seconds
_REMEMBERED = 60.0


class TooLarge(Rule):
    """Reports a batch of small records only if they never arrive, because Java's producer splits and resends it."""

    EVENTS = (BatchRejected,)

    def __init__(self) -> None:
        self._splittable: Recent[tuple[str, str], tuple[float, BatchRejected, Finding]] = Recent(100)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, BatchRejected)
        partition = view.broker.replicas.find(*event.partition)
        if partition is None:
            return
        if event.code == ErrorCode.MESSAGE_TOO_LARGE:
            setting, limit = "max.message.bytes", partition.log.config.max_message_bytes
        elif event.code == ErrorCode.RECORD_LIST_TOO_LARGE:
            setting, limit = "segment.bytes", partition.log.config.segment_bytes
        else:
            return
        if event.size <= limit:  # the limit has been raised since, or the batch grew in the broker
            return
        client, topic = subject = event.client, event.partition.topic
        text = (
            f"{words.client(client, event.host)} sent {words.count(event.records, 'record')} in a batch of "
            f"{words.count(event.size, 'byte')} to {words.name(topic)}, "
            f"which refuses more than {limit:,} ({setting})."
        )
        if event.size > limit * event.records:
            if waiting := self._splittable.pop(subject, None):
                yield Over(waiting[2].subject)
            alter = command("topics alter", [topic], ["-c", f"{setting}={2 * event.size}"])
            text += f" Raise that setting of the topic, for example with {alter}."
            yield Finding(subject, text, "error", topic=topic, client=client or None)
        else:
            text += " Lower the producer's batch.size, or raise the topic's limit."
            finding = Finding(
                (*subject, "batch"), text, "error", topic=topic, client=client or None, after=_TIME_TO_SPLIT
            )
            self._splittable[subject] = view.now, event, finding

    def sweep(self, view: View) -> Findings:
        for subject, (at, rejected, finding) in list(self._splittable.items()):
            partition = view.broker.replicas.find(*rejected.partition)
            is_missing = (
                partition is not None and partition.log.log_end_offset < rejected.log_end_offset + rejected.records
            )
            if is_missing and view.now - at < _REMEMBERED:
                yield finding
            else:
                del self._splittable[subject]
                yield Over(finding.subject)
