"""A request, an HTTP route or a task has failed with an exception that pykbroker does not expect."""

from pykbroker.events.journal import Bug
from pykbroker.workbench.diagnostics.bugs_loop import REPORTED_SECONDS
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_REPORT = "This is probably a bug in pykbroker. Please report it with the traceback from the log."
_REINSTALL = (
    "The installed files may have changed since the start. Restart pykbroker, and reinstall it if the error returns. "
    "If neither helps, please report it with the traceback from the log."
)


class UnexpectedException(Rule):
    EVENTS = (Bug,)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Bug)
        where = f" on broker {view.broker.node_id}" if event.is_in_broker else ""
        advice = _REINSTALL if event.is_import_error else _REPORT
        text = f"Unexpected exception{where}: {event.message} ({event.exception}). {advice}"
        yield Finding(event.key, text, "error", lasts=REPORTED_SECONDS)
