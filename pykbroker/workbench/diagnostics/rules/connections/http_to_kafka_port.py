"""A browser, curl or a health check sends HTTP to a Kafka listener."""

from pykbroker.events.connections import SentHttp
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View


class HttpToKafkaPort(Rule):
    EVENTS = (SentHttp,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SentHttp)
        caller = event.caller
        text = (
            f"A program at {caller.host} speaks HTTP to port {caller.port}, which takes only Kafka's protocol. "
            "Use a Kafka client, or send HTTP to the port that --http-port opens (default: 9080). "
            "The schema registry is at the path /registry of that port. The broker prints the port at its start."
        )
        yield Finding(caller, text)
