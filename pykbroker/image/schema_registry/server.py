"""Waits for Kafka, then serves the registry until a signal stops it."""

import logging
import signal
import socket
import sys
import time
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Final

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.network.listener import BindError, bind
from pykbroker.broker.observability import log_setup
from pykbroker.broker.observability.line_writer import say
from pykbroker.image.log_levels import level_of
from pykbroker.image.schema_registry.store import KafkaStore
from pykbroker.image.schema_registry.variables import LOG, PREFIX, Settings, choose_endpoints, read_settings
from pykbroker.image.schema_registry.writer_lock import WriterLock
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.system.exit_codes import BROKEN, MISUSED
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.admin.records.sending import encode_batches
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import ClientError, InvalidSettings
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.service_loop import Registry
from pykbroker.workbench.web.port import serve_forever
from pykbroker.workbench.web.registry import standalone

STARTED: Final = "Server started, listening for requests..."  # Confluent's line, for which tools wait
_CLIENT_DEFAULTS: Final = {"client.id": "schema-registry", "default.api.timeout.ms": "5000"}
_RETRY_DELAY: Final = 0.5


class _StartFailed(Exception):
    pass


def main(environ: Mapping[str, str]) -> int:
    """Serves the registry until a signal stops it, and returns the exit code."""
    log_setup.configure(level_of(environ.get(f"{PREFIX}LOG4J_ROOT_LOGLEVEL", "")) or "info")
    try:
        return trio.run(_Server(read_settings(environ)).run)
    except ConfigError as error:
        return _failure(error, MISUSED)


def _failure(error: Exception, code: int) -> int:
    say(f"pykbroker: {error}", sys.stderr)
    return code


class _Server:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._lock: WriterLock | None = None
        self._exit_code = 0
        self._condition = ""

    async def run(self) -> int:
        with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._serve_or_fail, nursery.cancel_scope, name="registry")
                await anext(signals)
                nursery.cancel_scope.cancel()
            if self._lock is not None:
                try:
                    await trio.to_thread.run_sync(self._lock.release)
                except ClientError as error:
                    LOG.info("The registry stops without leaving its group: %s", error)
        return self._exit_code

    async def _serve_or_fail(self, running: trio.CancelScope) -> None:
        try:
            with ExitStack() as stack:
                await self._serve(stack)
        except (ConfigError, InvalidSettings) as error:
            self._exit_code = _failure(error, MISUSED)
        except (BindError, _StartFailed) as error:
            self._exit_code = _failure(error, BROKEN)
        running.cancel()

    async def _serve(self, stack: ExitStack) -> None:
        settings = self._settings
        endpoints = settings.bootstrap or await self._endpoints_in_zookeeper()
        addresses, protocol = choose_endpoints(endpoints, settings.client.get("security.protocol"))
        client = Client(addresses, {**_CLIENT_DEFAULTS, **settings.client, "security.protocol": protocol})
        lock = self._lock = WriterLock(client, settings.group, settings.session_timeout_ms)
        store = KafkaStore(stack.enter_context(client), settings.topic, lock)
        registry = Registry(store, settings.level, settings.replicas, clock=time.monotonic, encode=encode_batches)
        await self._load(registry, lock)
        # Health checks take an open port for readiness, so the ports open last.
        sockets: list[socket.socket] = []
        for host, port in settings.listeners:
            sockets += map(stack.enter_context, bind(host, port))
            address = host_and_port(host or "localhost", sockets[-1].getsockname()[1])
            say(f"pykbroker registry: http://{address}", sys.stdout)
        say(STARTED, sys.stdout)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(serve_forever, sockets, standalone.__name__, registry, settings.cors, name="http")
            await self._keep_lock(lock, store)

    async def _endpoints_in_zookeeper(self) -> list[str]:
        from pykbroker.image.zookeeper import link, tools

        connect = self._settings.zookeeper
        while True:
            try:
                if endpoints := await trio.to_thread.run_sync(tools.endpoints, connect, abandon_on_cancel=True):
                    return endpoints
                self._report(logging.INFO, f"Waiting for a broker to register at {connect}")
            except (link.NotOurs, ValueError) as error:
                advice = f"Set {PREFIX}KAFKASTORE_BOOTSTRAP_SERVERS instead"
                raise ConfigError(f"{PREFIX}KAFKASTORE_CONNECTION_URL cannot be used: {error}. {advice}") from None
            except OSError as error:
                self._report(logging.WARNING, f"Waiting for ZooKeeper: {error}")
            await trio.sleep(_RETRY_DELAY)

    async def _load(self, registry: Registry, lock: WriterLock) -> None:
        """Waits for Kafka without a limit, and for the init timeout if Kafka rejects the registry. Raises _StartFailed.

        A rejection may end too, because an init step may still create the user or its ACLs.
        """
        failing_since = locked_since = None
        while True:
            try:
                if await trio.to_thread.run_sync(lock.renew, abandon_on_cancel=True):
                    await registry.prepare()
                    return
                # After a crash, this registry's own earlier process is still a member for one session timeout.
                self._report(logging.INFO, f"Waiting for another registry to leave the group {lock.group}")
                locked_since = locked_since or time.monotonic()
                if time.monotonic() - locked_since > self._settings.session_timeout_ms / 1000 + _RETRY_DELAY:
                    await registry.read(lambda _: None)
                    return
            except (ClientError, RegistryError) as error:
                is_retriable = isinstance(error, ClientError) and error.is_retriable
                failing_since = None if is_retriable else failing_since or time.monotonic()
                if failing_since and time.monotonic() - failing_since >= self._settings.init_timeout_ms / 1000:
                    raise _StartFailed(f"the registry cannot start: {error}") from None
                self._report(logging.WARNING, f"Waiting for Kafka: {error}{_advice(error)}")
            await trio.sleep(_RETRY_DELAY)

    async def _keep_lock(self, lock: WriterLock, store: KafkaStore) -> None:
        while True:
            try:
                is_held = await trio.to_thread.run_sync(lock.renew, abandon_on_cancel=True)
            except ClientError as error:
                store.outage = f"Kafka is unavailable: {error}"
                self._report(logging.WARNING, f"The registry serves only reads, from memory. {store.outage}")
                await trio.sleep(_RETRY_DELAY)
                continue
            store.outage = None
            if is_held:
                self._report(logging.INFO, f"The registry is the writer of the topic {store.topic}")
            else:
                self._report(logging.WARNING, f"The registry is read-only while another is in the group {lock.group}")
            await trio.sleep(self._settings.session_timeout_ms / 5000)

    def _report(self, level: int, text: str) -> None:
        """Logs the registry's condition when it changes."""
        if text != self._condition:
            self._condition = text
            LOG.log(level, "%s", text)


def _advice(error: Exception) -> str:
    if getattr(error, "code", None) != ErrorCode.COORDINATOR_NOT_AVAILABLE:
        return ""
    return ". If this lasts, check that offsets.topic.replication.factor does not exceed the number of brokers"
