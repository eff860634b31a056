"""The two decorators: `operation` for operations on a cluster, `broker_call` for steps that run inside one broker."""

from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple, overload

AsyncFunction = Callable[..., Awaitable[Any]]


class CallOptions(NamedTuple):
    """`timeout`: seconds to wait for a broker in another process.

    `when_stopped`: the call also runs on a stopped or failed broker, if that broker is in this process.
    """

    timeout: float = 15.0
    when_stopped: bool = False


DEFAULT_OPTIONS = CallOptions()
OPERATIONS: dict[str, AsyncFunction] = {}
INTERNAL_OPERATIONS: dict[str, AsyncFunction] = {}
BROKER_CALLS: dict[AsyncFunction, CallOptions] = {}


@overload
def operation[F: AsyncFunction](function: F, /) -> F: ...
@overload
def operation[F: AsyncFunction](*, public: bool = ...) -> Callable[[F], F]: ...
def operation(function: AsyncFunction | None = None, /, *, public: bool = True) -> Any:
    """Publishes `async def name(cluster, ...)` as a method of KafkaBroker and .aio, and as POST /api/NAME.

    The annotations and the docstring become its OpenAPI description. An operation that is not `public` has no method
    and no route, but pykbroker's own code can call it in a kit's child process.
    """

    def register[F: AsyncFunction](function: F) -> F:
        (OPERATIONS if public else INTERNAL_OPERATIONS)[function.__name__] = function
        return function

    return register if function is None else register(function)


def is_in_process_only(function: AsyncFunction) -> bool:
    """Returns whether the operation takes a LocalCluster, and so cannot run under `--brokers N`."""
    annotation = function.__annotations__.get(function.__code__.co_varnames[0])
    return getattr(annotation, "__name__", annotation) == "LocalCluster"


@overload
def broker_call[F: AsyncFunction](function: F, /) -> F: ...
@overload
def broker_call[F: AsyncFunction](*, timeout: float = ..., when_stopped: bool = ...) -> Callable[[F], F]: ...
def broker_call(function: AsyncFunction | None = None, /, **options: Any) -> Any:
    """Lets `cluster.brokers` run `async def name(local, ...)` on the event loop of one broker.

    The arguments and the result must have a JSON form. For the options, see CallOptions.
    """

    def register[F: AsyncFunction](function: F) -> F:
        BROKER_CALLS[function] = CallOptions(**options)
        return function

    return register if function is None else register(function)
