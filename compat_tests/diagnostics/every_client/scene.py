"""The topic, the group and the clients of one case."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from compat_tests.diagnostics.every_client.running import Client, Process
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.diagnostics.event import Event
from tests.support.waiting import TIMEOUT_SECONDS, eventually


@dataclass
class Scene:
    """`kafka` and `process` are shared with other cases. `is_wrong` is false for a mistake's healthy twin."""

    library: str
    brokers: int
    topic: str
    is_wrong: bool
    kafka: KafkaBroker
    has_mapped_ports: bool
    process: Process
    start_process: Callable[[], Process]
    group: str = ""
    _partitions: int = 0
    _clients: int = 0
    _forbidden: list[tuple[Client, str]] = field(default_factory=list)

    @property
    def typo(self) -> str:
        return self.topic[:2] + self.topic[3:]

    def use_own_process(self) -> None:
        self.process = self.start_process()

    def is_subject_of(self, event: Event) -> bool:
        return event.group in (None, self.group) and event.topic in (None, self.topic, self.typo)

    def create_topic(self, partitions: int = 1, records: int = 0, settings: dict[str, int] | None = None) -> None:
        self.kafka.create_topic(self.topic, partitions, settings=settings)
        self._partitions = partitions
        for _ in range(records):
            self.write()

    def write(self) -> None:
        """Writes one record to each partition."""
        for partition in range(self._partitions):
            self.kafka.produce(self.topic, "value", partition=partition)

    def producer(self, topic: str | None = None, size: int = 10) -> Client:
        return self._start("produce", topic, size)

    def consumer(
        self, topic: str | None = None, start: str = "earliest", failures: int = 0, *, commits: bool = True
    ) -> Client:
        self.group = self.group or self._choose_group()
        return self._start("consume", topic, self.group, start, "commit" if commits else "no-commit", failures)

    def _choose_group(self) -> str:
        """Returns a group that the topic's leader does not coordinate, so that a cluster is always the hard case."""
        leader = self.kafka.leader(self.topic, 0)
        names = (f"{self.topic}-app-{number}" for number in range(100))
        return next(name for name in names if self.brokers == 1 or self.kafka.coordinator(name) not in (leader, None))

    def _start(self, action: str, topic: str | None, *arguments: object) -> Client:
        self._clients += 1
        name = f"{self.topic}-{'wrong' if self.is_wrong else 'healthy'}-{self._clients}"
        servers = self.kafka.bootstrap_servers
        if self.has_mapped_ports:  # with several addresses, it is up to chance whether one broker sees enough retries
            servers = servers.partition(",")[0]
        self.process.send(name, action, servers, topic or self.topic, *arguments)
        return Client(self.process, name)

    def wait_until_committed(self) -> None:
        self.kafka.wait_until_consumed(self.group, self.topic, timeout=TIMEOUT_SECONDS)

    def wait_for_shares(self, members: Sequence[Client], shares: list[int]) -> None:
        """Waits until the members have these numbers of partitions, in any order."""
        eventually(
            lambda: [int(count) for member in members for count in member.printed("assigned")[-1:]],
            lambda counts: sorted(counts) == shares,
        )

    def never_prints(self, client: Client, event: str) -> None:
        """Notes a symptom that only check_silence() can confirm, at the end of the case."""
        self._forbidden.append((client, event))

    def check_silence(self) -> None:
        for client, event in self._forbidden:
            assert client.printed(event) == [], f"{client.name} {event}"
