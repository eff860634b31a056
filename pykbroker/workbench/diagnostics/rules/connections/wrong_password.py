"""A client repeatedly fails to authenticate. The diagnosis reveals neither the user name nor whether it exists."""

from pykbroker.events.connections import CredentialsRejected
from pykbroker.text import words
from pykbroker.text.release_option import release_option
from pykbroker.workbench.diagnostics.refusal_rule import RejectionRule
from pykbroker.workbench.diagnostics.rule import Findings
from pykbroker.workbench.diagnostics.view import View


class WrongPassword(RejectionRule):
    EVENTS = (CredentialsRejected,)
    MIN_CONSECUTIVE = 3

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, CredentialsRejected)
        caller = event.caller
        if event.mechanism == "OAUTHBEARER":
            cause = "its token is not accepted. Give it a valid one; the broker's log says what is wrong with this one."
        elif event.has_repeated_nonce:
            cause = (
                "it repeats its nonce, as librdkafka and confluent-kafka before 2.6.1 do, and Kafka 4 rejects that. "
                "Update its library, or set its sasl.mechanism=PLAIN if the listener has that user for PLAIN. "
                f"To serve it as Kafka 3 does, start pykbroker with {release_option('3.9')}."
            )
        else:
            cause = "its user name or password is probably wrong. Give it those of a user of this listener."
        failed = f"has failed to log in by {event.mechanism} at port {caller.port}"
        return self.on_rejected(
            caller, f"{failed} at least {words.count(self.MIN_CONSECUTIVE, 'time')} in a row: {cause}", view
        )
