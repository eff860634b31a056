"""Runs ruff, mypy and the tests nearest to the changed files. Further arguments go to pytest."""

import argparse
import shlex
import sys
import tempfile
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from tools.changed import git, report
from tools.changed.plan import Plan, make_plan
from tools.changed.suite import Parts, read_suite
from tools.dev import SLOW_CHECKS, split_arguments
from tools.environment import ROOT
from tools.testrun import jobs, pool
from tools.testrun.stages import CHECKS, Run, pytest_step, run_job, run_steps
from tools.testrun.summary import Summary

FIRST_FILES = 10  # these run first and alone, so that most mistakes show within seconds
MAX_NAMED_CHANGES = 10
NO_PATHS = "--changed selects the tests itself: give either it or paths"


class _Stopped(Exception):
    """Keeps the pool from starting further jobs."""


def main(argv: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="tools/dev.py test --changed", description=__doc__, allow_abbrev=False)
    parser.add_argument("--base", help="compare with this commit (default: origin/main, the upstream, or main)")
    parser.add_argument("--list", action="store_true", help="only print the selected files, and near `full` ones")
    arguments, rest = parser.parse_known_args(argv)
    paths, options = split_arguments(rest)
    if paths:
        parser.error(NO_PATHS)
    try:
        name, commit = git.find_base(ROOT, arguments.base)
        changes, code = git.changes_since(ROOT, commit), git.read_code(ROOT)
    except git.GitError as error:
        if (
            arguments.base and split_arguments([arguments.base])[0]
        ):  # `--changed tests/broker/log` gives the path as the base
            parser.error(NO_PATHS)
        sys.exit(str(error))
    since = f"since {name} ({commit[:8]})"
    if not changes:
        sys.exit(f"No file has changed {since}, so no test ran. To test the last commit, use `test --changed HEAD~1`.")
    suite = read_suite(code, jobs.read_cpu_seconds(jobs.DURATIONS))
    plan = make_plan(changes, code, suite)
    selected = {*plan.quick, *plan.slow}
    names = [f"  {change.path}" for change in changes] if len(changes) <= MAX_NAMED_CHANGES else []
    print(f"Files changed {since}: {len(changes)}", *names, sep="\n")
    print(f"Test files selected: {len(selected)}", flush=True)
    if arguments.list:
        tests = [*(f"quick {test}" for test in plan.quick), *(f"slow  {test}" for test in plan.slow)]
        tests += [f"full  {test}" for test in plan.near if suite[test].has_full]  # not selected
        print(*tests, *report.warnings(plan, selected, "Selected"), sep="\n")
        return 0
    return run_plan(plan, suite, options)


def run_plan(plan: Plan, suite: Mapping[str, Parts], options: list[str]) -> int:
    """Runs the stages, prints the report and returns the exit code."""
    run = Run()
    quick, slow = run_stages(run, plan, options)
    ran = run.summary.ran_by_file
    run.notes += report.left_out(plan, suite, quick, slow, ran)
    if options:
        run.notes.append(f"The options for pytest may have left out more tests: {shlex.join(options)}")
    # The checks of the whole project always run, so passed tests alone say nothing about the change.
    if not run.summary.failed and report.untested(plan, ran) == list(plan.near_by_change):
        run.summary.failed.append("no test near a changed file ran")
    code = run.finish()
    for line in report.warnings(plan, ran):
        print(line)
    return code


def run_stages(run: Run, plan: Plan, options: list[str]) -> tuple[list[str], list[str]]:
    """Runs the stages until one fails. Returns the files that were started for their quick and their slow tests."""
    quick, further = plan.quick[:FIRST_FILES], plan.quick[FIRST_FILES:]
    slow: list[str] = []
    run.stage("the nearest quick tests", partial(run_quick, quick, ["-n", "0", *options]))
    if not run.summary.failed:
        quick = plan.quick
        run.stage("ruff, mypy and more quick tests", partial(run_quick, further, options), partial(run_steps, CHECKS))
    if not run.summary.failed:
        run.stage("slow tests and checks", partial(run_slow, plan, options, slow), partial(run_steps, SLOW_CHECKS))
    run.summary.left_for_full.clear()  # it would count only the selected files; the report covers all
    return quick, slow


def run_quick(tests: list[str], options: list[str]) -> Summary:
    total = Summary()
    for top in jobs.TOP_FOLDERS:
        # Sorted, so that pytest sets up each folder once.
        if paths := sorted(test for test in tests if test.startswith(f"{top}/")):
            workers = ["-n", "0"] if top == "compat_tests" else []  # it has only a few quick tests
            total.add(pytest_step(top, *workers, "--part=quick", *options, paths=paths)())
    return total


def run_slow(plan: Plan, options: list[str], ended: list[str]) -> Summary:
    with tempfile.TemporaryDirectory() as folder:
        listing = Path(folder, "changed.txt")
        listing.write_text("\n".join(plan.near_by_change), "utf-8", "replace")
        for_near = ["-p", "tools.changed.plugin", f"--changed-files={listing}"]
        work = {}
        for test in plan.slow:
            selection = ["--part=slow", *(["--part=full"] if test in plan.changed else for_near)]
            work[test] = partial(run_job, jobs.Job(test, []), [*selection, *options], {})
        results = run_until_failure(work)
    total = Summary()
    for test, summary in results.items():
        ended.append(test)
        total.add(summary)
    return total


def run_until_failure(work: Mapping[str, Callable[[], Summary]]) -> dict[str, Summary]:
    """Runs the jobs in the pool, but starts none after one has failed. Returns the results of those that ran."""
    results: dict[str, Summary] = {}

    def run_one(name: str) -> Summary:
        if any(summary.failed for summary in list(results.values())):
            raise _Stopped
        results[name] = work[name]()
        return results[name]

    try:
        pool.run({name: partial(run_one, name) for name in work})
    except _Stopped:
        print("Started no further test files after the failure.", flush=True)
    return results


if __name__ == "__main__":
    sys.exit(main())
