"""A share fetch of very many partitions yields to other tasks, and takes their changes into account."""

from collections.abc import Callable
from math import inf
from typing import Any, cast

import pytest

from pykbroker.broker.pending import Turn, give_way
from pykbroker.broker.share import delayed_share_fetch, share_partition_manager
from pykbroker.broker.share.share_session import SessionKey
from tests.broker.handlers.broker import test_share_fetch as fetch_tests
from tests.broker.handlers.broker.test_share_fetch import fill
from tests.support.requests.cluster_asker import ShareAsker
from tests.support.requests.share_member import Member, Shared, acquired, codes, rows_of

PAUSES = 4  # yields in a two-partition fetch that does not wait; the second partition is read after the last one


@pytest.fixture
def shared(sharing: ShareAsker, monkeypatch: pytest.MonkeyPatch) -> Shared:
    """Lowers the limits, so that a fetch of two partitions counts as large and yields at each partition."""
    shared = Shared(sharing)
    assert shared.state.initialize(1, start_offset=0).error_code == 0
    shared.member().fetch(partitions=[0, 1], max_wait_ms=0)  # loads their share state
    monkeypatch.setattr(delayed_share_fetch, "FEW", 0)
    monkeypatch.setattr(Turn, "SECONDS", -1)
    return shared


@pytest.fixture
def meanwhile(monkeypatch: pytest.MonkeyPatch) -> Callable[[Callable[[], Any]], None]:
    """Returns a function that schedules an event between the reads of the first and the second partition."""

    def prepare(event: Callable[[], Any]) -> None:
        pauses = 0

        async def pass_on(turn: Turn) -> None:
            nonlocal pauses
            pauses += 1
            if pauses == PAUSES:
                event()
            await give_way()

        monkeypatch.setattr(Turn, "pass_on", pass_on)

    return prepare


def led(shared: Shared, partition: int) -> Any:
    asker: Any = shared.asker
    return asker.stand.share_partitions.find(shared.group, (shared.topic.id, partition))


def fetch(member: Member) -> Any:
    return member.fetch(partitions=[0, 1], max_wait_ms=0)


@pytest.mark.parametrize(
    "dialogue",
    [
        fetch_tests.test_max_records_is_rounded_up_to_whole_batches,
        fetch_tests.test_record_limit_mode_acquires_at_most_max_records,
        fetch_tests.test_a_record_released_too_often_is_archived,
    ],
)
def test_a_yielding_fetch_gets_the_same_responses(shared: Shared, dialogue: Callable[[Shared], None]) -> None:
    dialogue(shared)


def test_a_yielding_fetch_acquires_records_of_all_partitions(shared: Shared) -> None:
    fill(shared, 3)
    fill(shared, 3, partition=1)
    answer = fetch(shared.member())
    assert [acquired(answer, index) for index in (0, 1)] == [[(0, 2, 1)]] * 2
    assert [acquired(fetch(shared.member()), index) for index in (0, 1)] == [[], []]


def test_records_are_released_if_the_member_leaves_during_the_fetch(
    shared: Shared, meanwhile: Callable[[Callable[[], Any]], None]
) -> None:
    fill(shared, 3)
    fill(shared, 3, partition=1)
    asker: Any = shared.asker
    member = shared.member()
    meanwhile(lambda: asker.stand.share_partitions.release_session(SessionKey(shared.group, member.id)))
    assert rows_of(fetch(member)) == {}
    assert [led(shared, index).share.locks.next_deadline() for index in (0, 1)] == [inf, inf]
    answer = fetch(shared.member())
    assert [acquired(answer, index) for index in (0, 1)] == [[(0, 2, 2)], [(0, 2, 1)]]


def test_a_large_released_session_is_emptied_before_a_thread_frees_it(
    shared: Shared, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(share_partition_manager, "MANY", 1)
    member, asker = shared.member(), cast("Any", shared.asker)
    fetch(member)
    key = SessionKey(shared.group, member.id)
    session = asker.stand.share_partitions.sessions.get(key)
    rows = session.rows
    assert len(rows) == 2
    asker.stand.share_partitions.release_session(key)
    assert session.rows == {}
    assert session.rows is not rows


def test_a_partition_that_moves_away_during_the_fetch_is_omitted(
    shared: Shared, meanwhile: Callable[[Callable[[], Any]], None]
) -> None:
    fill(shared, 3)
    fill(shared, 3, partition=1)
    asker: Any = shared.asker
    meanwhile(lambda: asker.stand.share_partitions.remove(led(shared, 1)))
    answer = fetch(shared.member())
    assert codes(answer) == {0: (0, 0)}
    assert acquired(answer) == [(0, 2, 1)]


def test_records_deleted_during_the_fetch_are_skipped(
    shared: Shared, meanwhile: Callable[[Callable[[], Any]], None]
) -> None:
    fill(shared, 3)
    fill(shared, 3, 2, partition=1)
    partition = led(shared, 1).partition
    meanwhile(lambda: partition.delete_records_before(3))
    member = shared.member()
    answer = fetch(member)
    assert codes(answer) == {0: (0, 0), 1: (0, 0)}
    assert [acquired(answer, index) for index in (0, 1)] == [[(0, 2, 1)], []]
    assert acquired(fetch(member), 1) == [(3, 4, 1)]
