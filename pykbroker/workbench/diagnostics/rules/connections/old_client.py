"""A client sends a version that Kafka 4 has removed (KIP-896), and sees only a closed connection."""

from pykbroker.events.connections import SentRemovedVersion
from pykbroker.protocol.apis import API_TABLE
from pykbroker.text import words
from pykbroker.text.release_option import release_option
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View


class OldClient(Rule):
    EVENTS = (SentRemovedVersion,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SentRemovedVersion)
        caller = event.caller
        api = API_TABLE[event.key]
        setting = " (api_version)" if caller.client.startswith(("kafka-python", "aiokafka")) else ""
        text = (
            f"{words.client(caller.client, caller.host)} sends {api.name} v{event.version} and is disconnected: "
            f"Kafka 4 needs v{api.min_version} or later. "
            f"Remove the fixed Kafka version from its settings{setting}, or update its library."
        )
        if event.version >= api.oldest_version:
            text += f" To serve it as Kafka 3 does, start pykbroker with {release_option('3.9')}."
        yield Finding(caller, text, "error", client=caller.client or None)
