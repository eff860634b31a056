"""Runs a range of seeds and prints what happened: `python -m tests.broker.raft.simulation 0 100000`."""

import argparse
import sys
import time
import traceback
from collections import Counter

from tests.broker.raft.simulation.cluster import run_seeds
from tests.broker.raft.simulation.first_start import FirstStart, KnownLimit

REPORT_EVERY = 5000


def main() -> int:
    parser = argparse.ArgumentParser(description="Run the simulation of the metadata quorum.")
    parser.add_argument("first", type=int, help="start with this seed")
    parser.add_argument("end", type=int, help="stop before this seed")
    parser.add_argument("--files", metavar="DIR", help="keep the logs in real files in DIR (default: in memory)")
    parser.add_argument("--first-start", action="store_true", help="begin with unformatted nodes")
    arguments = parser.parse_args()
    counts: Counter[str] = Counter()
    failed: list[int] = []
    seeds = iter(range(arguments.first, arguments.end))
    seed, is_done = arguments.first, False

    def remaining():
        nonlocal seed
        for seed in seeds:
            if seed % REPORT_EVERY == 0:
                print(f"At seed {seed}: {len(failed)} failed, {time.process_time():.0f} s of CPU", flush=True)
            yield seed

    while not is_done:
        try:
            run_seeds(remaining(), arguments.files, counts, FirstStart if arguments.first_start else None)
            is_done = True
        except KnownLimit as limit:
            counts[f"runs ended by the known limit {type(limit).__name__}"] += 1
        except Exception:
            failed.append(seed)
            print(traceback.format_exc(), flush=True)
    for event, count in sorted(counts.items()):
        print(f"{count:>12,} {event}")
    total = arguments.end - arguments.first
    print(f"{total} seeds in {time.process_time():.1f} s of CPU; {len(failed)} failed: {failed}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
