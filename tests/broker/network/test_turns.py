"""Turn scheduling: the client with the least usage goes next, none starves, and a pass lasts about one time slice."""

from random import Random
from typing import Any

import pytest

from pykbroker.broker.network.turns import HALF_LIFE, MAX_PASSES, MAX_TURN, SLICE, TURN, Account, Turns


class Simulation:
    """Simulates the scheduler in virtual time. Each turn takes the `seconds` of its client."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.turns: Turns[Any] = Turns()
        self.served: list[str] = []

    def newcomer(self, name: str, seconds: float) -> Client:
        return Client(self.now, name, seconds)

    def play_pass(self) -> list[Client]:
        """Runs one pass and returns the clients that had a turn."""
        done = []
        self.turns.begin_pass(self.now)
        while (client := self.turns.next(self.now)) is not None:
            self.now += client.seconds
            self.turns.took(client, client.seconds, self.now)
            self.served.append(client.name)
            done.append(client)
        return done

    def load(self, clients: list[Client], seconds: float) -> None:
        """Runs passes for `seconds`. Each client requests a new turn as soon as it has had one."""
        end = self.now + seconds
        while self.now < end:
            for client in self.play_pass():
                self.turns.ask(client)


class Client(Account):
    def __init__(self, now: float, name: str, seconds: float) -> None:
        super().__init__(now)
        self.name = name
        self.seconds = seconds


def loaded(count: int, seconds: float = SLICE) -> tuple[Simulation, list[Client]]:
    simulation = Simulation()
    busy_clients = [simulation.newcomer(f"loader {number}", seconds) for number in range(count)]
    for loader in busy_clients:
        simulation.turns.ask(loader)
    simulation.load(busy_clients, 3.0)
    return simulation, busy_clients


def test_light_client_goes_first_however_many_busy_clients_there_are() -> None:
    for count in (1, 16, 40):
        simulation, busy_clients = loaded(count)
        neighbour = simulation.newcomer("neighbour", 0.0001)
        for _ in range(50):
            simulation.turns.ask(neighbour)
            assert simulation.play_pass()[0] is neighbour
            simulation.load(busy_clients, 0.01)


def test_quick_responses_are_sent_before_a_slow_turn_begins() -> None:
    simulation, _ = loaded(1, seconds=0.02)
    simulation.turns.ask(quick := simulation.newcomer("quick", 0.0001))
    assert simulation.play_pass() == [quick]
    assert [client.name for client in simulation.play_pass()] == ["loader 0"]


def test_a_client_that_needs_its_whole_turn_has_a_pass_of_its_own() -> None:
    simulation, _ = loaded(2, seconds=1.01 * TURN)
    simulation.turns.ask(quick := simulation.newcomer("quick", TURN / 100))
    assert simulation.play_pass() == [quick]
    assert [len(simulation.play_pass()) for _ in range(2)] == [1, 1]


def test_short_turns_share_one_pass() -> None:
    simulation, (busy,) = loaded(1, seconds=TURN / 10)
    simulation.turns.ask(newcomer := simulation.newcomer("new", TURN / 10))
    assert simulation.play_pass() == [newcomer, busy]


def test_a_pass_ends_with_its_slice() -> None:
    simulation = Simulation()
    for number in range(1000):
        simulation.turns.ask(simulation.newcomer(str(number), SLICE / 50))
    started = simulation.now
    assert 45 <= len(simulation.play_pass()) <= 51
    assert simulation.now - started < 1.1 * SLICE


def test_tasks_resumed_per_pass_are_limited_by_their_expected_time() -> None:
    simulation = Simulation()
    clients = [simulation.newcomer(str(number), 0.00001) for number in range(1000)]

    def play_pass() -> int:
        count = 0
        simulation.turns.begin_pass(simulation.now)
        while (client := simulation.turns.next(simulation.now)) is not None:
            simulation.now += client.seconds
            simulation.turns.took(client, client.seconds, simulation.now, goes_on=True)
            client.record_step(SLICE / 2, simulation.now)
            count += 1
        return count

    for client in clients:
        simulation.turns.ask(client)
    assert play_pass() < 20  # from the default estimate
    while len(simulation.turns):
        play_pass()
    for client in clients:
        simulation.turns.ask(client)
    assert play_pass() <= 3  # from the measured times


def test_busy_clients_get_equal_time_whatever_their_request_cost() -> None:
    simulation = Simulation()
    heavy, light = simulation.newcomer("heavy", 5 * SLICE), simulation.newcomer("light", SLICE / 2)
    simulation.turns.ask(heavy)
    simulation.turns.ask(light)
    simulation.load([heavy, light], 5.0)
    ratio = simulation.served.count("light") / simulation.served.count("heavy")
    assert 7 < ratio < 13


def test_stream_of_new_clients_does_not_starve_a_busy_client() -> None:
    simulation, (loader,) = loaded(1)
    started = simulation.now
    while "loader 0" not in simulation.served[-50:] or simulation.now == started:
        while len(simulation.turns) < 50:
            simulation.turns.ask(simulation.newcomer("new", SLICE))
        simulation.served.clear()
        simulation.play_pass()
        assert simulation.now - started < 20 * HALF_LIFE
    assert loader.rank > 0


def longest_waits(simulation: Simulation, clients: list[Client], descheduled: float) -> dict[str, int]:
    """Returns the most passes that each client waited. One turn in a hundred lasts `descheduled` seconds longer."""
    random = Random(1)
    costs = {client: client.seconds for client in clients}
    served_in, longest = dict.fromkeys(clients, 0), {}
    for client in clients:
        simulation.turns.ask(client)
    for number in range(1, 601):
        for client in simulation.play_pass():
            served_in[client] = number
            client.seconds = costs[client] + descheduled * (random.random() < 0.01)
            simulation.turns.ask(client)
        for client in clients:
            longest[client.name] = max(longest.get(client.name, 0), number - served_in[client])
    return longest


@pytest.mark.parametrize("descheduled", [0.0, 0.05, 10.0])
def test_long_pipeline_among_many_busy_clients_waits_a_bounded_number_of_passes(descheduled: float) -> None:
    simulation = Simulation()
    pipeline = simulation.newcomer("pipeline", 20 * TURN)
    pipeline.charge(2.0, simulation.now)
    clients = [pipeline, *(simulation.newcomer(str(number), TURN / 4) for number in range(40))]
    longest = longest_waits(simulation, clients, descheduled)
    assert max(longest.values()) <= MAX_PASSES + 2 * len(clients)
    if not descheduled:
        assert longest["pipeline"] <= MAX_PASSES + 2


@pytest.mark.parametrize("queued", [1, 50], ids=["trickle", "backlog"])
def test_stream_of_small_requests_leaves_a_long_pipeline_a_share_of_the_time(queued: int) -> None:
    simulation, (pipeline,) = loaded(1, seconds=1.1 * TURN)
    simulation.served.clear()
    started = simulation.now
    for _ in range(300):
        while len(simulation.turns) <= queued:
            simulation.turns.ask(simulation.newcomer("small", TURN / 5))
        if pipeline in simulation.play_pass():
            simulation.turns.ask(pipeline, is_cut_off=True)
    assert 0.2 < simulation.served.count(pipeline.name) * pipeline.seconds / (simulation.now - started) < 0.55


def test_overdue_clients_delay_a_light_client_by_at_most_one_pass() -> None:
    simulation, busy_clients = loaded(3 * MAX_PASSES)
    for _ in range(50):
        simulation.turns.ask(neighbour := simulation.newcomer("neighbour", 0.0001))
        served = simulation.play_pass() + simulation.play_pass()
        served.remove(neighbour)
        for client in served:
            simulation.turns.ask(client)
        simulation.load(busy_clients, SLICE / 2)


def test_past_usage_decays() -> None:
    simulation, (loader,) = loaded(1)
    assert simulation.play_pass() == [loader]
    simulation.now += 20 * HALF_LIFE
    newcomer = simulation.newcomer("new", SLICE)
    simulation.turns.ask(newcomer)
    simulation.turns.ask(loader)
    assert simulation.play_pass()[0] is loader


def test_a_clock_that_was_set_back_does_no_harm() -> None:
    account = Account(100_000.0)
    account.charge(SLICE, 100_000.0)
    account.charge(SLICE, 5.0)
    assert account.rank < 5.0 / HALF_LIFE + 10


@pytest.mark.parametrize(("round_seconds", "allowance"), [(0.0, TURN), (0.004, 0.0041), (1.0, MAX_TURN)])
def test_overtaken_pipeline_gets_one_turn_as_long_as_the_time_that_it_lost(round_seconds, allowance):
    turns, now = Turns(), 1000.0
    pipeline = Account(now)
    turns.took(pipeline, TURN / 20, now)
    pipeline.charge(1.0, now)
    turns.ask(pipeline, is_cut_off=True)
    turns.ask(light := Account(now))
    turns.begin_pass(now)
    assert turns.next(now) is light
    now += round_seconds + 0.0001
    turns.ask(Account(now))
    turns.begin_pass(now)
    assert turns.next(now) is pipeline
    assert pipeline.allowance == pytest.approx(allowance)
    turns.took(pipeline, pipeline.allowance, now)
    assert pipeline.allowance == TURN
