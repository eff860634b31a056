"""A compacted topic rejects records without a key."""

from pykbroker.diagnostics.events.produced import BatchRefused
from pykbroker.diagnostics.rule import Rule, Said, Sentence
from pykbroker.diagnostics.view import View
from pykbroker.text import words


class MissingKey(Rule):
    HAPPENINGS = (BatchRefused,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, BatchRefused)
        # INVALID_RECORD has many causes, and only the record's error message identifies this one.
        if "without key" in happening.reason:
            client, topic = happening.client, happening.partition.topic
            text = (
                f"{words.client(client, happening.host)} sends records without a key to {words.name(topic)}, which "
                "refuses them because it is compacted by key (cleanup.policy=compact). Give each record a key."
            )
            yield Sentence((client, topic), text, "error", topic=topic, client=client or None)
