"""A transaction timed out. Its producer gets a misleading error about a newer producer that does not exist."""

from pykbroker.events.transactions import TransactionTimedOut
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View


class TransactionTimeout(Rule):
    EVENTS = (TransactionTimedOut,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, TransactionTimedOut)
        name, timeout = words.name(event.transactional_id), event.timeout_ms / 1000
        text = (
            f"The transaction of {name} stayed open for more than {words.duration(timeout)} (transaction.timeout.ms), "
            "so the broker aborted it and fenced its producer; no second producer caused that. "
            "Commit sooner, or raise the setting."
        )
        # The finding lasts long enough that the next timeout counts as the same problem.
        yield Finding(name, text, "error", lasts=timeout + 60)
