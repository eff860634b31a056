"""pykbroker run --acls: runs the command once, and prints the ACLs that its clients have needed."""

import sys
from collections.abc import Sequence

from pykbroker.admin.acls.least import NeededAcls
from pykbroker.admin.acls.operations import acls_needed
from pykbroker.admin.acls.recording import keep_through_clear
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.cli.run.once import Outcome, Setup, run_once


def run_and_list(command: Sequence[str], setup: Setup) -> Outcome:
    """Raises what run_once() raises. Prints nothing if a broker has crashed."""
    results: list[NeededAcls] = []

    async def collect(kit: LocalCluster) -> None:
        results.append(await acls_needed(kit))

    # Tests often call clear() over HTTP between their cases, and the result must cover all cases.
    preparations = [*setup.preparations, keep_through_clear]
    outcome = run_once(command, setup._replace(preparations=preparations, inspections=[*setup.inspections, collect]))
    for needed in results:
        caveat = " before it failed" if outcome.exit_code else ""
        print(f"pykbroker run: the ACLs that the command needed{caveat}:\n\n{needed}", file=sys.stderr)
    return outcome
