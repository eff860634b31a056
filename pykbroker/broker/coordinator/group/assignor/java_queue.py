"""Emulates Java's PriorityQueue, whose heap layout decides the order of elements with equal priority."""

from collections.abc import Callable, Iterable


class JavaQueue[T]:
    """A min-heap ordered by `weight`. An element's weight must not change while it is queued."""

    __slots__ = ("_heap", "_weight")

    def __init__(self, weight: Callable[[T], float], elements: Iterable[T] = ()) -> None:
        self._weight = weight
        self._heap: list[T] = []
        for element in elements:
            self.add(element)

    def add(self, element: T) -> None:
        heap, weight = self._heap, self._weight(element)
        at = len(heap)
        heap.append(element)
        while at > 0:
            parent = (at - 1) >> 1
            if weight >= self._weight(heap[parent]):
                break
            heap[at] = heap[parent]
            at = parent
        heap[at] = element

    def poll(self) -> T | None:
        """Removes and returns the element with the lowest weight, or None if the queue is empty."""
        heap = self._heap
        if not heap:
            return None
        first, last = heap[0], heap.pop()
        if heap:
            self._sift_down(last)
        return first

    def _sift_down(self, element: T) -> None:
        heap, weight = self._heap, self._weight(element)
        at, half = 0, len(heap) >> 1
        while at < half:
            child = 2 * at + 1
            right = child + 1
            if right < len(heap) and self._weight(heap[child]) > self._weight(heap[right]):
                child = right
            if weight <= self._weight(heap[child]):
                break
            heap[at] = heap[child]
            at = child
        heap[at] = element

    def __len__(self) -> int:
        return len(self._heap)
