"""A client begins a TLS handshake on a listener without TLS."""

from pykbroker.diagnostics.events.connections import SpokeTls
from pykbroker.diagnostics.refusal_rule import RefusalRule
from pykbroker.diagnostics.rule import Findings
from pykbroker.diagnostics.view import View


class TlsToPlaintext(RefusalRule):
    EVENTS = (SpokeTls,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, SpokeTls)
        caller = event.caller
        remedy = f"Set its security.protocol={caller.security_protocol}."
        return self.refused(caller, f"speaks TLS to port {caller.port}, which has no TLS. {remedy}", view)
