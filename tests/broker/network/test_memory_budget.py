"""MemoryBudget is bounded, fair, and free of deadlocks."""

from pykbroker.broker.network.buffer_pool import SMALL
from pykbroker.broker.network.memory_budget import MEMORY_WAIT_TIMEOUT, Claim, MemoryBudget


class Waiter:
    def __init__(self) -> None:
        self.woken = 0
        self.claim = Claim(self.wake)

    def wake(self) -> None:
        self.woken += 1


def test_claims_are_granted_up_to_the_limit_and_then_queued() -> None:
    budget = MemoryBudget(100)
    a, b, c, d = Waiter(), Waiter(), Waiter(), Waiter()
    assert budget.take(a.claim, 60, 0.0)
    assert budget.take(b.claim, 40, 0.0)
    assert budget.take(c.claim, 50, 0.0)  # the first in the queue may overdraw
    assert not budget.take(d.claim, 10, 0.0)  # only one claim may overdraw at a time
    assert (budget.used, budget.waiting) == (150, 1)
    budget.release(a.claim, 1.0)
    assert d.woken == 1
    assert (budget.used, budget.waiting) == (100, 0)
    budget.release(b.claim, 1.0)
    budget.release(c.claim, 1.0)
    budget.release(d.claim, 1.0)
    assert budget.used == 0


def test_small_claim_does_not_overtake_a_queued_one() -> None:
    budget = MemoryBudget(100)
    holder, overdrawer, large, small = Waiter(), Waiter(), Waiter(), Waiter()
    budget.take(holder.claim, 90, 0.0)
    budget.take(overdrawer.claim, 90, 0.0)
    assert not budget.take(large.claim, 50, 0.0)
    assert not budget.take(small.claim, 1, 0.0)
    budget.release(holder.claim, 0.0)
    assert (large.woken, small.woken) == (0, 0)
    budget.release(overdrawer.claim, 0.0)
    assert (large.woken, small.woken) == (1, 1)


def test_frames_that_all_need_more_memory_finish_one_by_one() -> None:
    """Ten frames need 100 bytes each and already hold 25, with a budget of 200. This must not deadlock."""
    budget = MemoryBudget(200)
    waiters = [Waiter() for _ in range(10)]
    for waiter in waiters:
        budget.hold(waiter.claim, 25, 0.0)
    unfinished = {waiter for waiter in waiters if not budget.take(waiter.claim, 75, 0.0)}
    running = [waiter for waiter in waiters if waiter not in unfinished]
    assert len(running) == 1
    while running:
        waiter = running.pop()
        woken_before = {one for one in unfinished if one.woken}
        budget.release(waiter.claim, 0.0)
        running += [one for one in unfinished if one.woken and one not in woken_before]
        unfinished -= {one for one in unfinished if one.claim.held == 0 and one.woken}
    assert budget.used == 0
    assert budget.waiting == 0


def test_overdrawing_claim_can_grow_while_others_are_queued() -> None:
    budget = MemoryBudget(100)
    a, b, c = Waiter(), Waiter(), Waiter()
    assert budget.take(a.claim, 90, 0.0)
    assert budget.take(b.claim, 20, 0.0)
    assert not budget.take(c.claim, 20, 0.0)
    assert not budget.take(a.claim, 20, 0.0)
    assert budget.take(b.claim, 1000, 0.0)


def test_release_removes_a_queued_claim() -> None:
    budget = MemoryBudget(10)
    a, b, c, d = Waiter(), Waiter(), Waiter(), Waiter()
    budget.take(a.claim, 10, 0.0)
    budget.take(b.claim, 10, 0.0)
    budget.take(c.claim, 30, 0.0)
    budget.take(d.claim, 5, 0.0)
    budget.release(c.claim, 0.0)
    assert budget.waiting == 1
    budget.release(d.claim, 0.0)
    assert budget.waiting == 0
    assert budget.used == 20


def test_hold_records_memory_in_use_and_never_waits() -> None:
    budget = MemoryBudget(10)
    a = Waiter()
    budget.hold(a.claim, 1000, 0.0)
    assert budget.used == 1000
    assert not budget.has_room(1)
    budget.hold(a.claim, 4, 0.0)
    assert budget.used == 4
    budget.hold(a.claim, 0, 0.0)
    assert budget.used == 0


def test_oldest_large_frame_is_closed_when_others_wait_too_long() -> None:
    budget = MemoryBudget(SMALL * 4)
    tiny, old, young, waiting = Waiter(), Waiter(), Waiter(), Waiter()
    budget.hold(tiny.claim, 100, 0.0)
    budget.take(old.claim, SMALL * 3, 1.0)
    budget.take(young.claim, SMALL * 2, 2.0)
    assert budget.to_close(100.0) is None
    assert not budget.take(waiting.claim, SMALL * 3, 100.0)
    assert budget.to_close(100.0 + MEMORY_WAIT_TIMEOUT - 1) is None
    assert budget.to_close(100.0 + MEMORY_WAIT_TIMEOUT) is old.claim
    budget.release(old.claim, 110.0)
    budget.release(young.claim, 110.0)
    assert waiting.woken == 1
    assert budget.to_close(200.0) is None
