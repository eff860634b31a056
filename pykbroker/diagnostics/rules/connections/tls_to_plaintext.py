"""A client begins a TLS handshake on a listener without TLS."""

from pykbroker.diagnostics.events.connections import SpokeTls
from pykbroker.diagnostics.refusal_rule import RefusalRule
from pykbroker.diagnostics.rule import Said
from pykbroker.diagnostics.view import View


class TlsToPlaintext(RefusalRule):
    HAPPENINGS = (SpokeTls,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, SpokeTls)
        caller = happening.caller
        remedy = f"Set its security.protocol={caller.security_protocol}."
        return self.refused(caller, f"speaks TLS to port {caller.port}, which has no TLS. {remedy}", view)
