import heapq
import random

from pykbroker.workbench.admin.records.read import merge


def test_partitions_are_merged_as_by_a_heap_even_if_ranks_repeat_or_fall() -> None:
    rng = random.Random(1)
    for _ in range(300):
        lists = [[(rng.randrange(8), rng.random()) for _ in range(rng.randrange(6))] for _ in range(rng.randint(1, 4))]
        ranks = [[rank for rank, _ in entries] for entries in lists]
        assert merge(lists, ranks) == list(heapq.merge(*lists, key=lambda entry: entry[0]))
