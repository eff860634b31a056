"""The base class of all mishaps."""

from collections.abc import Iterator
from math import inf
from typing import Any, ClassVar

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.rules import Rule
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.topics import PartitionChoices
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.shake.mishaps.feeders import Doubt
from pykbroker.shake.mishaps.spec import NAME_OPTIONS, Spec, address_of, is_addressed, position_in
from pykbroker.shake.observation.history import History
from pykbroker.shake.observation.recorder import Recorder


class Mishap(Rule):
    """A fault rule that happens once. A subclass defines plan(), is_target() and act(), and calls reach().

    `KEYS` are the APIs that it acts on, and `OPTIONS` those of its text. `SECONDS` is the default of `seconds`.
    `MISSED` completes "The mishap was not reached, because". `CHANGES_OFFSETS`: records get other offsets.
    """

    KEYS: ClassVar[tuple[int, ...]]
    OPTIONS: ClassVar[tuple[str, ...]]
    SECONDS: ClassVar[float] = 0.0
    CHANGES_OFFSETS: ClassVar[bool] = False
    WHY: ClassVar[str]
    REMEDY: ClassVar[str]
    MISSED: ClassVar[str]
    is_batch_cut = False  # whether a client's batch was delivered in parts

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        """Yields the options of each run that is worth trying after this clean run."""
        raise NotImplementedError

    @classmethod
    def planned_spec(cls, kit: LocalCluster, spec: Spec, *, by_position: bool) -> Spec | None:
        """Returns `spec` with addresses that also fit the next run, or None if the mishap cannot happen there."""
        history = kit.part(Recorder).history
        addresses: dict[str, Any] = {
            option: address_of(name, cls.used_names(history, option), by_position=by_position)
            for option in NAME_OPTIONS
            if (name := getattr(spec, option)) is not None
        }
        return spec._replace(**addresses)

    @classmethod
    def objection(cls, kit: LocalCluster, spec: Spec) -> str | None:
        """Returns why the planned mishap would probably break the test itself, and not the program."""
        if not cls.CHANGES_OFFSETS:
            return None
        if spec.topic in kit.part(Recorder).history.offsets_read:
            return f"the test reads the offsets of {spec.topic} with committed(), and they would change"
        if spec.topic in kit.part(PartitionChoices).described:
            return f"the test reads the offsets of {spec.topic} with describe_topic(), and they would change"
        return None

    @classmethod
    def doubt(cls, history: History, spec: Spec) -> Doubt | None:
        """Returns a Doubt if the planned mishap may hit the test's own producer."""
        return None

    @classmethod
    def used_names(cls, history: History, option: str) -> list[str]:
        """Returns the names that a position such as `topic=#2` counts."""
        return {"topic": history.topics, "group": history.groups, "transactional_id": history.transactional_ids}[option]

    def install(self, **arguments: Any) -> None:
        self.spec = Spec(**arguments)
        self.recorder = self.kit.part(Recorder)
        self.history = self.recorder.history
        self.what: str | None = None
        self.why = self.WHY
        self.reached_at = inf  # MACHINE.monotonic()
        self.reached_tick = 0
        self.evicted_groups: list[str] = []
        super().install(seconds=self.spec.seconds or self.SECONDS)

    @property
    def is_lifted(self) -> bool:
        return self._lifted.is_set()

    def is_addressed(self, option: str, name: str) -> bool:
        return is_addressed(getattr(self.spec, option), name, self.used_names(self.history, option))

    @property
    def is_name_unused(self) -> bool:
        """Whether the text has a name that this run has not used."""
        addresses = {option: getattr(self.spec, option) for option in NAME_OPTIONS}
        return any(
            name is not None and position_in(name) is None and name not in self.used_names(self.history, option)
            for option, name in addresses.items()
        )

    def applies_to(self, exchange: LoggedExchange) -> bool:
        if exchange.key not in self.KEYS or (request := exchange.request) is None:
            return False
        return self.is_target(exchange, request)

    def takes(self, exchange: LoggedExchange) -> bool:
        return self.applies_to(exchange)

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        """Returns whether act() gets this request of one of the `KEYS`. Must have no side effects."""
        raise NotImplementedError

    def reach(self, exchange: LoggedExchange | None, what: str) -> None:
        """Records that the mishap has affected a client. The first call gives the sentence for the report."""
        if self.what is None:
            self.what, self.reached_at, self.reached_tick = what, MACHINE.monotonic(), self.history.tick
        if exchange is not None:
            exchange.faults.append(self.description)
        self.fire()

    @property
    def remedy(self) -> str:
        return self.REMEDY

    @property
    def missed(self) -> str:
        return self.MISSED

    @property
    def awaits_retry(self) -> bool:
        """Whether the mishap has failed a request that its client has not repeated successfully yet."""
        return False

    def has_only_delayed(self, damage: list[str]) -> bool:
        """Returns whether the clients outlasted the mishap, so that it made records late and did nothing else."""
        return False

    def excuse(self) -> str | None:
        """Returns why a test that fails under this mishap only deserves a warning, or None."""
        return None

    def dismissal(self) -> str | None:
        """Returns why a test that fails without damage says nothing about the program, or None."""
        return None

    def has_reacted_correctly(self) -> bool:
        """Returns whether the program did what it should, even if its test has failed."""
        return False

    def findings(self) -> Iterator[str]:
        """Yields what only this mishap knows about the records."""
        return iter(())


def committed_topics(history: History) -> set[str]:
    return {partition.topic for commit in history.commits for partition in commit.offsets}


def ordinal(number: int) -> str:
    suffix = "th" if number % 100 in (11, 12, 13) else {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"
