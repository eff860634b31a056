"""Samples the brokers while clients request the results, and for 15 minutes after the last request.

It samples once a second, or as rarely as every 20 s for very large brokers.
"""

import trio

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.records.group_progress import with_unread
from pykbroker.workbench.admin.topics import CountFrom, count_records
from pykbroker.workbench.web.api.flow.group import HISTORY, Health, PartitionHistory
from pykbroker.workbench.web.api.flow.picture import Picture
from pykbroker.workbench.web.api.flow.scan import Changes, changes
from pykbroker.workbench.web.api.flow.steps import Steps, run
from pykbroker.workbench.web.port import LOG

_SHARE_OF_A_CORE = 0.015
_MIN_PAUSE, _MAX_PAUSE = 1.0, 20.0  # seconds
_MAX_COUNTS = 2_000  # positions whose unread records one sample counts; the others follow with later samples
_TIMEOUT = 5.0  # seconds to wait for a broker's sample
_FIRST_TIMEOUT = 30.0  # seconds; the first call also imports modules in the broker


class Flow:
    """The part of a Cluster that samples its brokers in the background."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._asked_at = 0.0
        self._forget()

    def _forget(self) -> None:
        self._picture = Picture()
        self._tokens: dict[int, str] = {}
        self._is_running = self._has_answers = False
        self._wanted, self._next_sample = trio.Event(), trio.Event()

    async def picture(self, *, fresh: bool = False) -> Picture:
        """Returns the latest Picture. With `fresh`, waits for a new sample first. Raises BrokerUnavailable."""
        self._asked_at = trio.current_time()
        if not self._is_running:
            self._is_running = True
            self._cluster.nursery.start_soon(self._run, name="flow")
        if fresh or not self._has_answers:
            self._wanted.set()
            await self._next_sample.wait()
        if not self._is_running:
            raise RuntimeError("sampling the brokers has failed: see the log")
        if not self._has_answers:
            raise BrokerUnavailable("no broker is available at the moment")
        return self._picture

    def sampled_health(self) -> dict[str, Health]:
        """Returns each group's health if sampling is under way. Does not start it."""
        return {name: group.health for name, group in self._picture.groups.items()}

    async def _run(self) -> None:
        sampled, before = self._next_sample, 0.0
        try:
            while trio.current_time() - self._asked_at < HISTORY:
                sampled, self._next_sample, self._wanted = self._next_sample, trio.Event(), trio.Event()
                cost = await self._sample()
                sampled.set()
                # Use the cheaper of the last two samples, so that one expensive sample does not delay the next.
                pause, before = min(cost, before) / _SHARE_OF_A_CORE, cost
                with trio.move_on_after(min(max(pause, _MIN_PAUSE), _MAX_PAUSE)):
                    await self._wanted.wait()
        except Exception:  # the page must never stop the broker
            LOG.exception("Sampling the brokers has failed")
        finally:
            sampled.set()
            self._next_sample.set()
            self._forget()

    async def _sample(self) -> float:
        """Takes one sample of all brokers, and returns the CPU seconds that it cost."""
        answers: dict[int, list[Changes]] = {number: [] for number in self._cluster.brokers.ids}
        now = trio.current_time()
        async with trio.open_nursery() as nursery:
            for number, parts in answers.items():
                nursery.start_soon(self._ask, number, parts)
        cost = await run(self._picture.take(answers, now))
        await self._count_share_lags()
        cost += await run(self._picture.update(answers, now))
        cost += await self._count_unread()
        self._has_answers = any(answers.values())
        return cost + max((parts[0].cost for parts in answers.values() if parts), default=0.0)

    async def _count_share_lags(self) -> None:
        groups = [group for group in self._picture.groups.values() if group.share_lags or group.state.share_lags]
        for group in groups:
            group.share_lags = {}
        with trio.move_on_after(_TIMEOUT):  # without a response, the lags stay upper bounds
            for group in groups:
                group.share_lags = (await with_unread(self._cluster, group.state)).share_lags

    async def _count_unread(self) -> float:
        """Asks the leaders for the groups' unread records in partitions with gaps. Returns the CPU seconds."""
        wanted: list[tuple[CountFrom, PartitionHistory]] = []

        def choose() -> Steps:
            for group in self._picture.groups.values():
                for key, position in group.positions.items():
                    if position.offset is not None and len(wanted) < _MAX_COUNTS and position.needs_count:
                        wanted.append(((*key, position.offset), position))
                yield

        cost = await run(choose())
        with trio.move_on_after(_TIMEOUT):  # without a response, the counts stay upper bounds
            counts = await count_records(self._cluster, [key for key, _ in wanted])
            for key, position in wanted:
                if key in counts:
                    position.counted = key[2], position.partition.last, counts[key]
        return cost

    async def _ask(self, number: int, parts: list[Changes]) -> None:
        token = self._tokens.pop(number, "")
        try:
            while not parts or parts[-1].has_more:
                with trio.fail_after(_TIMEOUT if self._has_answers else _FIRST_TIMEOUT):
                    part = await self._cluster.brokers.call(number, changes, token)
                if part.is_first:
                    parts.clear()
                parts.append(part)
                token = part.token
        except (BrokerUnavailable, trio.TooSlowError):
            parts.clear()
        else:
            self._tokens[number] = token
