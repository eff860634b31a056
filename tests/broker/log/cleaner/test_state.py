"""How truncating or moving a log changes its cleaning state."""

from pykbroker.broker.log.cleaner.state import CleaningState


def test_truncation_lowers_the_first_dirty_offset() -> None:
    state = CleaningState()
    state.truncated(5)
    assert (state.first_dirty_offset, state.generation) == (None, 1)
    state.first_dirty_offset = 10
    state.truncated(12)
    assert state.first_dirty_offset == 10
    state.truncated(7)
    assert (state.first_dirty_offset, state.generation) == (7, 3)
    state.void()
    assert state.generation == 4


def test_moved_log_keeps_its_cleaning_state() -> None:
    state, moved = CleaningState(), CleaningState()
    state.first_dirty_offset, state.is_uncleanable = 4, True
    moved.moved_from(state)
    assert (moved.first_dirty_offset, moved.is_uncleanable, moved.generation) == (4, True, 0)
