"""Queues requests to other brokers, with at most one in flight per broker. Sans-I/O.

Entries that arrive meanwhile are combined into the next request. `other_brokers_loop.py` sends the requests.
Kafka: InterBrokerSendThread, RequestAndCompletionHandler.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.errors import KafkaError

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message


class BrokerRequest(NamedTuple):
    """A request to another broker. `lowest` is the lowest API version that can carry `message`.

    Exactly one callback is called. `on_failure` gets UNSUPPORTED_VERSION, or NETWORK_EXCEPTION if the broker is
    unreachable or does not respond.
    """

    broker_id: int
    api_key: int
    lowest: int
    message: Message
    on_response: Callable[[Message], None]
    on_failure: Callable[[KafkaError], None]


class BrokerQueue[E](ABC):
    """Base class of the per-broker queues. Calls `on_work` when there may be a request to send."""

    def __init__(self) -> None:
        self.on_work: Callable[[], object] = _nothing
        self._waiting: dict[int, list[E]] = {}
        self._busy: set[int] = set()

    def put(self, broker_id: int, entry: E) -> None:
        self._waiting.setdefault(broker_id, []).append(entry)
        self.on_work()

    def next_requests(self) -> list[BrokerRequest]:
        """Returns the next request for each broker that has queued entries and no request in flight."""
        requests = []
        for broker_id in [each for each in self._waiting if each not in self._busy]:
            chosen, left = self.choose(self._waiting.pop(broker_id))
            if left:
                self._waiting[broker_id] = left
            if chosen:
                requests.append(self._request(broker_id, chosen))
        return requests

    def next_time(self) -> float:
        """Returns the time of the next retry, in seconds on the sender's clock."""
        return inf

    def _request(self, broker_id: int, entries: list[E]) -> BrokerRequest:
        api_key, lowest, message = self.request(entries)
        self._busy.add(broker_id)

        def on_response(response: Message) -> None:
            self._busy.discard(broker_id)
            self.answer(entries, response)
            self.on_work()

        def on_failure(error: KafkaError) -> None:
            self._busy.discard(broker_id)
            self.fail(entries, error)
            self.on_work()

        return BrokerRequest(broker_id, api_key, lowest, message, on_response, on_failure)

    # -- implemented by each subclass

    @abstractmethod
    def choose(self, entries: list[E]) -> tuple[list[E], list[E]]:
        """Returns (entries for the next request, entries that must wait). Abandoned entries are dropped."""

    @abstractmethod
    def request(self, entries: list[E]) -> tuple[int, int, Message]:
        """Builds the request for `entries`. Returns (API key, lowest version, message)."""

    @abstractmethod
    def answer(self, entries: list[E], response: Message) -> None: ...

    @abstractmethod
    def fail(self, entries: list[E], error: KafkaError) -> None: ...


def _nothing() -> None:
    return
