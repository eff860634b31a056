"""A client begins a TLS handshake on a listener without TLS."""

from pykbroker.events.connections import SentTls
from pykbroker.workbench.diagnostics.refusal_rule import RejectionRule
from pykbroker.workbench.diagnostics.rule import Findings
from pykbroker.workbench.diagnostics.view import View


class TlsToPlaintext(RejectionRule):
    EVENTS = (SentTls,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SentTls)
        caller = event.caller
        remedy = f"Set its security.protocol={caller.security_protocol}."
        return self.on_rejected(caller, f"speaks TLS to port {caller.port}, which has no TLS. {remedy}", view)
