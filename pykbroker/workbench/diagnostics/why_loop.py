"""The task that runs the rules on a broker's journal once a second, and logs their findings."""

import logging
import os
from collections.abc import Callable
from contextlib import closing
from functools import cache, partial
from itertools import islice
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.pending import Turn, in_thread
from pykbroker.events.journal import Journal
from pykbroker.events.topics import MAX_TOPICS, LeadersChanged, PartitionsAdded, TopicsDeleted
from pykbroker.isolation.kit import directed_to_kit, get_logger, is_unrelated_test_running
from pykbroker.workbench.diagnostics.bugs_loop import collect_bugs, take_unowned_bugs
from pykbroker.workbench.diagnostics.closed_connections import ClosedConnections
from pykbroker.workbench.diagnostics.container import unreachable_listeners
from pykbroker.workbench.diagnostics.event import Event, ending_line, first_sentence, has_stopped_broker
from pykbroker.workbench.diagnostics.requests import Closed, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.sampling import Sampler

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect
    from pykbroker.broker.log.directory.saved_copies import CopyFinder, SavedCopy
    from pykbroker.broker.log.inspection.copy_content import Extent
    from pykbroker.broker.metadata.absent_brokers import Absence, Attendance
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topics import TopicsImage
    from pykbroker.broker.services import Services
    from pykbroker.ids import Endpoint
    from pykbroker.workbench.diagnostics.clients.model import EndedProblem
    from pykbroker.workbench.diagnostics.diagnosis import Diagnosis
    from pykbroker.workbench.diagnostics.episodes import Episode
    from pykbroker.workbench.diagnostics.remote.queries_loop import Querier
    from pykbroker.workbench.diagnostics.view import View

LOG = get_logger("pykbroker.why")
INTERVAL = 1.0  # seconds
_MAX_QUERY_SECONDS = 3.0  # seconds for which sweep() waits for other brokers
_MAX_ROUNDS = 6  # rounds of queries that sweep() waits for; a result can lead to a further query
_MAX_EARLIER_EVENTS = 500
_IDLE_SECONDS = 15.0  # seconds without a query after which the connections to other brokers are closed


class Why:
    """Runs the diagnostics of one broker. `where` returns the endpoint of a live broker.

    Each of `listeners` is called when a problem is reported and when it ends.
    """

    def __init__(self, broker: Services, where: Callable[[int], Endpoint | None], connect: Connect) -> None:
        self.journal = Journal(broker.clock)
        self.closed_connections = ClosedConnections()
        self.sampler = Sampler(self.journal, self.closed_connections)
        self.listeners: list[Callable[[Event], None]] = []
        self.faults: set[int] = set()  # the ids of the injected faults that last until they are lifted
        self.earlier_events: list[Event] = []  # of this node's previous runs in the same process
        self._broker = broker
        self.started_at = broker.clock.monotonic()
        self._earlier_start: tuple[float, bool] | None = None
        self._diagnosis: Diagnosis | None = None
        self._sweeping = trio.Lock()
        self._where, self._connect = where, connect
        self._has_queries, self._has_results = trio.Event(), trio.Event()
        self._finder: CopyFinder | None = None
        self._topics_in_sync: TopicsImage | None = None
        self._attendance: Attendance | None = None
        self._checked_image: MetadataImage | None = None
        self._absence: Absence | None = None
        collect_bugs()

    def continue_account(self, earlier: Why) -> None:
        """Keeps the recent clients and the events of this node's previous run in the same process."""
        self.closed_connections.take_over(earlier.closed_connections)
        self._earlier_start = earlier.account_start
        events = sorted({*earlier.earlier_events, *earlier.events()})[-_MAX_EARLIER_EVENTS:]
        self.earlier_events = [event._replace(ended=True) for event in events]

    @property
    def account_start(self) -> tuple[float, bool]:
        """When the account of recent clients begins, and whether the broker had stored data by then."""
        return self._earlier_start or (self.started_at, not self._broker.logs.began_empty)

    def resolve_earlier_stop(self) -> None:
        """Call it when the broker serves, which is the cure for a problem that had stopped it."""
        self.earlier_events = [
            event._replace(resolved=True) if has_stopped_broker(event) else event for event in self.earlier_events
        ]

    async def run(self) -> None:
        self._begin_attendance()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._run_queries, name="why: queries")
                while True:
                    await trio.sleep(INTERVAL)
                    self._log_absence()
                    await self._sweep()
        finally:
            self.journal.is_closed = True  # the HTTP port outlives the broker whose context it has inherited

    def _begin_attendance(self) -> None:
        broker, image = self._broker, self._broker.image
        if broker.starts_with_all_brokers:
            return
        # An interrupted removal leaves replicas on brokers that are no longer registered.
        alone = (broker.node_id,)
        if len(image.brokers) > 1 or any(each.replicas != alone for _, _, each in image.topics.partitions()):
            from pykbroker.broker.metadata.absent_brokers import Attendance

            timeout = broker.config.broker_session_timeout_ms / 1000
            self._attendance = Attendance(image, broker.node_id, broker.clock.monotonic(), timeout)

    def absence(self) -> Absence | None:
        """Returns the partitions that wait only for brokers that have not returned since the start, if any do."""
        if self._attendance is None:
            return None
        broker = self._broker
        log_config = broker.dynamic_config.log_config
        min_isr = cache(lambda topic: log_config(topic).min_insync_replicas)
        return self._attendance.absence(broker.image, broker.clock.monotonic(), min_isr)

    def _log_absence(self) -> None:
        """Logs the absence once for each set of brokers."""
        if self._attendance is None:
            return
        image, now = self._broker.image, self._broker.clock.monotonic()
        self._attendance.observe(image, now)
        if image is self._checked_image or now < self._attendance.grace_ends:
            return
        self._checked_image, before, self._absence = image, self._absence, self.absence()
        if self._absence and (before is None or before.brokers != self._absence.brokers):
            from pykbroker.workbench.diagnostics.replication import describe_absence

            LOG.warning("%s", describe_absence(self._absence))

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Records changes of topics in the journal, so that they are ordered with the requests."""
        if deleted := tuple(topic.name for topic in islice(delta.deleted_topics.values(), MAX_TOPICS)):
            self.journal.note(TopicsDeleted(deleted))
        changed = islice(delta.changed_topics, MAX_TOPICS)
        versions = [(delta.base.topics.by_id(topic_id), image.topics.by_id(topic_id)) for topic_id in changed]
        if grown := {
            new.name: len(old.partitions)
            for old, new in versions
            if old and new and len(new.partitions) > len(old.partitions)
        }:
            self.journal.note(PartitionsAdded(grown))
        if len(image.brokers) > 1 and (
            moved := frozenset(
                new.name
                for old, new in versions
                if old and new and any(each.leader != new.partitions[at].leader for at, each in old.partitions.items())
            )
        ):
            self.journal.note(LeadersChanged(moved))

    async def _run_queries(self) -> None:
        await self._has_queries.wait()
        assert self._diagnosis is not None
        with closing((await in_thread(_load_querier))(self._broker, self._where, self._connect)) as querier:
            while True:
                self._has_queries = trio.Event()
                await querier.run(self._diagnosis.facts)
                self._has_results.set()
                self._has_results = trio.Event()
                with trio.move_on_after(_IDLE_SECONDS):
                    await self._has_queries.wait()
                if not self._has_queries.is_set():
                    querier.close()
                    await self._has_queries.wait()

    async def sweep(self) -> None:
        """Runs the rules now, and again with the results of their queries to other brokers."""
        await self._sweep()
        deadline = trio.current_time() + _MAX_QUERY_SECONDS
        for _ in range(_MAX_ROUNDS):
            if self._diagnosis is None or not self._diagnosis.facts.queries:
                return
            with trio.move_on_at(deadline) as waiting:
                await self._has_results.wait()
            if waiting.cancelled_caught:
                return
            await self._sweep()

    async def _sweep(self) -> None:
        """Runs the rules and reports their findings. Imports the rules when they first have something to do."""
        async with self._sweeping:
            copies = await self._saved_copies()
            for bug in take_unowned_bugs():
                self.journal.note_bug(bug)
            if self._diagnosis is None:
                is_quiet = not (self.journal.entries or self.journal.bugs or copies) and self._is_quorum_whole()
                if is_quiet and self._is_all_in_sync() and not unreachable_listeners(self._broker.config):
                    return
                self._diagnosis = await in_thread(_load_rules)
                self._diagnosis.episodes.last_id = max((event.id for event in self.earlier_events), default=0)
            extents = await in_thread(partial(_extents_of, copies)) if copies else {}
            events, view = self.journal.take(), self.view()
            view.saved_copies, view.saved_extents = copies, extents
            view.has_faults = bool(self.faults)
            self.sampler.resume()
            turn = Turn(self._broker.clock.monotonic)
            for _ in self._diagnosis.play(events, view):
                if turn.is_over:
                    await turn.pass_on()
            for bug in self.journal.take_bugs():  # last, because a rule may just have crashed
                self._diagnosis.deliver(bug, view)
            if self._diagnosis.facts.queries:
                self._has_queries.set()
            for episode in self._diagnosis.episodes.settle(view.now):
                self._report(episode)

    async def _saved_copies(self) -> list[SavedCopy]:
        """Returns the copies in the data directories. The rules do no I/O, so they cannot search themselves."""
        from pykbroker.broker.config.directories import metadata_directory
        from pykbroker.broker.log.directory.saved_copies import CopyFinder

        finder = self._finder = self._finder or CopyFinder()
        if finder.is_due:
            online = {each.path: each.absolute_path for each in self._broker.logs.directories if each.is_online}
            metadata = metadata_directory(self._broker.config)
            # abspath() reads no file, so it does not block the loop.
            paths = dict.fromkeys((*online.values(), online.get(metadata) or os.path.abspath(metadata)))  # noqa: ASYNC240
            try:
                await in_thread(partial(finder.refresh, paths))
            except OSError as error:
                LOG.warning("The data directories cannot be searched for saved copies: %s", error)
        if not finder.copies:
            return []
        from pykbroker.broker.raft.quorum.origin import is_precaution

        # An ordinary restart can leave a precaution, so `why` only adds a note about it. A backup is no problem.
        return [copy for copy in finder.copies if not (is_precaution(copy) or copy.is_backup)]

    def _is_quorum_whole(self) -> bool:
        quorum = self._broker.controller.quorum_view()
        return quorum is None or (quorum.leader_id >= 0 and not quorum.unreachable)

    def _is_all_in_sync(self) -> bool:
        image = self._broker.image
        if len(image.brokers) > 1 and image.topics is not self._topics_in_sync:
            if any(len(partition.isr) < len(partition.replicas) for _, _, partition in image.topics.partitions()):
                return False
            self._topics_in_sync = image.topics
        return True

    async def conclude(self) -> None:
        """Runs a last sweep at shutdown, so that rejections and failures of the last second are still reported."""
        if not all(isinstance(entry, (SampledRequest, SampledResponse, Closed)) for _, entry in self.journal.entries):
            await self._sweep()

    def view(self) -> View:
        from pykbroker.workbench.diagnostics.view import View

        view = View(self._broker, self._broker.clock.monotonic(), self.started_at, self.journal.incomplete_at)
        view.sessions, view.closed = self.sampler.sessions, self.closed_connections
        return view

    def events(self) -> list[Event]:
        """Returns the recently reported problems, the newest last."""
        return (
            [] if self._diagnosis is None else [self._event(episode) for episode in self._diagnosis.episodes.reported]
        )

    def open_events(self) -> list[Event]:
        """Returns the current problems, including those that have not lasted long enough to be reported."""
        episodes = [] if self._diagnosis is None else self._diagnosis.episodes.open()
        return [self._event(episode) for episode in episodes if episode.id or episode.count >= episode.finding.times]

    def ended_problems(self) -> list[EndedProblem]:
        """Returns the reported problems that have ended, with times on the broker's monotonic clock."""
        from pykbroker.workbench.diagnostics.clients.model import EndedProblem

        ended = []
        for episode in () if self._diagnosis is None else self._diagnosis.episodes.reported:
            if episode.has_ended:
                finding = episode.finding
                names = [name for name in (finding.group, finding.topic, finding.client) if name is not None]
                ended.append(EndedProblem(episode.rule, f"{first_sentence(finding.text)}.", episode.latest, names))
        return ended

    def query_errors(self, since: float) -> list[str]:
        """Returns why queries to other brokers have failed, the newest last. Their rules have reported nothing."""
        return [] if self._diagnosis is None else self._diagnosis.facts.errors(since)

    def failed_rules(self, since: float) -> list[str]:
        """Returns the names of the rules that have raised an exception from `since` on."""
        failed_at = {} if self._diagnosis is None else self._diagnosis.failed_at
        return [name for name, at in failed_at.items() if at >= since]

    def _event(self, episode: Episode) -> Event:
        clock, finding = self._broker.clock, episode.finding
        self.journal.wall_times.observe(clock.monotonic(), clock.wall_ms())
        began = round(self.journal.wall_times.of(episode.first), 3)
        state = began, finding.level, episode.count, episode.has_ended
        names = finding.group, finding.topic, finding.client
        return Event(episode.id, episode.rule, finding.text, *state, *names, episode.is_cured)

    def _report(self, episode: Episode) -> None:
        event = self._event(episode)
        if not is_unrelated_test_running():  # the line would appear in that test's caplog
            self._log(event)
        for listener in self.listeners:
            listener(event)

    @staticmethod
    def _log(event: Event) -> None:
        if not event.ended:
            # The log level ERROR is reserved for the broker's own failures.
            LOG.log(logging.INFO if event.level == "info" else logging.WARNING, "%s", directed_to_kit(event.text))
        else:
            LOG.info("%s", ending_line(event.text, is_resolved=event.resolved))


def _extents_of(copies: list[SavedCopy]) -> dict[str, Extent | None]:
    from pykbroker.broker.log.inspection.copy_content import extent_of

    return {copy.path: extent_of(copy) for copy in copies}


def _load_rules() -> Diagnosis:
    import pykbroker.broker.coordinator.services_loop  # noqa: F401 (the rules read the coordinators, which start on first use)
    from pykbroker.workbench.diagnostics.diagnosis import Diagnosis, all_rules

    return Diagnosis(all_rules())


def _load_querier() -> type[Querier]:
    from pykbroker.workbench.diagnostics.remote.queries_loop import Querier

    return Querier
