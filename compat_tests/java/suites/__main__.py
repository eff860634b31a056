"""Runs Apache Kafka's own cluster tests against pykbroker, and compares the results with expected.txt.

A run continues where the last one has stopped. It exits with 1 if a selected test has an unexpected result.
"""

import argparse
import os
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from compat_tests.java.suites import expected, results
from compat_tests.java.suites.build import select_tests
from compat_tests.java.suites.runner import ROOT, run


def parse(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/dev.py suites", description=__doc__)
    add = parser.add_argument
    add("patterns", nargs="*", metavar="PATTERN", help="select CLASS or CLASS#METHOD by a glob (default: all)")
    add("--jobs", type=int, default=4 * (os.cpu_count() or 1), help="run this many JVMs (default: four for each core)")
    add("--again", choices=["unexpected", "all"], help="also run selected tests that have a result")
    add("--listed", action="store_true", help="also run the tests in expected.txt, and report those that pass")
    add("--kafka", action="store_true", help="start Apache Kafka instead of pykbroker, with results of its own")
    add("--report", action="store_true", help="run nothing, and report the saved results")
    add("--folder", type=Path, help="keep results and logs here (default: build/suites)")
    add("--expected", type=Path, default=expected.EXPECTED, help="read this file instead of expected.txt")
    return parser.parse_args(arguments)


def main(arguments: Sequence[str] | None = None) -> int:
    options = parse(arguments)
    folder = (options.folder or ROOT / "build" / "suites").resolve() / ("kafka" if options.kafka else "pykbroker")
    folder.mkdir(parents=True, exist_ok=True)
    entries = expected.read(options.expected)
    try:
        tests = select_tests(options.patterns or ["*"])
    except LookupError as error:
        print(error, file=sys.stderr)
        return 2
    saved = results.read(folder / "results.jsonl")

    def must_run(test: str) -> bool:
        if options.report or (expected.entry_for(test, entries) and not options.listed):
            return False
        if test not in saved or options.again == "all":
            return True
        return options.again == "unexpected" and expected.surprise(saved[test], entries) is not None

    if due := {test: test_jars for test, test_jars in tests.items() if must_run(test)}:
        for number, result in enumerate(run(due, folder, options.jobs, options.kafka), 1):
            results.append(folder / "results.jsonl", result)
            saved[result.test] = result
            print(f"[{number}/{len(due)}] {result.outcome} {result.test} ({result.seconds:.0f} s)", flush=True)
    print(f"The results and logs are in {folder}.")
    if earlier := len(tests.keys() & saved.keys() - due.keys()):
        print(f"{earlier} results are from earlier runs, which may have had other code. `--again all` replaces them.")
    return report(list(tests), saved, entries)


def report(tests: Sequence[str], saved: dict[str, results.Result], entries: Sequence[expected.Entry]) -> int:
    """Prints the unexpected results and the counts. Returns the exit code."""
    counts: Counter[str] = Counter()
    for test in tests:
        result, entry = saved.get(test), expected.entry_for(test, entries)
        if result and (surprise := expected.surprise(result, entries)):
            print(f"{test}: {surprise[:500]}")
            counts["unexpected"] += 1
        else:
            counts[f"listed as {entry.kind}" if entry else result.outcome if result else "not run"] += 1
    print(f"{len(tests)} tests: " + ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()))
    return 1 if counts["unexpected"] or counts["not run"] else 0


if __name__ == "__main__":
    sys.exit(main())
