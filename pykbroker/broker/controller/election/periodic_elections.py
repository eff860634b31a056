"""Schedules the automatic preferred and unclean leader elections.

Kafka: PeriodicTaskControlManager with its tasks electPreferred and electUnclean.
"""

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from pykbroker.broker.controller.election.election_rules import UNCLEAN_ENABLE
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.controller.election.leader_election import Postpones
    from pykbroker.broker.metadata.delta import MetadataDelta

# Maximum number of elections in one batch of records. The remaining elections follow immediately in the next batch
# (ReplicationControlManager.MAX_ELECTIONS_PER_IMBALANCE).
MAX_ELECTIONS = 1000

Decide = Callable[[MetadataImage], ControllerResult[bool]]
_Elect = Callable[[MetadataImage, "Postpones | None"], ControllerResult[bool]]


class _Task:
    """A periodic task. Times are clock.monotonic seconds.

    A response of True from `decide` means that work remains, so the task runs again immediately.
    """

    def __init__(self, decide: _Elect, interval: float, now: float) -> None:
        self.decide = decide
        self.interval = interval
        self.deadline = now + interval


class PeriodicElections:
    """Tracks when each periodic election is due."""

    def __init__(self, config: BrokerConfig, now: float) -> None:
        self._config = config
        self._unclean = _Task(self._elect_unclean, config.unclean_leader_election_interval_ms / 1000, now)
        self._tasks = [self._unclean]
        if config.auto_leader_rebalance_enable:
            self._tasks.append(_Task(self._elect_preferred, config.leader_imbalance_check_interval_seconds, now))

    def on_committed(self, delta: MetadataDelta, image: MetadataImage, now: float) -> bool:
        """Makes the unclean elections due if their config has changed in ZooKeeper mode, and returns whether it did.

        Kafka's KRaft controller waits for the periodic task instead.
        """
        before, after = delta.base.configs, image.configs
        is_due = self._config.has_zookeeper_setup and any(
            before.overrides(*resource).get(UNCLEAN_ENABLE) != after.overrides(*resource).get(UNCLEAN_ENABLE)
            for resource in delta.changed_configs
        )
        if is_due:
            self._unclean.deadline = now
        return is_due

    def next_deadline(self) -> float:
        return min(task.deadline for task in self._tasks)

    def due(self, now: float, postpones: Callable[[], Postpones | None] = lambda: None) -> Iterator[Decide]:
        """Yields the elections that are due. The caller submits them one at a time."""
        for task in self._tasks:
            if task.deadline <= now:
                yield self._rescheduling(task, now, postpones)

    def _rescheduling(self, task: _Task, now: float, postpones: Callable[[], Postpones | None]) -> Decide:
        def decide(image: MetadataImage) -> ControllerResult[bool]:
            result = task.decide(image, postpones())
            task.deadline = now if result.response else now + task.interval
            return result

        return decide

    def _elect_preferred(self, image: MetadataImage, postpones: Postpones | None) -> ControllerResult[bool]:
        from pykbroker.broker.controller.election.elections import balance_leaders

        return balance_leaders(image, self._config, MAX_ELECTIONS, postpones)

    def _elect_unclean(self, image: MetadataImage, postpones: Postpones | None) -> ControllerResult[bool]:
        from pykbroker.broker.controller.election.elections import elect_uncleanly

        return elect_uncleanly(image, self._config, MAX_ELECTIONS, postpones)
