"""Runs seeds of the simulation, each in its own fork, and prints the failures and the totals."""

import argparse
import faulthandler
import json
import os
import resource
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections import Counter
from pathlib import Path

# The order of a set of strings must be the same in each run.
ENVIRONMENT = {"PYTHONHASHSEED": "0", "PYKBROKER_VERIFY": "1"}
_HANG_SECONDS = 100  # of CPU time
_MEMORY = Path("/dev/shm")


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation", description=__doc__)
    parser.add_argument("seeds", nargs="+", metavar="SEED", help="a seed, or FIRST-END for those before END")
    parser.add_argument("--history", action="store_true", help="print the world and the history of each seed")
    parser.add_argument("--requests", action="store_true", help="add each request of a client to the history")
    parser.add_argument("--mutant", metavar="NAME", action="append", default=[], help="add this fault of mutants.py")
    parser.add_argument("--first", action="store_true", help="stop at the first failure")
    parser.add_argument("--seconds", type=float, default=float("inf"), help="start no seed after this time")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the nodes' directories in DIR")
    return parser.parse_args()


def _seeds(words: list[str]) -> list[int]:
    bounds = [[int(number) for number in word.split("-")] for word in words]
    return [seed for each in bounds for seed in (range(*each) if len(each) == 2 else each)]


def _run_in_fork(seed: int, options: argparse.Namespace) -> dict:
    from tests.simulation.simulation import Simulation

    # --keep only copies the result, because a relative path or another file system would change the seed's course.
    place = (_MEMORY if os.access(_MEMORY, os.W_OK) else Path(tempfile.gettempdir())).resolve()
    folder = tempfile.TemporaryDirectory(prefix=f"seed-{seed}-", dir=place)
    with tempfile.TemporaryFile("w+", encoding="utf-8") as file:
        if not (pid := os.fork()):
            try:
                faulthandler.register(signal.SIGPROF, chain=True)  # prints the stacks, and ends the process
                signal.setitimer(signal.ITIMER_PROF, _HANG_SECONDS)
                result = Simulation(seed, Path(folder.name), traces_requests=options.requests).run()
                json.dump(result._asdict(), file)
                file.flush()
            except BaseException:  # the parent finds no result, and fails the seed
                traceback.print_exc()
            os._exit(0)  # without the cleanup code of killed nodes
        usage = os.wait4(pid, 0)[2]
        file.seek(0)
        result = json.loads(file.read() or '{"failure": "the simulation hung or died", "history": [], "counts": {}}')
    if options.keep:
        shutil.copytree(folder.name, options.keep / f"seed-{seed}")
    folder.cleanup()
    result["counts"]["CPU seconds"] = usage.ru_utime + usage.ru_stime
    return result


def main() -> int:
    options = _parse()
    if any(os.environ.get(name) != value for name, value in ENVIRONMENT.items()):
        os.execve(sys.executable, [sys.executable, "-m", "tests.simulation", *sys.argv[1:]], os.environ | ENVIRONMENT)
    from tests.simulation import mutants, replacements, simulation  # noqa: F401 - each fork needs them

    replacements.import_engine()
    for name in options.mutant:
        mutants.apply(name)
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (10_000 if hard_limit < 0 else min(10_000, hard_limit), hard_limit))
    totals, deadline = Counter(), time.monotonic() + options.seconds
    for seed in _seeds(options.seeds):
        result = _run_in_fork(seed, options)
        totals.update(result["counts"])
        if options.history:
            print(*result["history"], sep="\n")
        if result["failure"]:
            totals["failed seeds"] += 1
            print(f"seed {seed}: {result['failure']}", flush=True)
        if time.monotonic() > deadline or (options.first and result["failure"]):
            break
    print("; ".join(f"{name}: {count:.0f}" for name, count in sorted(totals.items())))
    return int(bool(totals["failed seeds"]))


if __name__ == "__main__":
    sys.exit(main())
