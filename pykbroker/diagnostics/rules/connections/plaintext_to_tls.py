"""A client sends an unencrypted request to a listener with TLS."""

from pykbroker.diagnostics.events.connections import SpokePlaintext
from pykbroker.diagnostics.refusal_rule import RefusalRule
from pykbroker.diagnostics.rule import Findings
from pykbroker.diagnostics.view import View


class PlaintextToTls(RefusalRule):
    EVENTS = (SpokePlaintext,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SpokePlaintext)
        caller = event.caller
        remedy = f"Set its security.protocol={caller.security_protocol}."
        return self.refused(caller, f"speaks plaintext to port {caller.port}, which needs TLS. {remedy}", view)
