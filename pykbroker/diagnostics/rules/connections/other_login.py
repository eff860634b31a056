"""A client and a listener disagree on whether to use SASL, or on the mechanism."""

from pykbroker.diagnostics.events.connections import LoginMismatch
from pykbroker.diagnostics.refusal_rule import RefusalRule
from pykbroker.diagnostics.rule import Said
from pykbroker.diagnostics.view import View
from pykbroker.text import words


class OtherLogin(RefusalRule):
    HAPPENINGS = (LoginMismatch,)

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, LoginMismatch)
        caller = happening.caller
        offered, taken = happening.offered, " or ".join(happening.taken)
        protocol = f"security.protocol={caller.security_protocol}"
        if offered is None:
            cause = f"does not log in, but port {caller.port} needs a login"
            remedy = f"{protocol}, sasl.mechanism={taken}, and its credentials"
        else:
            cause = f"tries to log in by {words.name(offered)}, but port {caller.port} takes {taken or 'no login'}"
            remedy = f"sasl.mechanism={happening.taken[0]}" if taken else protocol
        return self.refused(caller, f"{cause}. Set its {remedy}.", view)
