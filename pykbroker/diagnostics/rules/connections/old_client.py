"""A client sends a version that Kafka 4 has removed (KIP-896), and sees only a closed connection."""

from pykbroker.diagnostics.events.connections import SentRemovedVersion
from pykbroker.diagnostics.rule import Rule, Said, Sentence
from pykbroker.diagnostics.view import View
from pykbroker.protocol.apis import API_TABLE
from pykbroker.text import words


class OldClient(Rule):
    HAPPENINGS = (SentRemovedVersion,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, SentRemovedVersion)
        caller = happening.caller
        api = API_TABLE[happening.key]
        text = (
            f"{words.client(caller.client, caller.host)} sends {api.name} v{happening.version} and is disconnected: "
            f"Kafka 4 needs v{api.min_version} or later. "
            "Remove the fixed Kafka version from its settings (api_version), or update its library."
        )
        yield Sentence(caller, text, "error", client=caller.client or None)
