"""Summarizes a request and its response in one line."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of
from pykbroker.text import words
from pykbroker.workbench.capture.entries import Entries, Place, first_error
from pykbroker.workbench.capture.exchange import Exchange
from pykbroker.workbench.web.api.wire import answers

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage

_MAX_BYTES_ON_LOOP = 4096  # decoding this many takes a few milliseconds
# With these error codes the protocol tells a healthy client its next step.
_NORMAL_STEPS = {
    ("JoinGroup", ErrorCode.MEMBER_ID_REQUIRED): "a normal step of joining",
    ("Heartbeat", ErrorCode.REBALANCE_IN_PROGRESS): "a normal step of a rebalance",
}


class Summary(NamedTuple):
    """`is_routine`: a heartbeat or a fetch that brought nothing new."""

    about: str
    topics: tuple[str, ...]
    groups: tuple[str, ...]
    answer: str
    error: str | None
    is_routine: bool


async def decoding[T](read: Callable[[Exchange, MetadataImage], T], exchange: Exchange, image: MetadataImage) -> T:
    """Calls `read` on the exchange. Uses a worker thread if the exchange is large."""
    work = partial(read, exchange, image)
    return await in_thread(work) if exchange.held > _MAX_BYTES_ON_LOOP else work()


def summarize(exchange: Exchange, image: MetadataImage) -> Summary:
    api, request, response = exchange.api, exchange.request, exchange.response
    of_request = Entries(f"{api}Request", exchange.version, image, getattr(request, "key_type", -1))
    of_response = Entries(f"{api}Response", exchange.version, image)
    asked = [] if request is None else list(of_request.places(request))
    is_echo = api == "Produce" and request is not None  # a Produce response only repeats the request's partitions
    places = asked if response is None or is_echo else [*asked, *of_response.places(response)]
    code = error_of(first_error(response))
    error = failure.name if (failure := _failure(exchange, code)) else None
    if response is None:
        answer = why_no_response(exchange)
        is_routine = exchange.took is None and api in ("Fetch", "ShareFetch")
    elif step := _NORMAL_STEPS.get((api, code)):
        answer, is_routine = f"{code.name} ({step})", False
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


def error_code(exchange: Exchange, _: MetadataImage) -> int:
    return _failure(exchange, error_of(first_error(exchange.response)))


def _failure(exchange: Exchange, code: ErrorCode) -> ErrorCode:
    """Returns the error that the client has got, given the first error code of the response."""
    if exchange.drop_reason is not None:
        return ErrorCode.NETWORK_EXCEPTION
    return ErrorCode.NONE if (exchange.api, code) in _NORMAL_STEPS else code


def why_no_response(exchange: Exchange) -> str:
    if exchange.took is None:
        return "waiting"
    if exchange.drop_reason:
        return f"no answer: the connection closed ({exchange.drop_reason})"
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
