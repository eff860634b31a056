"""A client and a listener disagree on whether to use SASL, or on the mechanism."""

from pykbroker.events.connections import LoginMismatch
from pykbroker.text import words
from pykbroker.workbench.diagnostics.refusal_rule import RejectionRule
from pykbroker.workbench.diagnostics.rule import Findings
from pykbroker.workbench.diagnostics.view import View


class OtherLogin(RejectionRule):
    EVENTS = (LoginMismatch,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, LoginMismatch)
        caller = event.caller
        offered, taken = event.offered, " or ".join(event.taken)
        protocol = f"security.protocol={caller.security_protocol}"
        if offered is None:
            cause = f"does not log in, but port {caller.port} needs a login"
            remedy = f"{protocol}, sasl.mechanism={taken}, and its credentials"
        else:
            cause = f"tries to log in by {words.name(offered)}, but port {caller.port} takes {taken or 'no login'}"
            remedy = f"sasl.mechanism={event.taken[0]}" if taken else protocol
        return self.on_rejected(caller, f"{cause}. Set its {remedy}.", view)
