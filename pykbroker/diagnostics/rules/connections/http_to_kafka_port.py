"""A browser, curl or a health check sends HTTP to a Kafka listener."""

from pykbroker.diagnostics.events.connections import SpokeHttp
from pykbroker.diagnostics.rule import Rule, Said, Sentence
from pykbroker.diagnostics.view import View


class HttpToKafkaPort(Rule):
    HAPPENINGS = (SpokeHttp,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, SpokeHttp)
        caller = happening.caller
        text = (
            f"A program at {caller.host} speaks HTTP to port {caller.port}, which takes only Kafka's protocol. "
            "Use a Kafka client, or send HTTP to the port that --http-port opens."
        )
        yield Sentence(caller, text)
