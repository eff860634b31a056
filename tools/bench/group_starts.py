"""Starts many groups of librdkafka consumers on a busy machine, and counts the starts that go wrong.

`python -m tools.bench.group_starts HOST:PORT [--starts 2000] [--seconds 100] [--concurrent 100] [--burners 2]`

A start goes wrong if a consumer goes back in a partition that it kept, reports an error, or does not get its share.
The exit code is then 1. Start the broker with `setsid`, or it shares its CPU time with the consumers' many threads.
"""

import argparse
import logging
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from random import Random
from statistics import median
from typing import Any, Final, NamedTuple

from confluent_kafka import Consumer, TopicPartition

from tools.bench import loads
from tools.bench.crowd import busy_machine

MEMBERS: Final = 3
PARTITIONS: Final = 6
RECORDS: Final = 1  # in each partition of a new topic
MIN_POLL_SECONDS: Final = 0.03
MAX_POLL_SECONDS: Final = 0.3  # groups that wait for a heartbeat poll rarely, or this process would be the bottleneck
WATCH_SECONDS: Final = 1.0  # librdkafka repeats an interrupted offset reset after 0.5 s
MAX_START_SECONDS: Final = 30.0
WENT_BACK: Final = "went back in a partition that it kept"


class Start(NamedTuple):
    seconds: float  # from the last member's subscription until every member has its share
    problems: set[str]


class Member:
    """A consumer without committed offsets. It adds what goes wrong to `problems`."""

    def __init__(self, settings: dict[str, Any], topic: str, problems: set[str]) -> None:
        self.positions: dict[int, int] = {}
        self._problems = problems
        logger = logging.Logger(topic, logging.WARNING)
        logger.addFilter(self._logged)
        own = {
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "error_cb": lambda error: problems.add(f"reported {error.name()}"),
        }
        self.consumer = Consumer(settings | own, logger=logger)
        self.consumer.subscribe([topic], on_assign=self._assigned, on_revoke=self._revoked)

    def _logged(self, line: logging.LogRecord) -> bool:
        self._problems.add(f"logged {line.getMessage().split()[0]}")
        return False

    def _assigned(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        self.positions |= {entry.partition: 0 for entry in partitions}

    def _revoked(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        for entry in partitions:
            del self.positions[entry.partition]

    def poll(self) -> None:
        while (message := self.consumer.poll(0)) is not None:
            if (error := message.error()) is not None:
                self._problems.add(f"polled {error.name()}")
                continue
            partition, offset = message.partition() or 0, message.offset() or 0
            if offset < self.positions[partition]:
                self._problems.add(WENT_BACK)
            self.positions[partition] = offset + 1

    def close(self) -> None:
        self.consumer.close()
        del self.consumer  # frees its thread-local key now, because a process has only about a thousand

    def has_read_its_share(self) -> bool:
        return list(self.positions.values()) == [RECORDS] * (PARTITIONS // MEMBERS)


def start_group(settings: dict[str, Any], topic: str, random: Random, spread_seconds: float) -> Start:
    """Starts the members of a new group within `spread_seconds`, and watches them until they have settled."""
    group, started = uuid.uuid4().hex, time.monotonic()
    arrivals = sorted(started + random.uniform(0, spread_seconds) for _ in range(MEMBERS))
    problems: set[str] = set()
    members: list[Member] = []
    subscribed = unsettled = now = started
    with ExitStack() as stack:
        while now - unsettled < WATCH_SECONDS:
            if now - started > MAX_START_SECONDS:
                problems.add("did not get its share")
                break
            while arrivals and arrivals[0] <= now:
                del arrivals[0]
                members.append(Member(settings | {"group.id": group}, topic, problems))
                stack.enter_context(closing(members[-1]))
                subscribed = time.monotonic()
            time.sleep(min(max(MIN_POLL_SECONDS, (now - started) / 15), MAX_POLL_SECONDS))
            for member in members:
                member.poll()
            now = time.monotonic()
            if arrivals or not all(member.has_read_its_share() for member in members):
                unsettled = now
    return Start(unsettled - subscribed, problems)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bootstrap", metavar="HOST:PORT")
    parser.add_argument("--starts", type=int, default=2000, help="start this many groups (default: 2000)")
    parser.add_argument("--seconds", type=float, default=100, help="start no group after this time (default: 100)")
    parser.add_argument("--concurrent", type=int, default=100, help="run this many groups at a time (default: 100)")
    parser.add_argument("--burners", type=int, default=2, help="keep this many cores busy (default: 2)")
    parser.add_argument("--spread", type=float, default=0.6, help="start a group within this time (default: 0.6 s)")
    parser.add_argument("--assignor", help="use the classic protocol with this assignor (default: KIP-848)")
    arguments = parser.parse_args()
    settings = {"bootstrap.servers": arguments.bootstrap, "group.protocol": "consumer"}
    if arguments.assignor:
        settings |= {"group.protocol": "classic", "partition.assignment.strategy": arguments.assignor}
    host, port = arguments.bootstrap.rsplit(":", 1)
    topic = loads.new_topic((host, int(port)), PARTITIONS)
    deadline = time.monotonic() + arguments.seconds

    def start(seed: int) -> Start | None:
        if time.monotonic() > deadline:
            return None
        return start_group(settings, topic, Random(seed), arguments.spread)

    with (
        busy_machine(arguments.burners, arguments.seconds + MAX_START_SECONDS),
        ThreadPoolExecutor(arguments.concurrent) as pool,
    ):
        starts = [result for result in pool.map(start, range(arguments.starts)) if result is not None]
    counts = Counter(problem for result in starts for problem in result.problems)
    print(f"{len(starts)} starts, median {median(result.seconds for result in starts):.2f} s")
    for problem in sorted({WENT_BACK, *counts}):
        print(f"in {counts[problem]}, a consumer {problem}")
    raise SystemExit(1 if counts else 0)


if __name__ == "__main__":
    main()
