"""UnreadResponses bounds the total size of unread responses by closing the connections that have stalled longest."""

import logging

import pytest

from pykbroker.broker.network.unread_responses import UnreadResponses


class Reader:
    def __init__(self, name: str) -> None:
        self.name = name
        self.closed: list[str] = []

    def close(self, why: str) -> None:
        self.closed.append(why)


def test_response_that_was_read_no_longer_counts() -> None:
    unread, reader = UnreadResponses(100), Reader("a")
    for _ in range(3):
        unread.add(reader, 90)
        assert unread.size == 90
        unread.remove(reader)
        assert unread.size == 0
    unread.remove(reader)
    assert (unread.size, reader.closed) == (0, [])


def test_longest_stalled_connection_is_closed_first(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    unread, readers = UnreadResponses(100), [Reader(name) for name in "abcd"]
    for reader in readers:
        unread.add(reader, 40)
    assert unread.size == 80
    assert [len(reader.closed) for reader in readers] == [1, 1, 0, 0]
    assert [record.getMessage().split(" because")[0] for record in caplog.records] == ["Closed a", "Closed b"]
    unread.remove(readers[0])  # the connection's task calls this when it ends
    assert unread.size == 80


def test_single_response_may_be_larger_than_the_limit() -> None:
    unread, small, large = UnreadResponses(100), Reader("small"), Reader("large")
    unread.add(small, 10)
    unread.add(large, 1000)
    assert (small.closed, large.closed) == (["it does not read its response"], [])
    assert unread.size == 1000
