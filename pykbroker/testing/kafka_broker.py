"""KafkaBroker: a real broker, and what tests ask of it."""

from collections.abc import Iterable, Mapping
from types import MethodType
from typing import TYPE_CHECKING, Any, Self

from pykbroker.admin import client_settings
from pykbroker.admin.local.options import Options, as_texts, as_topics
from pykbroker.admin.operation import OPERATIONS, AsyncFunction
from pykbroker.testing.aio import awaitable
from pykbroker.testing.api.brokers import AsyncBrokers, Brokers
from pykbroker.testing.api.faults import AsyncBreaking, Breaking
from pykbroker.testing.api.filling import AsyncFilling, Filling
from pykbroker.testing.api.inspection import AsyncLooking, Looking
from pykbroker.testing.api.timing import AsyncTiming, Timing
from pykbroker.testing.api.waits import AsyncWaiting, Waiting
from pykbroker.testing.link import Link, method
from pykbroker.testing.monkey_patching import patching_library
from pykbroker.testing.thread_link import ThreadLink


class KafkaBroker(Brokers, Looking, Filling, Waiting, Breaking, Timing):
    """Starts with start() or `with`, ends with close(): then nothing of it is left."""

    def __init__(
        self,
        *,
        settings: Mapping[str, object] | None = None,
        users: Mapping[str, str] | None = None,
        tls: bool = False,
        topics: Iterable[str] | Mapping[str, int] | None = None,
        version: str | None = None,
        brokers: int = 1,
        port: int = 0,
        host: str = "127.0.0.1",
        process: bool = False,
    ) -> None:
        """`settings`: by Kafka's names. `users`: passwords by name; under an authorizer the first may do everything.

        `tls`: with a certificate of its own. `version`: the release of Kafka to answer as, such as "3.6".
        `topics`: topics to create at the start, as names or as partitions by name. `port` 0: a free one.
        `process`: in a process of its own, not in a thread of this one; always so under gevent and eventlet."""
        self._has_own_process = process
        self._options = Options(
            as_texts(settings), dict(users or {}), tls, version, brokers, port, host, as_topics(topics)
        )

    def _open(self) -> Link:
        if self._has_own_process or patching_library():
            from pykbroker.testing.process_link import ProcessLink

            return ProcessLink(self._options)
        return ThreadLink(self._options)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of all brokers on the first listener."""
        return next(iter(self.listeners.values()))

    @property
    def listeners(self) -> dict[str, str]:
        """The bootstrap servers of each listener, by its name."""
        return self._running.listeners()

    def client_config(self, user: str | None = None, listener: str | None = None) -> dict[str, Any]:
        """Returns settings for confluent-kafka's clients.

        `user`: one of `users`, by default the first; with mutual TLS, any name for the client's certificate.
        `listener`: by default the first one, or the first that can authenticate `user`."""
        return self._call(client_settings.client_config, user, listener)

    def client_kwargs(self, user: str | None = None, listener: str | None = None) -> dict[str, Any]:
        """Returns arguments for kafka-python's and aiokafka's clients. The parameters are those of client_config()."""
        settings = self._call(client_settings.client_kwargs, user, listener)
        if settings["security_protocol"] == "PLAINTEXT":  # the default, and no argument of FastStream
            del settings["security_protocol"]
        if authority := settings.pop("ssl_cafile", None):  # aiokafka takes no file
            import ssl

            settings["ssl_context"] = context = ssl.create_default_context(cafile=authority)
            if "ssl_certfile" in settings:
                context.load_cert_chain(settings.pop("ssl_certfile"), settings.pop("ssl_keyfile"))
        return settings

    client_certificate = method(client_settings.client_certificate)

    if not TYPE_CHECKING:  # the type checker would accept every name

        def __getattr__(self, name: str) -> Any:
            """Returns an operation that has no typed method."""
            return MethodType(method(_find_operation(self, name)), self)

    @property
    def aio(self) -> "AsyncKafkaBroker":
        """The same methods, awaitable on asyncio and Trio."""
        return AsyncKafkaBroker(self)


class AsyncKafkaBroker(AsyncBrokers, AsyncLooking, AsyncFilling, AsyncWaiting, AsyncBreaking, AsyncTiming):
    """KafkaBroker.aio: has each of its methods."""

    _waiting: KafkaBroker
    client_config = awaitable(KafkaBroker.client_config)
    client_kwargs = awaitable(KafkaBroker.client_kwargs)
    client_certificate = awaitable(KafkaBroker.client_certificate)

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            """Returns an operation that has no typed method."""
            return MethodType(awaitable(method(_find_operation(self, name))), self)

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of all brokers on the first listener."""
        return self._waiting.bootstrap_servers

    @property
    def listeners(self) -> dict[str, str]:
        """The bootstrap servers of each listener, by its name."""
        return self._waiting.listeners


def _find_operation(owner: object, name: str) -> AsyncFunction:
    """Raises AttributeError."""
    if name not in OPERATIONS and not name.startswith("_"):
        from pykbroker.admin.catalog import import_operations

        import_operations()
    if name not in OPERATIONS:
        raise AttributeError(f"{type(owner).__name__!r} object has no attribute {name!r}", name=name, obj=owner)
    return OPERATIONS[name]
