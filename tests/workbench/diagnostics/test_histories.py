"""Generates histories of correct clients. No front end may say something false, and a planted problem is reported.

The histories of one test share a cluster, its faults and its clock. Each draws its own steps from its own seed.
"""

import re
from collections import Counter
from contextlib import ExitStack, closing, contextmanager
from copy import copy
from functools import cached_property
from inspect import isgeneratorfunction
from itertools import filterfalse
from random import Random
from typing import NamedTuple
from unittest.mock import patch

import pytest

from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.timing.members import Members
from pykbroker.workbench.diagnostics.why_loop import Why
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.diagnostics.report import _Report, diagnose
from pykbroker.workbench.web.diagnostics.status import status
from tests.support.seeds import seeds
from tests.support.waiting import eventually
from tests.workbench.diagnostics import histories as step
from tests.workbench.diagnostics.histories import History
from tests.workbench.diagnostics.stepped_consumers import Processes, RealConsumer, SteppedConsumer

SETTINGS = {
    "pykbroker.kafka.sessions": False,  # a member whose process has ended is removed immediately
    "auto.leader.rebalance.enable": False,  # some planted problems need the leader to stay with the coordinator
}
FALSE_CLAIMS = re.compile(
    r"\bskip|\blos[est]\b|(began|started) at the end|past.the.end|past_end|beyond.end|starts_at_end"
    r"|[Rr]eset (its|the)|groups (reset|delete)|topics delete|broker-\d-why|sensor_.*neither wrote"
)
NOTHING = re.compile(r"receive[sd] nothing|has not fetched \d|fetched no(thing|ne)")
# After a long outage, this consumer does start at the end again. The list of clients says so, and advises nothing.
FOLLOWER = re.compile(r"  follower_\d\d ")
TAG = re.compile(r"(?<=[a-z])_\d\d")
TICK_SECONDS = 10
FETCHES_WITHOUT_A_MEMBER = 212655776  # a seed in which a connection that fetches fits two members


class Clients(NamedTuple):
    consumer_type: type
    histories: int  # on one cluster
    steps: tuple
    problems: tuple
    max_ticks: int  # until a problem is reported
    bystanders: tuple = ()


REAL = Clients(
    RealConsumer,
    3,
    (step.add_consumer, step.restart_consumer, step.pause_consumer, step.add_partition, step.abort_transaction),
    (step.skipped_records, step.idle_member, step.shared_group_id),
    100,  # a rebalance takes real time
)
SIMULATED = Clients(
    SteppedConsumer,
    10,  # a failed test's report lists ten problems
    (*REAL.steps, step.kill_consumer, step.lose_consumer, step.suspend_consumer),
    (
        *(*REAL.problems, step.stalled_member, step.member_that_never_fetches, step.misspelt_topic, step.no_commits),
        *(step.retry_loop, step.two_partitioners),
    ),
    15,
    (step.read_once, step.send_invalid_batch),
)


async def why(cluster, groups):
    """Returns the result of `why`, and that of `why GROUP` for each group. They share the slow list of clients."""
    report = _Report(cluster, None)
    result = await report.build()
    return result, {
        group: await status(cluster, group, result["events"], report._account, may_be_well=True) for group in groups
    }


async def cards(cluster):
    """Returns the page's cards of groups, and its readers without one. An offset is past the end in a second sample."""
    await cluster.part(Flow).picture(fresh=True)
    picture = await cluster.part(Flow).picture(fresh=True)
    lone = [client for clients in picture.lone_readers.values() for client in clients]
    return {name: [str(group.health), *group.rules] for name, group in picture.groups.items()}, lone


class Shown:
    """What the front ends show at one moment. Each is asked at most once."""

    def __init__(self, kafka, groups, capsys):
        self._kafka, self._groups, self._capsys = kafka, groups, capsys

    @cached_property
    def events(self):
        return self._kafka.events()

    @cached_property
    def why(self):
        return self._kafka._call(why, self._groups)

    @cached_property
    def report(self):
        return self._kafka.report().splitlines()

    @cached_property
    def timeout(self):
        with pytest.raises(TimeoutError) as timeout:
            self._kafka.wait_for_records("absent", timeout=0)
        return str(timeout.value).splitlines()

    def clients_of(self, group):
        return self._kafka._call(diagnose, group)["recent"]["lines"]

    @cached_property
    def cards(self):
        return self._kafka._call(cards)

    @cached_property
    def groups(self):
        assert main(["groups", "--bootstrap-server", self._kafka.bootstrap_servers]) == 0
        return self._capsys.readouterr().out.splitlines()


class World:
    """A cluster with its histories."""

    def __init__(self, kafka, seed, clients, capsys):
        self.kafka, self.clients, self.capsys = kafka, clients, capsys
        self.ids = list(range(1, len(kafka.bootstrap_servers.split(",")) + 1))
        self.seed, self.random = seed, Random(f"{seed} {self.ids}")
        self.histories, self.done = [], Counter()

    @contextmanager
    def within(self, history):
        try:
            yield
        except Exception as error:
            error.add_note(f"This happened in the history {history.tag}.")
            raise

    def note(self, name, *histories):
        self.done[name] += 1
        for history in histories:
            history.steps.append(name)

    # Invariant 1: nothing false

    def run_harmless_steps(self):
        faults, steps = [self.restart, self.crash], self.clients.steps
        if self.clients is SIMULATED and self.seed % 4 == 1:
            faults = [self.long_outage, self.crash]
        if len(self.ids) > 1:
            faults, steps = [self.one_down, self.two_down, self.move_coordinator], (*steps, step.move_leader)
        quick, plans = [each for each in steps if not isgeneratorfunction(each)], {}
        for number, history in enumerate(self.histories):
            random, fixed = history.random, steps[number % len(steps) :: len(self.histories)]  # so each kind occurs
            plan = [*fixed, *random.choices(steps, k=len(faults) - len(fixed))]
            random.shuffle(plan)
            plans[history] = [[*random.choices(quick, k=random.randint(0, 1)), last] for last in plan]
            with self.within(history):
                history.catch_up()
        for fault in self.random.sample(faults, len(faults)):
            self.note(fault.__name__, *self.histories)
            fault()
            self.read_everything()
            # The check is slow, so each round has one. The broker then still knows of the fault, or of the steps.
            if is_early := self.random.random() < 0.3:
                self.check()
            self.run_own_steps({history: plan.pop() for history, plan in plans.items()})
            if not is_early:
                self.run_bystanders()
            self.read_everything()
            if not is_early:
                self.check()
        assert {each.__name__ for each in (*faults, *steps)} <= set(self.done)

    def run_own_steps(self, chosen):
        waiting = {}
        for history, steps in chosen.items():
            with self.within(history):
                for happen in steps:
                    self.note(happen.__name__, history)
                    if (rest := happen(history)) is not None:
                        next(waiting.setdefault(history, rest))
                    history.poll()
        self.kafka.clock.advance(seconds=50)
        for history, rest in waiting.items():
            with self.within(history):
                next(rest, None)

    def run_bystanders(self):
        for happen in self.clients.bystanders:
            history = Random(f"{self.seed} {self.done[happen.__name__]} {happen.__name__}").choice(self.histories)
            with self.within(history):
                self.note(happen.__name__, history)
                happen(history)

    def long_outage(self):
        """The broker is down for longer than a session, so the running consumers come back as new members."""
        with closing(step.follow_without_commits(self.random.choice(self.histories))) as follower:
            consumers = [follower, *(each for history in self.histories for each in history.consumers)]
            self.random.choice([self.restart, self.crash])()
            for history in self.histories:  # the list of clients has each member's own reads
                history.started += map(copy, history.consumers)
            for consumer in consumers:
                consumer.give_up_session()
            for _ in range(2):  # the earlier members expire in the second period
                for consumer in consumers:
                    eventually(consumer.step)
                with patch.object(Members, "postpone"):  # the kit would wait for them to reconnect
                    self.kafka.clock.advance(seconds=25)
            eventually(lambda: follower.step() and follower.fetched)
            self.read_everything()
            self.kafka.clock.advance(seconds=TICK_SECONDS)
            self.check(other_groups=[follower.group])
            follower.leave()

    def restart(self):
        self.kafka.stop()
        self.kafka.start()

    def crash(self):
        self.kafka.kill()
        self.kafka.start()

    def one_down(self):
        self.random.choice([self.kafka.stop, self.kafka.kill])(self.random.choice(self.ids))
        if self.random.random() < 0.5:
            self.read_everything()
            self.check()
        self.kafka.start()

    def two_down(self):
        for broker in self.random.sample(self.ids, 2):
            self.kafka.kill(broker)
        for history in self.histories:
            history.poll()
        self.check(is_available=False)
        self.kafka.start()

    def move_coordinator(self):
        self.kafka.move_coordinator(self.histories[0].group)  # the kit's groups have one coordinator

    def read_everything(self):
        for history in self.histories:
            with self.within(history):
                mode = history.random.choice(["idle", "idle", "idle", "behind", "behind", "idle, then behind"])
                history.steps[-1] += f" ({mode})"
                if "idle" in mode:  # the consumers come back while there is nothing to read
                    history.catch_up()
                if "behind" in mode:
                    history.write()
                    history.catch_up()

    def check(self, is_available=True, other_groups=()):
        names, by_tag = [history.group for history in self.histories], {each.tag: each for each in self.histories}
        now = Shown(self.kafka, [*names, *other_groups], self.capsys)
        (result, statuses), (by_group, lone_readers) = now.why, now.cards
        shown = {
            "why": [*(event["text"] for event in result["events"]), *result["cluster"], *result.get("notes", ())],
            "the report": now.report,
            "the page": [f"{name}: {card}" for name, card in by_group.items()] + lone_readers,
        }
        shown["why"] += [line for each in statuses.values() for line in each.about + each.related]
        if is_available:
            shown["groups"] = now.groups
            for front_end, lines in shown.items():  # a limit on the length must not hide a history from the check
                assert all(name in "\n".join(lines) for name in names), (front_end, lines)
        wrong = []
        for front_end, lines in shown.items():
            for line in filterfalse(FOLLOWER.match, lines):
                may_wait = not is_available or not all(by_tag[tag].have_all_received for tag in TAG.findall(line))
                if FALSE_CLAIMS.search(line) or (NOTHING.search(line) and not may_wait):
                    wrong.append(f"{front_end}: {line}")
        for event in now.events:
            named = [by_tag[tag] for tag in TAG.findall(f"{event.group} {event.topic} {event.client}")]
            # The clock may have jumped before a real client has reconnected to its coordinator.
            is_late = self.clients is REAL and event.rule == "dead_member"
            is_true = event.rule == "dead_member" and event.level == "info" and self.done["long_outage"]  # it waits
            if not (is_late or is_true or any(event.rule in history.true_rules for history in named)):
                wrong.append(f"the rule {event.rule}: {event.text}")
        assert not wrong, "\n".join(["These statements are false:", *wrong])

    # Invariant 2: a planted problem is reported

    def run_problems(self):
        problems, running = self.clients.problems, {}
        for number, history in enumerate(self.histories):
            problem = problems[(self.seed + number) % len(problems)]
            self.note(problem.__name__, history)
            running[history] = self.follow(history, problem)
        awaited = dict.fromkeys(running)
        while running:
            groups = [expected.group + history.tag for history, expected in awaited.items() if expected]
            now = Shown(self.kafka, groups, self.capsys)
            gaps = {history: expected and missing(history, expected, now) for history, expected in awaited.items()}
            awaited = {}
            for history, gap in gaps.items():
                with self.within(history):
                    try:
                        awaited[history] = running[history].send(gap)
                    except StopIteration:
                        del running[history]
            if running:
                self.kafka.clock.advance(seconds=TICK_SECONDS)
        assert {each.__name__ for each in problems} <= set(self.done)
        assert self.done["reported"] == len(self.histories)

    def follow(self, history, problem):
        """Yields what it expects after the next tick, and is sent the result of missing()."""
        for expected in problem(history):
            for _ in range(self.clients.max_ticks):
                if expected and expected.writes:
                    history.write()
                history.poll()
                if not (gap := (yield expected)):
                    break
            else:
                raise AssertionError(f"{expected} is missing in {gap}")
        self.note("reported")
        while history.consumers:
            history.consumers.pop().leave()


def missing(history, expected, now):
    """Returns the first front end that lacks the problem, with what it shows. Returns None if all have it."""
    group = expected.group + history.tag
    if expected.rule is None:
        shown = {"why": now.clients_of(group), "the report": now.report, "a timeout": now.timeout}
        return next((each for each in shown.items() if not any(expected.words in line for line in each[1])), None)
    found = [each for each in now.events if (each.rule, each.group, each.ended) == (expected.rule, group, False)]
    if expected.level == "over":
        return ("the ended events", found) if found else None
    if not any(expected.words in each.text and each.level == expected.level for each in found):
        return "the events", [each for each in now.events if history.tag in each.text]
    texts = [event["text"] for event in now.why[1][group].events]
    if not any(expected.words in text and "enable.auto.commit" not in text for text in texts):
        return "why", texts
    texts = [line for line in now.report if line.startswith("why: ")]
    if not any(expected.words in text and history.tag in text for text in texts):
        return "the report", texts
    if expected.level != "info" and expected.rule not in (card := now.cards[0][group]):
        return "the page", card
    # `groups` shows no other of these problems.
    if expected.rule == "idle_member" and not any(group in each and "without a part" in each for each in now.groups):
        return "groups", now.groups
    return None


def run(seed, brokers, clients, monkeypatch, capsys):
    processes = Processes(monkeypatch)
    if seed % 3:  # a broker forgets its clients at a restart, as it does in a process of its own
        monkeypatch.setattr(Why, "continue_account", lambda *_: None)
    with KafkaBroker(brokers=brokers, settings=SETTINGS) as kafka, ExitStack() as stack:
        world = World(kafka, seed, clients, capsys)
        try:
            for number in range(clients.histories):
                random = Random(f"{seed} {brokers} {number}")
                history = History(kafka, f"_{number:02}", random, clients.consumer_type, processes)
                world.histories.append(stack.enter_context(closing(history)))
            world.run_harmless_steps()
            world.run_problems()
        except Exception as error:
            error.add_note(f"Repeat the seed {seed} with PYKBROKER_SEEDS={seed}-{seed + 1}. The steps so far were:")
            for history in world.histories:
                error.add_note(f"{history.tag}: {'; '.join(history.steps)}")
            raise


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*seeds(16), FETCHES_WITHOUT_A_MEMBER])
def test_ten_histories_on_one_broker(seed, monkeypatch, capsys):
    run(seed, 1, SIMULATED, monkeypatch, capsys)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_ten_histories_on_three_brokers(seed, monkeypatch, capsys):
    run(seed, 3, SIMULATED, monkeypatch, capsys)


@pytest.mark.full
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("seed", seeds(2))
def test_three_histories_of_real_clients(seed, brokers, monkeypatch, capsys):
    run(seed, brokers, REAL, monkeypatch, capsys)
