"""pykbroker run --kafka-version and --kafka-versions: runs the command once on each release, and prints a summary."""

import sys
from collections.abc import Callable, Sequence
from contextlib import suppress

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.cli.run.reading import KitReader
from pykbroker.system.exit_codes import BROKEN, MISUSED
from pykbroker.workbench.admin.upgrade.observation import Observation, observe_removed
from pykbroker.workbench.admin.upgrade.summary import fails_run, summary, tolerated_lines


def run_on_one(command: Sequence[str], setup: Setup) -> Outcome:
    """Runs the command on the kit's release, and prints what the real release would have rejected or ignored."""
    reader = KitReader(observe_removed, with_unnamed=True)
    outcome = run_once(command, setup._replace(observer=reader))
    with suppress(OSError):  # after a hangup the terminal is gone
        for line in tolerated_lines(reader.results):
            print(line, file=sys.stderr)
    return outcome


def run_on_each(
    command: Sequence[str],
    setup: Setup,
    versions: Sequence[str],
    report: Callable[[Outcome], int],
    reword: Callable[[ConfigError], str],
) -> int:
    """Returns the first exit code other than 0, or 1 if fails_run() is true. Raises StartError or CommandError.

    `report` prints an outcome and returns its exit code. `reword` adapts the kit's error messages to the command line.
    """
    results = dict.fromkeys(versions, "not run")
    observations: list[Observation] = []
    outcomes: dict[str, dict[str, str]] = {}
    codes: list[int] = []
    for version in versions:
        print(f"pykbroker run: Kafka {version}", file=sys.stderr, flush=True)
        reader = KitReader(observe_removed, with_unnamed=True)
        try:
            outcome = run_once(command, setup._replace(kit=setup.kit._replace(version=version), observer=reader))
        except ConfigError as error:  # another release may accept the setting
            results[version] = f"the broker did not start ({reword(error)})"
            codes.append(MISUSED)
            continue
        observations += reader.results
        code = report(outcome)
        results[version] = f"failed with exit code {code}" if code else "passed"
        if outcome.is_interrupted:
            results[version], codes = "interrupted", [code or BROKEN]
            break
        codes.append(code)
        outcomes[version] = {"the command": "failed" if code else "passed"}
    gaps = [] if 0 in codes else ["the command has not passed on any release"]
    with suppress(OSError):  # after a hangup the terminal is gone
        print("", *summary(results, outcomes, observations, gaps), sep="\n", file=sys.stderr)
    return next(filter(None, codes), BROKEN if fails_run(versions, observations) else 0)
