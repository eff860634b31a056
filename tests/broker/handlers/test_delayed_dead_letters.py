"""Dead letters whose write is delayed: the state of their records, and how the write is resumed."""

from collections.abc import Callable

import pytest

from pykbroker.broker.share.dead_letters.dead_letter_loop import dead_letter_queue
from pykbroker.broker.share.share_partition import SharePartitionKey, StateEntry
from tests.broker.handlers.broker.test_dead_letters import taken
from tests.support.requests.asker import batch, produce
from tests.support.requests.cluster_asker import ShareAsker
from tests.support.requests.dead_letters import DELIVERED_TOO_OFTEN, REJECTED, DeadLetters
from tests.support.requests.share_member import REJECT, acquired
from tests.support.requests.share_state import batches, summed

ARCHIVING = 3


class Waiting:
    """Replaces the dead letter queue with one that collects its input and never writes it."""

    def __init__(self, sharing: ShareAsker) -> None:
        self.rows: list[StateEntry] = []
        self.callbacks: list[Callable[[], None]] = []
        self._stand = sharing.stand
        self._queue, sharing.stand.dead_letters = sharing.stand.dead_letters, dead_letter_queue(sharing.stand)
        sharing.stand.dead_letters.put = self.put

    def put(self, key: SharePartitionKey, row: StateEntry, on_done: Callable[[], None]) -> None:
        self.rows.append(row)
        self.callbacks.append(on_done)

    def end(self) -> None:
        """Restores the real queue, so that later dead letters are written."""
        self._stand.dead_letters = self._queue


@pytest.fixture
def shared(sharing: ShareAsker) -> DeadLetters:
    return DeadLetters(sharing, share_delivery_count_limit="2")


def hang_up(sharing: ShareAsker) -> None:
    """Disconnects the only member, so that the broker unloads its share partitions."""
    sharing.session.closed()
    assert not list(sharing.stand.share_partitions._led())


def test_unwritten_dead_letters_are_written_after_a_reload(sharing: ShareAsker, shared: DeadLetters) -> None:
    waiting = Waiting(sharing)
    ann = taken(shared, 3)
    assert ann.acknowledged((0, 1, [REJECT])) == (0, None)
    hang_up(sharing)
    bob = shared.member()
    assert bob.take() == [(2, 2, 2)]
    assert bob.acknowledged((2, 2, [REJECT])) == (0, None)
    hang_up(sharing)
    assert batches(shared.state.read()) == [(0, 1, ARCHIVING, 1), (2, 2, ARCHIVING, 2)]
    assert summed(shared.state.summary())[2:] == (0, 0)
    waiting.end()
    assert shared.found() == []
    assert acquired(shared.member().fetch(max_wait_ms=0)) == []
    # The reason is not persisted. It is derived from the delivery count.
    reasons = [(0, 1, REJECTED), (1, 1, REJECTED), (2, 2, DELIVERED_TOO_OFTEN)]
    assert [letter.headers for letter in shared.letters(3)] == [shared.letter(*reason) for reason in reasons]
    assert summed(shared.state.summary())[2:] == (3, 0)


@pytest.mark.slow
def test_dead_letters_completed_after_the_last_member_left_are_not_repeated(
    sharing: ShareAsker, shared: DeadLetters
) -> None:
    waiting = Waiting(sharing)
    ann = taken(shared, 1)
    assert ann.acknowledged((0, 0, [REJECT])) == (0, None)
    hang_up(sharing)
    waiting.callbacks[0]()
    assert produce(sharing, shared.topic, [(0, batch())])[0].error_code == 0
    assert shared.member().take() == [(1, 1, 1)]
    assert len(waiting.rows) == 1
