"""Runs the small test with each client against each broker, and formats the results."""

import uuid
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from statistics import median
from time import perf_counter
from typing import NamedTuple

from tools.bench.whole_tests.brokers import KIT, MOCK, NEW_KAFKA, PARTITIONS, Start, all_brokers
from tools.bench.whole_tests.clients import Client, all_clients

NAME = "tests"
# (client, broker) → why the test cannot pass. Any other failure ends the run.
UNSUPPORTED = {
    (client, MOCK): "the mock rejects the client's version of ApiVersions with a malformed response"
    for client in ("kafka-python", "Java, classic", "Java, consumer", "Java, consumer, 10 ms")
}


class Times(NamedTuple):
    """The seconds of the broker's start, which includes creating the topic, and of the client's phases."""

    start: float
    produce: float
    first_record: float
    close: float


Results = Mapping[str, Mapping[str, Sequence[Times]]]  # client → broker → the counted rounds
_WHOLE = "whole test"
_TABLES: dict[str, Callable[[Sequence[Times]], float]] = {
    _WHOLE: lambda rounds: median(map(sum, rounds)),
    "start, with the topic": lambda rounds: median(times.start for times in rounds),
    "produce": lambda rounds: median(times.produce for times in rounds),
    "subscribe() to the first record": lambda rounds: median(times.first_record for times in rounds),
    "the same in the slowest round": lambda rounds: max(times.first_record for times in rounds),
    "close()": lambda rounds: median(times.close for times in rounds),
}


def table(rounds: int) -> str:
    """Runs the suite and returns its tables. Each round puts the record in the next partition."""
    print(NAME, flush=True)
    results: dict[str, dict[str, list[Times]]] = defaultdict(lambda: defaultdict(list))
    with all_clients() as clients, all_brokers() as brokers:
        pairs = [(client, broker) for client in clients for broker in brokers if (client, broker) not in UNSUPPORTED]
        for client, broker in pairs:
            if broker != NEW_KAFKA:  # a new JVM gains nothing from a warm-up, and takes the longest
                measure(clients[client], brokers[broker], 0)
        for number in range(rounds):
            for client, broker in pairs:
                times = measure(clients[client], brokers[broker], number % PARTITIONS)
                results[client][broker].append(times)
                shown = "  ".join(f"{phase} {seconds * 1000:.0f}" for phase, seconds in times._asdict().items())
                print(f"  round {number + 1}  {client:26} {broker:14} {shown}", flush=True)
        return format_tables(results, list(brokers))


def measure(client: Client, start: Start, partition: int) -> Times:
    topic = f"bench-{uuid.uuid4().hex[:8]}"
    started = perf_counter()
    with start(topic) as bootstrap:
        return Times(perf_counter() - started, *client(bootstrap, topic, partition))


def format_tables(results: Results, brokers: Sequence[str]) -> str:
    lines = ["Milliseconds, as medians of the counted rounds", ""]
    for title, summarize in _TABLES.items():
        lines.append(_row(title, [*brokers, "kit/best other"] if title == _WHOLE else brokers))
        for client, by_broker in results.items():
            seconds = {broker: summarize(rounds) for broker, rounds in by_broker.items()}
            cells = [f"{seconds[broker] * 1000:,.0f}" if broker in seconds else "fails" for broker in brokers]
            if title == _WHOLE:
                cells.append(f"{seconds[KIT] / min(seconds[broker] for broker in seconds if broker != KIT):.2f}")
            lines.append(_row(f"  {client}", cells))
        lines.append("")
    lines += [f"{client} fails with {broker}: {reason}." for (client, broker), reason in UNSUPPORTED.items()]
    return "\n".join(lines)


def _row(title: str, cells: Iterable[str]) -> str:
    return f"{title:32}" + "".join(f"{cell:>15}" for cell in cells)
