"""Finds the rules and runs them on the journal's events. Does no I/O."""

import logging
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from importlib import import_module
from itertools import chain
from math import inf

from pykbroker.ids import COMMAND_CLIENT_IDS
from pykbroker.isolation.unpatched import real_os
from pykbroker.workbench.diagnostics import rules
from pykbroker.workbench.diagnostics.bugs_loop import REPORTED_SECONDS
from pykbroker.workbench.diagnostics.clients.samples import note_sample
from pykbroker.workbench.diagnostics.episodes import Episodes
from pykbroker.workbench.diagnostics.positions import PositionRule, Positions
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import CheckResults, Facts
from pykbroker.workbench.diagnostics.remote.strangers import Strangers
from pykbroker.workbench.diagnostics.requests import Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import SampledFetch, View

LOG = logging.getLogger("pykbroker.why")
_ACCOUNT = "recent_clients"  # takes the place of a rule's name if a sample cannot be added to the account
_MAX_LATEST_FETCHES = 100  # each has up to 500 partitions


@cache
def all_rules() -> list[type[Rule]]:
    """Imports and returns all rule classes. Call it in a worker thread, because importing blocks."""
    modules = map(import_module, _module_names(rules.__path__[0], rules.__name__))
    return [
        kind
        for module in modules
        for kind in vars(module).values()
        if isinstance(kind, type) and issubclass(kind, Rule) and kind.__module__ == module.__name__
    ]


def _module_names(folder: str, package: str) -> Iterator[str]:
    """Yields the names of all modules in a package. pkgutil would find none while a test mocks os.listdir."""
    for entry in sorted(real_os.scandir(folder), key=lambda entry: entry.name):
        name = entry.name.removesuffix(".py").removesuffix(".pyc")
        if name.isidentifier() and not name.startswith("__"):
            if entry.is_dir():
                yield from _module_names(entry.path, f"{package}.{name}")
            elif name != entry.name:
                yield f"{package}.{name}"


def rule_names() -> list[str]:
    return list(map(_name_of_class, all_rules()))


def name_of(rule: Rule) -> str:
    return _name_of_class(type(rule))


def _name_of_class(kind: type[Rule]) -> str:
    return kind.__module__.rpartition(".")[2]


class Diagnosis:
    def __init__(self, kinds: Iterable[type[Rule]]) -> None:
        self._rules = [kind() for kind in kinds]
        self.episodes = Episodes({name_of(rule): rule.CAUSED_BY for rule in self._rules})
        self._subscribers: dict[object, list[Rule]] = defaultdict(
            list
        )  # the subscribed rules, by API key or event type
        self.failed_at: dict[str, float] = {}  # when each rule has last raised an exception, by name
        self._logged_at: dict[str, float] = {}
        self._latest_fetches: Recent[Peer, SampledFetch] = Recent(_MAX_LATEST_FETCHES)
        self.facts = Facts()
        self._strangers = Strangers()
        positions = Positions()
        for rule in self._rules:
            if isinstance(rule, PositionRule):
                rule.positions = positions
            for kind in (*rule.APIS, *rule.EVENTS):
                self._subscribers[kind].append(rule)

    def play(self, events: Iterable[tuple[float, object]], view: View) -> Iterator[None]:
        """Passes the events to the rules, then runs each rule's sweep. Yields often so that other tasks can run."""
        now, view.latest_fetches = view.now, self._latest_fetches
        view.facts, view.strangers = self.facts, self._strangers
        for view.now, event in chain(events, self._remote_events(now)):
            self.deliver(event, view)
            yield
        view.now = now
        for rule in self._rules:
            self._run(name_of(rule), rule.sweep, view, is_state=True)
            yield

    def deliver(self, event: object, view: View) -> None:
        request = event.sampled_request if isinstance(event, SampledResponse) else event
        if isinstance(request, SampledRequest) and request.history is not None:
            view.sampled[request.peer] = request.history
        if isinstance(event, SampledResponse):
            self._run(_ACCOUNT, partial(_note_sample, event), view, is_state=False)
        kind = event.key if isinstance(event, (SampledRequest, SampledResponse)) else type(event)
        for rule in self._subscribers[kind]:
            self._run(name_of(rule), partial(_deliver, rule, event), view, is_state=False)

    def _remote_events(self, now: float) -> Iterator[tuple[float, object]]:
        for identified in self._strangers.identify(self.facts):
            yield now, identified
        yield now, CheckResults()

    def _run(self, name: str, step: Callable[[View], Findings], view: View, *, is_state: bool) -> None:
        try:
            for result in step(view):
                self.episodes.take(name, _as_note_if_shown(result), view.now, is_state=is_state)
        except Exception:  # a bug in a rule must not stop the broker
            # It is logged just often enough to stay reported.
            if view.now - self._logged_at.get(name, -inf) >= REPORTED_SECONDS / 2:
                self._logged_at[name] = view.now
                LOG.exception("The rule %s has a bug", name)
            self.failed_at[name] = view.now


def _as_note_if_shown(result: Finding | Over) -> Finding | Over:
    """Makes an error of our own command a note. Its user has seen it, but the rule may know more about the cause."""
    if isinstance(result, Finding) and result.level == "error" and result.client in COMMAND_CLIENT_IDS:
        return result._replace(level="info")
    return result


def _note_sample(sampled: SampledResponse, view: View) -> Findings:
    note_sample(sampled, view)
    return ()


def _deliver(rule: Rule, event: object, view: View) -> Findings:
    if isinstance(event, SampledRequest):
        return rule.on_request(event, view)
    if isinstance(event, SampledResponse):
        return rule.on_response(event, view)
    return rule.on_event(event, view)
