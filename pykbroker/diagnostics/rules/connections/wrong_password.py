"""A client repeatedly fails to authenticate. The diagnosis reveals neither the user name nor whether it exists."""

from pykbroker.diagnostics.events.connections import CredentialsRefused
from pykbroker.diagnostics.refusal_rule import RefusalRule
from pykbroker.diagnostics.rule import Said
from pykbroker.diagnostics.view import View
from pykbroker.text import words


class WrongPassword(RefusalRule):
    HAPPENINGS = (CredentialsRefused,)
    IN_A_ROW = 3

    def happened(self, happening: object, view: View) -> Said:
        assert isinstance(happening, CredentialsRefused)
        caller = happening.caller
        if happening.mechanism == "OAUTHBEARER":
            cause = "its token is not accepted. Give it a valid one; the broker's log says what is wrong with this one."
        else:
            cause = "its user name or password is probably wrong. Give it those of a user of this listener."
        failed = f"has failed to log in by {happening.mechanism} at port {caller.port}"
        return self.refused(caller, f"{failed} at least {words.count(self.IN_A_ROW, 'time')} in a row: {cause}", view)
