"""A client sends an unencrypted request to a listener with TLS."""

from pykbroker.diagnostics.events.connections import SpokePlaintext
from pykbroker.diagnostics.refusal_rule import RefusalRule
from pykbroker.diagnostics.rule import Said
from pykbroker.diagnostics.view import View


class PlaintextToTls(RefusalRule):
    HAPPENINGS = (SpokePlaintext,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, SpokePlaintext)
        caller = happening.caller
        remedy = f"Set its security.protocol={caller.security_protocol}."
        return self.refused(caller, f"speaks plaintext to port {caller.port}, which needs TLS. {remedy}", view)
