"""BufferPool: size classes, reuse, trimming."""

import pytest

from pykbroker.broker.network.buffer_pool import MAX_POOLED_BYTES, SMALL, BufferPool, capacity_for


def test_size_classes() -> None:
    assert capacity_for(1) == SMALL
    assert capacity_for(SMALL) == SMALL
    assert capacity_for(SMALL + 1) == 2 * SMALL
    assert capacity_for(MAX_POOLED_BYTES) == MAX_POOLED_BYTES
    assert capacity_for(MAX_POOLED_BYTES + 1) == MAX_POOLED_BYTES + 1


def test_returned_buffer_is_reused() -> None:
    pool = BufferPool()
    buffer = pool.take(SMALL)
    pool.give(buffer)
    assert pool.free_bytes == SMALL
    assert pool.take(SMALL) is buffer
    assert pool.free_bytes == 0


def test_odd_and_very_large_buffers_are_not_kept() -> None:
    pool = BufferPool()
    pool.give(memoryview(bytearray(100)))
    largest = pool.take(MAX_POOLED_BYTES + 1)
    largest[-3:] = b"end"
    assert (len(largest), bytes(largest[-4:])) == (MAX_POOLED_BYTES + 1, b"\0end")
    pool.give(largest)
    assert pool.free_bytes == 0


@pytest.mark.slow
def test_pool_size_is_bounded() -> None:
    pool = BufferPool()
    for buffer in [pool.take(MAX_POOLED_BYTES) for _ in range(20)]:
        pool.give(buffer)
    assert pool.free_bytes <= 2 * MAX_POOLED_BYTES


def test_trim_drops_buffers_unused_since_the_last_trim() -> None:
    pool = BufferPool()
    buffers = [pool.take(SMALL) for _ in range(10)]
    for buffer in buffers:
        pool.give(buffer)
    pool.trim()
    assert pool.free_bytes == 10 * SMALL
    pool.give(pool.take(SMALL))
    pool.trim()
    assert pool.free_bytes == SMALL
    pool.trim()
    assert pool.free_bytes == 0
