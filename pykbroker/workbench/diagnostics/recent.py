"""Bounded dicts for the state of a rule."""

from collections import OrderedDict
from collections.abc import Iterable, Mapping


class Recent[K, V](OrderedDict[K, V]):
    """A dict that keeps only the `max_size` entries that were set most recently."""

    def __init__(self, max_size: int = 500) -> None:
        super().__init__()
        self._max_size = max_size

    def __setitem__(self, key: K, value: V) -> None:
        super().__setitem__(key, value)
        self.move_to_end(key)
        if len(self) > self._max_size:
            self.popitem(last=False)


class RecentByClient[C, K, V]:
    """A dict for each client. Beyond its limits, it drops the clients that were updated least recently.

    Unlike Recent, it needs no work for the entries that an update repeats.
    """

    def __init__(self, max_size: int, max_clients: int = 1000) -> None:
        self._max_clients = max_clients
        self._clients: OrderedDict[C, dict[K, V]] = OrderedDict()
        self._room = max_size

    def of(self, client: C) -> Mapping[K, V]:
        return self._clients.get(client, {})

    def update(self, client: C, entries: Iterable[tuple[K, V]]) -> None:
        own = self._clients.pop(client, {})
        self._room += len(own)
        own.update(entries)
        self._room -= len(own)
        if own:
            self._clients[client] = own
        while self._room < 0 or len(self._clients) > self._max_clients:
            self._room += len(self._clients.popitem(last=False)[1])
