"""Builds the response of GET /api/why."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.events import events_by_broker, merged_events
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.reachability import absence_note
from pykbroker.workbench.admin.recent_clients import MAX_CLIENTS, account
from pykbroker.workbench.admin.report import shortened
from pykbroker.workbench.diagnostics.clients import layout
from pykbroker.workbench.diagnostics.clients.model import Account
from pykbroker.workbench.diagnostics.clients.throttles import describe_throttled
from pykbroker.workbench.diagnostics.event import BUG_RULE, OUT_OF_SYNC_RULE
from pykbroker.workbench.diagnostics.merging import EventFields
from pykbroker.workbench.web.diagnostics.cluster_state import ClusterState, cluster_state
from pykbroker.workbench.web.diagnostics.missing_files import missing_files
from pykbroker.workbench.web.diagnostics.notes import (
    early_rebalance_note,
    failed_checks,
    rebalanced_early,
    saved_metadata,
    stray_partitions,
    unused_volume,
)
from pykbroker.workbench.web.diagnostics.obstacles import fault_notes, group_notes, replica_notes
from pykbroker.workbench.web.diagnostics.status import status
from pykbroker.workbench.web.diagnostics.topic_sample import (
    TopicSample,
    describe_sample,
    mixed_formats_note,
    read_sample,
)
from pykbroker.workbench.web.messages import HttpError
from pykbroker.workbench.web.port import LOG
from pykbroker.workbench.web.statuses import status_of

_LEVELS = ("error", "warning", "info")


class _Checks:
    """Keeps a bug in one check of the report from hiding the results of the others."""

    def __init__(self) -> None:
        self.has_crashed = False

    @contextmanager
    def of(self, subject: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            if status_of(error) is not None:
                raise
            LOG.exception("The check of %s for the command why failed", subject)
            self.has_crashed = True


class _Report:
    """The result of `pykbroker why`, built in steps. `name` limits it to a group, a topic or a client.

    `obstacles` may explain why nothing happens, and `hints` are other notes. `missing` has the files that are gone.
    """

    def __init__(self, cluster: Cluster, name: str | None) -> None:
        self._cluster, self._name, self._checks = cluster, name, _Checks()
        self._state = ClusterState([], {}, [])
        self._absent: list[int] = []
        self._events: list[EventFields] = []
        self._account: Account | None = None
        self._sample: TopicSample | None = None
        self._obstacles = fault_notes(cluster)
        self._unchecked: list[str] = []
        self._missing: list[str] = []
        self._hints = [unused_volume()]

    async def build(self) -> dict[str, Any]:
        if not await self._check_nodes():
            return self._result([], [])
        with self._checks.of("the clients"):
            self._account = await account(self._cluster, without=self._absent)
        if not self._absent:  # an absent broker would delay each further call by another timeout
            await self._check_rules_and_replicas()
            await self._check_groups()
        self._check_quotas()
        if set(self._absent).isdisjoint(self._cluster.brokers.ids):
            await self._check_files()
        about, similar = await self._describe_name()
        if self._checks.has_crashed:
            await self._add_own_bugs()
        return self._result(about, similar)

    async def _check_nodes(self) -> bool:
        """Returns False if no broker is serving, and an event says why."""
        brokers, by_broker = self._cluster.brokers, await events_by_broker(self._cluster, sweep=True)
        serving = [number for number in brokers.ids if number in by_broker and by_broker[number].is_serving]
        events = [event for event in merged_events(by_broker) if not event["ended"]]
        if serving:
            with self._checks.of("the nodes"), suppress(BrokerUnavailable):
                self._state = await brokers.call(serving[0], cluster_state, brokers.ids)
                self._hints.append(await brokers.call(serving[0], absence_note))
        elif not events:
            raise HttpError(409, "no broker is available at the moment")
        self._absent = sorted([*(number for number in brokers.ids if number not in serving), *self._state.absent])
        # The check's text is more recent than the event's.
        self._events = [event | {"text": self._state.problems.get(event["rule"], event["text"])} for event in events]
        self._events.sort(key=lambda event: _LEVELS.index(event["level"]))
        return bool(serving)

    async def _check_rules_and_replicas(self) -> None:
        brokers = self._cluster.brokers
        self._unchecked = [note for notes in (await brokers.call_all(failed_checks)).values() for note in notes]
        if all(event["rule"] != OUT_OF_SYNC_RULE for event in self._events):
            with self._checks.of("the replicas"):
                lagging, wrong_address = await brokers.call_any(replica_notes)
                if wrong_address or self._obstacles:
                    self._obstacles += filter(None, [*lagging, wrong_address])
                else:  # every restart has such replicas, so only the rule out_of_sync may call them a problem
                    self._hints += lagging

    async def _check_groups(self) -> None:
        with self._checks.of("the groups"):
            self._obstacles += await group_notes(self._cluster, self._name)
            by_coordinator = await self._cluster.brokers.call_all(rebalanced_early, self._name)
            if self._account is not None:
                early = [group for groups in by_coordinator.values() for group in groups]
                self._hints.append(early_rebalance_note(early, self._account))

    def _check_quotas(self) -> None:
        if self._account is not None:
            shown = self._account.about(self._name) if self._name else self._account
            self._obstacles += shortened([describe_throttled(client, shown.now) for client in shown.throttled])

    async def _check_files(self) -> None:
        with self._checks.of("the files"):
            self._missing = list(filter(None, (await self._cluster.brokers.call_all(missing_files)).values()))
            for note in (stray_partitions, saved_metadata):
                self._hints += (await self._cluster.brokers.call_all(note)).values()

    async def _describe_name(self) -> tuple[list[str], list[str]]:
        """Keeps only the events of the name. Returns its descriptions, and similar names if it is unknown."""
        if self._name is not None:
            has_doubts = self._absent or self._obstacles or self._unchecked or self._missing or self._checks.has_crashed
            may_be_well = not has_doubts and "no_controller" not in self._state.problems
            with self._checks.of(words.name(self._name)):
                found = await status(self._cluster, self._name, self._events, self._account, may_be_well=may_be_well)
                # The cause of a broker's stop concerns every name.
                self._events = [each for each in self._events if each in found.events or each["broker"] in self._absent]
                self._hints += found.related
                if found.is_topic and not self._absent:
                    await self._sample_topic(self._name)
                return found.about, found.similar
        return [], []

    async def _sample_topic(self, name: str) -> None:
        with self._checks.of("the records"):
            try:
                self._sample = await read_sample(self._cluster, name)
                self._hints.append(self._sample and mixed_formats_note(name, self._sample))
            except Exception as error:
                if status_of(error) is None:
                    raise
                self._hints.append(f"No records of {words.name(name)} were sampled: {error}")

    async def _add_own_bugs(self) -> None:
        latest = merged_events(await events_by_broker(self._cluster, sweep=True))
        bugs = [event for event in latest if event["rule"] == BUG_RULE and not event["ended"]]
        self._events = bugs + [event for event in self._events if event["rule"] != BUG_RULE]

    def _result(self, about: list[str], similar: list[str]) -> dict[str, Any]:
        reported = {event["rule"] for event in self._events}
        problems = [*self._missing, *(text for rule, text in self._state.problems.items() if rule not in reported)]
        optional = {
            "obstacles": self._obstacles,
            "failed_checks": self._unchecked,
            "notes": list(filter(None, [*self._obstacles, *self._unchecked, *self._hints])),
            "partial": _partial_notice(self._cluster, self._state.voters),
            "recent": self._account and _recent(self._account, self._name),
            "sample": self._sample and {**to_json(self._sample), "text": describe_sample(self._sample)},
        }
        return {
            "events": self._events,
            "about": about,
            "absent_brokers": self._absent,
            "similar": similar,
            "cluster": problems,
            **{key: value for key, value in optional.items() if value},
        }


async def diagnose(cluster: Cluster, name: str | None) -> dict[str, Any]:
    return await _Report(cluster, name).build()


def _recent(whole: Account, name: str | None) -> dict[str, Any]:
    """Returns the account as JSON, with the `heading` and the `lines` that the command prints."""
    shown = whole.about(name) if name else whole
    lines = list(layout.lines(shown, MAX_CLIENTS if name else layout.ONE_SCREEN))
    heading = layout.heading(shown) if shown.clients or not name else ""
    return {**to_json(shown._replace(clients=shown.clients[:MAX_CLIENTS])), "heading": heading, "lines": lines}


def _partial_notice(cluster: Cluster, voters: list[int]) -> str:
    """Names the nodes whose diagnoses and exceptions the report lacks. Returns an empty text if there are none."""
    controllers = set(voters).difference(cluster.brokers.ids, cluster.other_brokers)
    if cluster.controller is not None or not controllers:
        return cluster.partial_notice
    named = f"controller{'s' if len(controllers) > 1 else ''} {words.names(map(str, controllers))}"
    return f"{cluster.partial_notice} Exceptions on the separate {named} appear only in the log there.".lstrip()
