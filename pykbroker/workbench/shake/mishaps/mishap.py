"""The base class of all mishaps."""

from collections.abc import Iterator
from math import inf
from typing import Any, ClassVar

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Rule
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.topics import PartitionChoices
from pykbroker.workbench.shake.mishaps.spec import NAME_OPTIONS, Spec, address_of, is_addressed, position_in
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import Recorder
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.inference import is_consumer_of, is_output_of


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
        names = {option: name for option in NAME_OPTIONS if (name := getattr(spec, option)) is not None}
        if not all(cls.may_strike(history, option, name) for option, name in names.items()):
            return None
        addresses: dict[str, Any] = {
            option: address_of(name, cls.used_names(history, option), by_position=by_position)
            for option, name in names.items()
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
    def obstacle(cls, history: History, spec: Spec) -> str | None:
        """Returns why the planned mishap cannot be tried, even on request."""
        return None

    @classmethod
    def unplannable(cls, history: History) -> Iterator[tuple[dict[str, Any], str]]:
        """Yields the options that plan() lacks although a user would expect them, each with the reason."""
        yield from ()

    @classmethod
    def may_strike(cls, history: History, option: str, name: str) -> bool:
        """Returns false for a name outside the declared service. Subclasses decide about topics."""
        if (service := history.declared) is None or option == "topic":
            return True
        if option == "group":
            return service.has_group(name)
        has_group = any(service.has_group(group) for each, group in history.transaction_groups if each == name)
        has_output = any(is_output_of(service, topic) for each, topic in history.transaction_topics if each == name)
        return has_group or has_output

    @classmethod
    def used_names(cls, history: History, option: str) -> list[str]:
        """Returns the names that a position such as `topic=#2` counts."""
        names = {"topic": history.topics, "group": history.groups, "transactional_id": history.transactional_ids}
        return [name for name in names[option] if cls.may_strike(history, option, name)]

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
        """A text that spells the name out also applies outside the declared service."""
        address = getattr(self.spec, option)
        is_allowed = address == name or self.may_strike(self.history, option, name)
        return is_allowed and is_addressed(address, name, self.used_names(self.history, option))

    @property
    def is_name_unused(self) -> bool:
        """Whether the text has a name that this run has not used."""
        addresses = {option: getattr(self.spec, option) for option in NAME_OPTIONS}
        return any(
            name is not None and position_in(name) is None and name not in self.used_names(self.history, option)
            for option, name in addresses.items()
        )

    def applies_to(self, exchange: LoggedExchange) -> bool:
        request = exchange.request if exchange.key in self.KEYS else None
        return request is not None and self.is_target(exchange, request)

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

    @property
    def doubt(self) -> Doubt | None:
        """A reason for which the test of a correct program may fail in this run."""
        return None

    def findings(self) -> Iterator[str]:
        """Yields what only this mishap knows about the records."""
        return iter(())


def are_consumers_declared(history: History, topic: str | None) -> set[bool]:
    """Returns for each consumer of the topic whether it is the declared service's. Undeclared, it returns nothing."""
    if (service := history.declared) is None or topic is None:
        return set()
    deliveries = (each for each in history.deliveries if each.partition.topic == topic)
    return {is_consumer_of(service, history, topic, each.groups) for each in deliveries}


def other_consumer(history: History, topic: str | None) -> str | None:
    return None if all(are_consumers_declared(history, topic)) else f"a consumer outside the service reads {topic}"


def ordinal(number: int) -> str:
    suffix = "th" if number % 100 in (11, 12, 13) else {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"
