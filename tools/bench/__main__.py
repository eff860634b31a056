"""Run the same load against pykbroker and Apache Kafka, alternating, and print both results and their ratio."""

import argparse
import re
import sys
import tempfile
from collections import ChainMap, defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from itertools import count
from pathlib import Path

from tools.bench import (
    builds,
    cluster,
    clusters,
    codecs,
    dumps,
    failover,
    filters,
    first_up,
    flood,
    generate,
    java_tools,
    kit,
    offsets,
    page,
    partitions,
    projects,
    records,
    registry,
    report,
    restarts,
    searches,
    shake,
    single_kinds,
    sql,
    stack,
    suites,
    trace,
)
from tools.bench.commands import suite as commands
from tools.bench.processes import ROOT, SETTINGS, Broker, Kafka, Pykbroker, compile_pykbroker
from tools.bench.whole_tests import suite as whole_tests

Makers = dict[str, Callable[..., Broker]]  # each starts a new broker, optionally with `settings=`
Starters = dict[str, Callable[[Path], Broker]]  # each starts a broker on a new or existing folder
Roots = dict[str, Path]  # the folder with the package, for each pykbroker that is measured
# Each of these prints its own table.
TABLES: dict[str, Callable[[int], str]] = {
    suite.NAME: suite.table for suite in (projects, offsets, filters, trace, searches, sql, generate, whole_tests)
}
STARTS: dict[str, Callable[[Path], suites.Figures]] = {kit.START: kit.starts, first_up.NAME: first_up.measure}
ALONE = (
    kit.NAME,
    page.NAME,
    commands.NAME,
    java_tools.NAME,
    dumps.NAME,
    flood.NAME,
    registry.NAME,
    shake.NAME,
    codecs.NAME,
    *TABLES,
)
ALL = (
    *suites.NAMES,
    *suites.ON_REQUEST,
    single_kinds.REPLICATED,
    kit.START,
    first_up.NAME,
    stack.REPLICATED,
    restarts.NAME,
    partitions.NAME,
    cluster.NAME,
    failover.NAME,
    *ALONE,
)
CHECKOUT_ONLY = (cluster.NAME, stack.REPLICATED, failover.NAME, *ALONE)  # these start their own brokers
CLUSTERS: dict[str, Callable[[Path], clusters.Brokers]] = {"pykbroker": clusters.Ours, "kafka": clusters.Real}


class Rounds:
    """Collects and prints the results of all brokers. Round 0 is a warm-up and is not counted."""

    def __init__(self, names: list[str]) -> None:
        self.results: dict[str, dict[str, list[float]]] = {name: defaultdict(list) for name in names}

    def note(self, name: str, number: int, figures: suites.Figures) -> None:
        for figure, value in figures.items():
            if number:
                self.results[name][figure].append(value)
        shown = "  ".join(f"{figure.split(': ')[-1]} {value:.4g}" for figure, value in figures.items())
        print(f"  {'warm-up' if number == 0 else f'round {number}'}  {name:12} {shown}", flush=True)


def alternate(makers: Makers, chosen: list[str], rounds: int) -> Rounds:
    """Runs the chosen suites, alternating between the brokers in each round."""
    noted = Rounds(list(makers))
    if suites.START in chosen:
        print(suites.START, flush=True)
        for number in range(rounds + 1):
            for name, make in makers.items():
                noted.note(name, number, suites.start(make))
    running: dict[str, Broker] = {}
    settings = records.SETTINGS if records.NAME in chosen else SETTINGS
    try:
        for suite in [suite for suite in suites.LOADS if suite in chosen]:
            print(suite, flush=True)
            for name, make in makers.items():
                if name not in running:
                    running[name] = make(settings=settings)
            for number in range(rounds + 1):
                for name, broker in running.items():
                    noted.note(name, number, suites.measure(suite, broker))
    finally:
        for broker in running.values():
            broker.stop()
    return noted


def on_fresh(start: Callable[..., Broker], folders: Iterator[Path], **options: object) -> Broker:
    return start(next(folders), **options)


def restart_all(noted: Rounds, starters: Starters, folder: Path, rounds: int, partitions: int, megabytes: int) -> None:
    """Runs the restarts suite, one broker at a time. Each data directory is filled only once."""
    print(f"{restarts.NAME}: {partitions} partitions, {megabytes} MB", flush=True)
    suite = {
        name: restarts.Restarts(start, folder / f"restarts-{name}", partitions, megabytes)
        for name, start in starters.items()
    }
    for name, each in suite.items():
        noted.note(name, 1, each.fill())
    for number in range(rounds + 1):
        for name, each in suite.items():
            noted.note(name, number, each.round())


def start_many_partitions(noted: Rounds, starters: Starters, folder: Path, rounds: int) -> None:
    """Runs the partitions suite, one broker at a time. The topics are created only once, which takes minutes."""
    print(partitions.NAME, flush=True)
    suite = {name: partitions.Partitions(start, folder / f"partitions-{name}") for name, start in starters.items()}
    for number in range(rounds + 1):
        for name, each in suite.items():
            noted.note(name, number, each.round())


def cluster_all(noted: Rounds, folders: Iterator[Path], rounds: int) -> None:
    """Runs the cluster suite with a new cluster for each round, one cluster at a time and without a warm-up."""
    print(cluster.NAME, flush=True)
    for number in range(1, rounds + 1):
        for name in noted.results:
            noted.note(name, number, cluster.round_of(partial(CLUSTERS[name], next(folders))))


def replicate_all(noted: Rounds, folders: Iterator[Path], rounds: int) -> None:
    """Runs a steady load on one cluster at a time. Only the first round of a cluster has the long warm-up."""
    print(stack.REPLICATED, flush=True)
    for name in noted.results:
        brokers = CLUSTERS[name](next(folders))
        try:
            for number in range(1, rounds + 1):
                warm_up = stack.CLUSTER_WARM_UP_SECONDS if number == 1 else stack.WARM_UP_SECONDS
                noted.note(name, number, stack.replicated(brokers, warm_up))
        finally:
            brokers.stop()


def replicate_singles(noted: Rounds, roots: Roots, folders: Iterator[Path], rounds: int) -> None:
    """Alternates between clusters that all keep running."""
    print(single_kinds.REPLICATED, flush=True)
    with ExitStack() as stops:
        running: dict[str, clusters.Brokers] = {}
        for name in noted.results:
            running[name] = clusters.Ours(next(folders), roots[name]) if name in roots else clusters.Real(next(folders))
            stops.callback(running[name].stop)
        for number in range(rounds + 1):
            for name, brokers in running.items():
                noted.note(name, number, single_kinds.replicated(brokers))


def start_each(noted: Rounds, suite: str, roots: Roots, rounds: int) -> None:
    print(suite, flush=True)
    for number in range(rounds + 1):
        for name, root in roots.items():
            noted.note(name, number, STARTS[suite](root))


def fail_over_all(noted: Rounds, folders: Iterator[Path], rounds: int) -> None:
    """Runs the failover suite with a new cluster for each round, one cluster at a time and without a warm-up."""
    print(failover.NAME, flush=True)
    for number in range(1, rounds + 1):
        for name in noted.results:
            noted.note(name, number, failover.round_of(failover.CLUSTERS[name](next(folders))))


def registry_table(rounds: int) -> str:
    """Runs the schema registry suite and returns its table. Kafka has no registry to compare with."""
    print(registry.NAME, flush=True)
    noted = Rounds(["pykbroker"])
    for number in range(1, rounds + 1):
        noted.note("pykbroker", number, registry.measure())
    return report.table(noted.results, registry.TARGETS)


def codecs_table(rounds: int) -> str:
    print(codecs.NAME, flush=True)
    noted = Rounds(["pykbroker"])
    for number in range(1, rounds + 1):
        noted.note("pykbroker", number, codecs.measure())
    return report.table(noted.results, codecs.TARGETS)


def kit_table(rounds: int) -> str:
    """Runs the test kit suite and returns its table. Kafka has no equivalent to compare with."""
    print(kit.NAME, flush=True)
    noted = Rounds(["pykbroker"])
    for number in range(1, rounds + 1):
        noted.note("pykbroker", number, kit.in_a_row() | kit.in_a_child() | kit.from_project() | kit.under_pytest())
    return report.table(noted.results, kit.TARGETS)


def shake_table(rounds: int) -> str:
    print(shake.NAME, flush=True)
    noted = Rounds(["pykbroker"])
    for number in range(1, rounds + 1):
        noted.note("pykbroker", number, shake.measure())
    return report.table(noted.results, shake.TARGETS)


def page_table(rounds: int, connections: int) -> str:
    print(f"{page.NAME}: {connections} connections", flush=True)
    noted = Rounds([page.OPEN, page.CLOSED])
    for number in range(1, rounds + 1):
        for state, figures in page.round_of(connections):
            noted.note(state, number, figures)
    return report.table(noted.results, page.TARGETS)


def java_tools_table(rounds: int, only: str | None) -> str:
    """Runs pykbroker's commands and Kafka's tools against the same broker, so that only the clients differ."""
    print(java_tools.NAME, flush=True)
    noted = Rounds([only] if only else ["pykbroker", "kafka"])
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
        broker = Pykbroker(Path(folder))
        try:
            for number in range(rounds + 1):
                for name in noted.results:
                    noted.note(name, number, java_tools.measure(broker.bootstrap, with_java=name == "kafka"))
        finally:
            broker.stop()
    return report.table(noted.results, java_tools.TARGETS)


def dumps_table(rounds: int) -> str:
    print(dumps.NAME, flush=True)
    noted = Rounds(["pykbroker"])
    for number in range(1, rounds + 1):
        noted.note("pykbroker", number, dumps.measure())
    return report.table(noted.results, dumps.TARGETS)


def flood_table(rounds: int, is_full: bool) -> str:
    """Measures pykbroker alone, with a fresh broker for each round."""
    print(flood.NAME, flush=True)
    noted = Rounds(["pykbroker"])
    for number in range(1, rounds + 1):
        with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
            broker = Pykbroker(Path(folder))
            try:
                noted.note("pykbroker", number, flood.round_of(broker.address, is_full))
            finally:
                broker.stop()
    return report.table(noted.results, dict.fromkeys(noted.results["pykbroker"], flood.TARGET))


def build_names(text: str) -> list[str]:
    names = [name.strip() for name in text.split(",")]
    if not set(names) <= set(builds.NAMES):
        raise argparse.ArgumentTypeError(f"expected some of {','.join(builds.NAMES)}, got {text!r}")
    return names


def choose_roots(only: str | None, chosen_builds: list[str] | None, against: str | None) -> Roots:
    if not chosen_builds:
        return {} if only == "kafka" else {"pykbroker": ROOT}
    roots = builds.install(chosen_builds)
    return roots | {against: builds.install_commit(chosen_builds[0], against)} if against else roots


def choose_starters(roots: Roots, only: str | None, chosen_builds: list[str] | None, against: str | None) -> Starters:
    starters: Starters = {"pykbroker": Pykbroker}
    if chosen_builds:
        starters = {build: partial(builds.start, build, roots[build]) for build in chosen_builds}
        if against:
            return starters | {against: partial(builds.start, chosen_builds[0], roots[against])}
    starters["kafka"] = Kafka
    return {only: starters[only]} if only else starters


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/dev.py bench", description=__doc__)
    parser.add_argument(
        "suites",
        nargs="*",
        metavar="SUITE",
        help=f"run these suites: {', '.join(ALL)} (default: all up to {suites.NAMES[-1]})",
    )
    parser.add_argument("--rounds", type=int, default=3, help="measure ROUNDS rounds after one warm-up (default: 3)")
    brokers = parser.add_mutually_exclusive_group()
    brokers.add_argument("--only", choices=("pykbroker", "kafka"), help="measure only this broker")
    brokers.add_argument(
        "--builds",
        type=build_names,
        help=f"install these builds and compare each with Kafka: {','.join(builds.NAMES)} (default: run the checkout)",
    )
    parser.add_argument(
        "--against",
        metavar="COMMIT",
        help=f"compare one of --builds with this commit instead of Kafka; {commands.NAME} also takes a checkout's path",
    )
    parser.add_argument(
        "--rows", metavar="REGEX", type=re.compile, default="", help=f"run only the matching rows of {commands.NAME}"
    )
    parser.add_argument(
        "--records",
        type=int,
        default=commands.RECORDS,
        help=f"set the size of the large input of {commands.NAME} (default: {commands.RECORDS})",
    )
    parser.add_argument(
        "--realtime", action="store_true", help="run short loads with real-time priority (needs root on Linux)"
    )
    parser.add_argument(
        "--partitions", type=int, default=1000, help=f"set the partition count of {restarts.NAME} (default: 1000)"
    )
    parser.add_argument(
        "--megabytes", type=int, default=200, help=f"set the data size of {restarts.NAME} (default: 200)"
    )
    parser.add_argument(
        "--connections", type=int, default=50, help=f"set the connection count of {page.NAME} (default: 50)"
    )
    parser.add_argument("--largest", action="store_true", help=f"send the largest possible requests in {flood.NAME}")
    arguments = parser.parse_args()
    if unknown := set(arguments.suites) - set(ALL):
        parser.error(f"no suite {', '.join(sorted(unknown))}; there are {', '.join(ALL)}")
    if arguments.builds and (unsupported := set(arguments.suites) & set(CHECKOUT_ONLY)):
        parser.error(f"--builds does not work with {', '.join(sorted(unsupported))}")
    if arguments.against and arguments.suites != [commands.NAME] and len(arguments.builds or ()) != 1:
        parser.error("--against needs --builds with one build, such as --builds records")
    if not (cases := commands.cases(arguments.rows.pattern, arguments.records)):
        parser.error("--rows matches no row; the titles look like 'consume -f: flat' and 'kit fill: ten'")
    Broker.realtime = arguments.realtime
    compile_pykbroker()
    if kit.NAME in arguments.suites:
        print("\n" + kit_table(arguments.rounds))
    if shake.NAME in arguments.suites:
        print("\n" + shake_table(arguments.rounds))
    if page.NAME in arguments.suites:
        print("\n" + page_table(arguments.rounds, arguments.connections))
    if commands.NAME in arguments.suites:
        other = builds.install_like_checkout(arguments.against) if arguments.against else None
        for line in commands.lines(cases, arguments.rounds, other):
            print(line, flush=True)
    if java_tools.NAME in arguments.suites:
        print("\n" + java_tools_table(arguments.rounds, arguments.only))
    if dumps.NAME in arguments.suites:
        print("\n" + dumps_table(arguments.rounds))
    if flood.NAME in arguments.suites:
        print("\n" + flood_table(arguments.rounds, arguments.largest))
    if registry.NAME in arguments.suites:
        print("\n" + registry_table(arguments.rounds))
    if codecs.NAME in arguments.suites:
        print("\n" + codecs_table(arguments.rounds))
    for name in filter(TABLES.__contains__, arguments.suites):
        print("\n" + TABLES[name](arguments.rounds))
    if arguments.suites and set(arguments.suites) <= set(ALONE):
        return 0
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-", ignore_cleanup_errors=True) as folder:
        fresh = (Path(folder) / str(number) for number in count())
        roots = choose_roots(arguments.only, arguments.builds, arguments.against)
        starters = choose_starters(roots, arguments.only, arguments.builds, arguments.against)
        makers: Makers = {name: partial(on_fresh, start, fresh) for name, start in starters.items()}
        noted = alternate(makers, arguments.suites or list(suites.NAMES), arguments.rounds)
        if single_kinds.REPLICATED in arguments.suites:
            replicate_singles(noted, roots, fresh, arguments.rounds)
        for suite in filter(STARTS.__contains__, arguments.suites):
            start_each(noted, suite, roots, arguments.rounds)
        if cluster.NAME in arguments.suites:
            cluster_all(noted, fresh, arguments.rounds)
        if stack.REPLICATED in arguments.suites:
            replicate_all(noted, fresh, arguments.rounds)
        if failover.NAME in arguments.suites:
            fail_over_all(noted, fresh, arguments.rounds)
        if restarts.NAME in arguments.suites:
            restart_all(noted, starters, Path(folder), arguments.rounds, arguments.partitions, arguments.megabytes)
        if partitions.NAME in arguments.suites:
            start_many_partitions(noted, starters, Path(folder), arguments.rounds)
    targets = [suite.TARGETS for suite in (suites, restarts, partitions, cluster, failover)]
    print("\n" + report.table(noted.results, {} if arguments.against else dict(ChainMap(*targets))))
    return 0


if __name__ == "__main__":
    sys.exit(main())
