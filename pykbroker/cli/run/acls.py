"""pykbroker run --acls: runs the command once, and prints the ACLs that its clients have needed."""

import sys
from collections.abc import Sequence

from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.cli.run.reading import KitReader
from pykbroker.workbench.admin.acls.operations import access_logs, needed_by
from pykbroker.workbench.admin.acls.recording import keep_through_clear


def run_and_list(command: Sequence[str], setup: Setup) -> Outcome:
    """Raises what run_once() raises. Prints nothing if a broker has crashed."""
    # Tests often call clear() over HTTP between their cases, and the result must cover all cases.
    preparations, observer = [*setup.preparations, keep_through_clear], KitReader(access_logs, with_unnamed=False)
    outcome = run_once(command, setup._replace(preparations=preparations, observer=observer))
    if outcome.broker_failure is None:
        caveat = " before it failed" if outcome.exit_code else ""
        needed = needed_by([log for logs in observer.results for log in logs])
        print(f"pykbroker run: the ACLs that the command needed{caveat}:\n\n{needed}", file=sys.stderr)
    return outcome
