"""Summarizes a request and its response in one line."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from pykbroker.capture.entries import Entries, Place, first_error
from pykbroker.capture.exchange import Exchange
from pykbroker.pending import in_thread
from pykbroker.protocol.message_classes import error_of
from pykbroker.text import words
from pykbroker.web.api.wire import answers

if TYPE_CHECKING:
    from pykbroker.metadata.image import MetadataImage

T = TypeVar("T")
_MAX_BYTES_ON_LOOP = 4096  # decoding this many takes a few milliseconds


class Summary(NamedTuple):
    """`is_routine`: a heartbeat or a fetch that brought nothing new."""

    about: str
    topics: tuple[str, ...]
    groups: tuple[str, ...]
    answer: str
    error: str | None
    is_routine: bool


async def decoding(read: Callable[[Exchange, "MetadataImage"], T], exchange: Exchange, image: "MetadataImage") -> T:
    """Calls `read` on the exchange. Uses a worker thread if the exchange is large."""
    work = partial(read, exchange, image)
    return await in_thread(work) if exchange.held > _MAX_BYTES_ON_LOOP else work()


def summarize(exchange: Exchange, image: "MetadataImage") -> Summary:
    api, request, response = exchange.api, exchange.request, exchange.response
    of_request = Entries(f"{api}Request", exchange.version, image, getattr(request, "key_type", -1))
    of_response = Entries(f"{api}Response", exchange.version, image)
    asked = [] if request is None else list(of_request.places(request))
    is_echo = api == "Produce" and request is not None  # a Produce response only repeats the request's partitions
    places = asked if response is None or is_echo else [*asked, *of_response.places(response)]
    code = first_error(response)
    error = error_of(code).name if code else None
    if response is None:
        answer = why_no_response(exchange)
        is_routine = exchange.took is None and api in ("Fetch", "ShareFetch")
    else:
        answer = error or answers.in_words(api, request, response)
        is_routine = answer == answers.NO_RECORDS or (answer == answers.OK and api.endswith("Heartbeat"))
        if throttle := getattr(response, "throttle_time_ms", 0):
            answer, is_routine = f"{answer}, throttled for {words.duration(throttle / 1000)}", False
    topics = tuple(sorted({place.topic for place in places if place.topic}))
    groups = tuple(sorted({place.group for place in places if place.group}))
    about = _subject(api, request) or _named(asked) or _named(places)
    if not about and api == "Fetch" and request is not None and request.session_epoch > 0:
        about = "the same partitions as before"
    return Summary(about, topics, groups, answer, error, is_routine)


def error_code(exchange: Exchange, _: "MetadataImage") -> int:
    return first_error(exchange.response)


def why_no_response(exchange: Exchange) -> str:
    if exchange.took is None:
        return "waiting"
    if exchange.is_broken:
        return "no answer: the connection closed"
    if exchange.response_bytes:
        return f"{words.size(exchange.response_bytes)}, too large to keep"
    return "no answer (acks=0)" if exchange.api == "Produce" else "no answer"


def _subject(api: str, request: Any) -> str | None:
    """Describes a Metadata request without topics, or a SaslHandshake. Returns None for other requests."""
    if request is None:
        return None
    if api == "Metadata" and not request.topics:
        return "all topics" if request.topics is None else "brokers"
    return words.name(request.mechanism) if api == "SaslHandshake" else None


def _named(places: list[Place]) -> str:
    owners = {name for place in places for name in (place.group, place.transactional_id) if name}
    partitions = {f"{place.topic}-{place.partition}" for place in places if place.topic and place.partition is not None}
    topics = {place.topic for place in places if place.topic}
    shown = partitions if len(partitions) == len(topics) == 1 else topics
    return ": ".join(words.names(names) for names in (owners, shown) if names)
