"""Operations that return the brokers' diagnoses."""

import os
from typing import NamedTuple

import trio

from pykbroker.text.near_names import closest
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.recent_clients import clients_that_went_back
from pykbroker.workbench.admin.timing.timeouts import wait_for
from pykbroker.workbench.diagnostics.bugs_loop import has_unowned_bugs
from pykbroker.workbench.diagnostics.event import Event, has_stopped_broker
from pykbroker.workbench.diagnostics.merging import EventFields, Merger


class BrokerEvents(NamedTuple):
    """`incarnation` changes when the broker restarts, because the ids of its events may then begin again at 1.

    `earlier` has the events from before those restarts that its process has outlived.
    """

    incarnation: str
    is_serving: bool
    events: list[Event]
    earlier: list[Event]


class _Incarnation:
    """Identifies one run of a broker. Wakes the waiting operations whenever the broker reports a diagnosis."""

    def __init__(self, local: LocalBroker) -> None:
        self.id = os.urandom(8).hex()
        local.broker.why.listeners.append(lambda _: local.changed())


@broker_call(timeout=10.0, when_stopped=True)
async def broker_events(local: LocalBroker, sweep: bool) -> BrokerEvents:
    """Returns the recently reported problems and the current ones.

    If `sweep` is true, runs the diagnostic rules first.
    """
    why, incarnation = local.broker.why, local.part(_Incarnation)
    if sweep and local.is_serving:
        # The rules must not be cancelled, because the events that they have taken from the journal would be lost.
        with trio.CancelScope(shield=True):
            await why.sweep()
    by_id = {event.id: event for event in (*why.events(), *why.open_events()) if event.id}
    own = [event if local.is_serving else _after_stop(event) for event in by_id.values()]
    return BrokerEvents(incarnation.id, local.is_serving, own, why.earlier_events)


def _after_stop(event: Event) -> Event:
    """Ends an event, because a stopped broker sees nothing. A full disk stays open, because it has caused the stop."""
    return event if has_stopped_broker(event) else event._replace(ended=True)


async def events_by_broker(cluster: Cluster, *, sweep: bool) -> dict[int, BrokerEvents]:
    if has_unowned_bugs():
        await cluster.hand_over_bugs()
    by_broker = await cluster.brokers.call_all(broker_events, sweep)
    for number, causes in cluster.stop_causes().items():
        if (own := by_broker.get(number)) is None or not (own.is_serving or own.events):
            by_broker[number] = BrokerEvents(f"stopped {number}", is_serving=False, events=causes, earlier=[])
    return by_broker


def news_of(merger: Merger, by_broker: dict[int, BrokerEvents]) -> list[EventFields]:
    """Returns the events that have begun or ended."""
    events = [
        (own.incarnation, event._asdict() | {"broker": number})
        for number, own in by_broker.items()
        for event in own.events
    ]
    return merger.take_all(sorted(events, key=lambda pair: float(pair[1]["time"])))


def merged_events(by_broker: dict[int, BrokerEvents]) -> list[EventFields]:
    news_of(merger := Merger(), by_broker)
    return merger.events()


def history(by_broker: dict[int, BrokerEvents]) -> list[EventFields]:
    """Returns the merged events, including those from before a restart."""
    return merged_events({number: own._replace(events=own.earlier + own.events) for number, own in by_broker.items()})


async def _all_events(cluster: Cluster, *, sweep: bool) -> list[Event]:
    merged = history(await events_by_broker(cluster, sweep=sweep))
    return [Event(*(event[name] for name in Event._fields)) for event in merged]


@operation
async def events(cluster: Cluster) -> list[Event]:
    """Returns the problems that the brokers have diagnosed, the newest last."""
    return await _all_events(cluster, sweep=True)


@operation
async def wait_for_event(cluster: Cluster, rule: str, *, timeout: float | None = None) -> Event:
    """Returns the first event of this rule, as soon as a broker has reported one. Raises TimeoutError."""

    async def find() -> Event | None:
        return next((event for event in await _all_events(cluster, sweep=False) if event.rule == rule), None)

    await events(cluster)
    return await wait_for(cluster, find, lambda: _explain_missing_event(rule), timeout)


def _explain_missing_event(rule: str) -> str:
    from pykbroker.workbench.diagnostics.diagnosis import rule_names

    if rule in rule_names():
        return f"the rule {rule} has reported no event"
    near = closest(rule, rule_names())
    advice = f"did you mean {near[0]}?" if near else "`pykbroker help reference-rules` lists them"
    return f"there is no rule {rule}: {advice}"


@operation
async def reasons(cluster: Cluster) -> list[str]:
    """Returns the current problems, as the message of a timed-out wait lists them."""
    return [*await cluster.reasons(), *await clients_that_went_back(cluster)]
