"""KafkaBroker: a real broker, and what tests ask of it."""

from collections.abc import Mapping
from typing import Any, Self

from pykbroker.testing.aio import awaitable
from pykbroker.testing.face.breaking import AsyncBreaking, Breaking
from pykbroker.testing.face.brokers import AsyncBrokers, Brokers
from pykbroker.testing.face.filling import AsyncFilling, Filling
from pykbroker.testing.face.looking import AsyncLooking, Looking
from pykbroker.testing.face.timing import AsyncTiming, Timing
from pykbroker.testing.face.waiting import AsyncWaiting, Waiting
from pykbroker.testing.inside import client_settings
from pykbroker.testing.link import Link
from pykbroker.testing.options import Options, as_texts
from pykbroker.testing.thread_link import ThreadLink


class KafkaBroker(Brokers, Looking, Filling, Waiting, Breaking, Timing):
    """Starts with start() or `with`, ends with close(): then nothing of it is left."""

    def __init__(
        self,
        *,
        settings: Mapping[str, object] | None = None,
        users: Mapping[str, str] | None = None,
        tls: bool = False,
        version: str | None = None,
        brokers: int = 1,
        port: int = 0,
        host: str = "127.0.0.1",
        process: bool = False,
    ) -> None:
        """`settings`: by Kafka's names. `users`: passwords by name; under an authorizer the first may do everything.

        `tls`: with a certificate of its own. `version`: the release of Kafka to answer as, such as "3.6".
        `port` 0: a free one. `process`: in a process of its own, not in a thread of this one."""
        self._has_own_process = process
        self._options = Options(as_texts(settings), dict(users or {}), tls, version, brokers, port, host)

    def _open(self) -> Link:
        if self._has_own_process:
            from pykbroker.testing.process_link import ProcessLink

            return ProcessLink(self._options)
        return ThreadLink(self._options)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def bootstrap_servers(self) -> str:
        return self._running.bootstrap_servers()

    def client_config(self, user: str | None = None) -> dict[str, Any]:
        """Settings of confluent-kafka's clients. `user`: who logs in, by default the first of `users`."""
        return self._call(client_settings.client_config, user)

    def client_kwargs(self, user: str | None = None) -> dict[str, Any]:
        """Arguments of kafka-python's and aiokafka's clients. `user`: who logs in, by default the first of `users`."""
        settings = self._call(client_settings.client_kwargs, user)
        if settings["security_protocol"] == "PLAINTEXT":  # the default, and no argument of FastStream
            del settings["security_protocol"]
        if authority := settings.pop("ssl_cafile", None):  # aiokafka takes no file
            import ssl

            settings["ssl_context"] = ssl.create_default_context(cafile=authority)
        return settings

    @property
    def aio(self) -> "AsyncKafkaBroker":
        """The same methods, awaitable on asyncio and Trio."""
        return AsyncKafkaBroker(self)


class AsyncKafkaBroker(AsyncBrokers, AsyncLooking, AsyncFilling, AsyncWaiting, AsyncBreaking, AsyncTiming):
    """KafkaBroker.aio: has each of its methods."""

    _waiting: KafkaBroker
    client_config = awaitable(KafkaBroker.client_config)
    client_kwargs = awaitable(KafkaBroker.client_kwargs)

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    @property
    def bootstrap_servers(self) -> str:
        return self._waiting.bootstrap_servers
