"""Splitting a large request into several small ones."""

from types import SimpleNamespace

import pytest

from pykbroker.broker.handlers.large_messages import PIECE, in_pieces


def request_for(*sizes: int) -> SimpleNamespace:
    topics = [SimpleNamespace(name=number, partitions=list(range(size))) for number, size in enumerate(sizes)]
    return SimpleNamespace(group="g", topics=topics)


@pytest.mark.parametrize(
    "sizes", [(), (0,), (1,), (PIECE,), (PIECE + 1,), (3 * PIECE, 1), (1, PIECE, 1), (0,) * (PIECE + 1), (7,) * 1000]
)
def test_each_partition_is_in_exactly_one_piece_of_bounded_size(sizes: tuple[int, ...]) -> None:
    request = request_for(*sizes)
    pieces = list(in_pieces(request, request.topics))
    assert pieces
    assert {piece.group for piece in pieces} == {"g"}
    assert all(sum(len(topic.partitions) or 1 for topic in piece.topics) <= PIECE for piece in pieces)
    found: dict[int, list[int]] = {}
    for piece in pieces:
        for topic in piece.topics:
            found.setdefault(topic.name, []).extend(topic.partitions)
    assert found == {topic.name: topic.partitions for topic in request_for(*sizes).topics}
