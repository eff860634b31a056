"""A compacted topic rejects records without a key."""

from pykbroker.events.produced import BatchRejected
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View


class MissingKey(Rule):
    EVENTS = (BatchRejected,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, BatchRejected)
        # INVALID_RECORD has many causes, and only the record's error message identifies this one.
        if "without key" in event.reason:
            client, topic = event.client, event.partition.topic
            text = (
                f"{words.client(client, event.host)} sends records without a key to {words.name(topic)}, which "
                "refuses them because it is compacted by key (cleanup.policy=compact). Give each record a key."
            )
            yield Finding((client, topic), text, "error", topic=topic, client=client or None)
