"""A client sends an unencrypted request to a listener with TLS."""

from pykbroker.events.connections import SentPlaintext
from pykbroker.workbench.diagnostics.refusal_rule import RejectionRule
from pykbroker.workbench.diagnostics.rule import Findings
from pykbroker.workbench.diagnostics.view import View


class PlaintextToTls(RejectionRule):
    EVENTS = (SentPlaintext,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SentPlaintext)
        caller = event.caller
        remedy = f"Set its security.protocol={caller.security_protocol}."
        return self.on_rejected(caller, f"speaks plaintext to port {caller.port}, which needs TLS. {remedy}", view)
