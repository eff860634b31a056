"""Lets kafka-configs change advertised.listeners of a broker that was configured for ZooKeeper.

Kafka allowed that with ZooKeeper, and some versions of Testcontainers depend on it. Our broker rejects the request, as
Kafka 4 does. So the script sends the value to a Unix socket of the broker's process, which then restarts in place.
"""

import os
import signal
import socket
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from logging import getLogger
from threading import Event, Thread
from typing import NoReturn

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.setting import COMMAND_LINE
from pykbroker.broker.observability import line_writer
from pykbroker.system.processes import unix_socket

LOG = getLogger("pykbroker.broker")
SETTING = "advertised.listeners"
_ACCEPTED = b"accepted"
_TIMEOUT_SECONDS = 60


def _path(broker_id: str) -> str:
    return f"/tmp/pykbroker-broker-{broker_id}.sock"


def request(broker_id: str, value: str) -> bool:
    """Returns True once the broker has stopped for its restart, or False if this container has no such broker.

    Raises ConfigError for an invalid value, or OSError.
    """
    with unix_socket() as connection:
        connection.settimeout(_TIMEOUT_SECONDS)
        try:
            connection.connect(_path(broker_id))
        except (FileNotFoundError, ConnectionRefusedError):
            return False
        except PermissionError:
            raise ConfigError(f"only the broker's user and root can change {SETTING}") from None
        connection.sendall(os.fsencode(value))
        connection.shutdown(socket.SHUT_WR)
        response = _read_all(connection)
    if response != _ACCEPTED:
        raise ConfigError(os.fsdecode(response) or f"broker {broker_id} stopped before it changed {SETTING}")
    return True


class Listener:
    """The broker's side. After a valid request it stops the broker, and `value` has the new setting.

    `variables_for(value)` returns the variables that apply a value. It raises ConfigError if the value is invalid.
    """

    def __init__(self, broker_id: str, is_ready: Event, variables_for: Callable[[str], Mapping[str, str]]) -> None:
        self.value: str | None = None
        self._variables_for = variables_for
        self._variables: Mapping[str, str] = {}
        self._requester: socket.socket | None = None
        self._socket = unix_socket()
        try:
            with suppress(FileNotFoundError):
                os.unlink(path := _path(broker_id))
            self._socket.bind(path)
            os.chmod(path, 0o600)
            self._socket.listen()
        except OSError as error:
            self._socket.close()
            LOG.info("kafka-configs cannot change %s, because %s cannot be created: %s", SETTING, path, error)
        else:
            Thread(target=self._serve, args=(is_ready,), name="kafka-configs", daemon=True).start()

    def _serve(self, is_ready: Event) -> None:
        is_ready.wait()
        while self.value is None:
            connection = self._socket.accept()[0]
            try:
                self._handle(connection)
            except OSError as error:
                LOG.warning("kafka-configs did not complete its request: %s", error)
            if connection is not self._requester:
                connection.close()
        LOG.info("Restarting the broker with %s=%s", SETTING, self.value)
        os.kill(os.getpid(), signal.SIGTERM)

    def _handle(self, connection: socket.socket) -> None:
        connection.settimeout(_TIMEOUT_SECONDS)
        value = os.fsdecode(_read_all(connection))
        try:
            self._variables = self._variables_for(value)
        except ConfigError as error:
            connection.sendall(os.fsencode(str(error).removeprefix(f"{COMMAND_LINE}: ")))
        else:
            connection.sendall(_ACCEPTED)
            # The connection stays open until restart(), so that the script cannot reach the old broker afterwards.
            self.value, self._requester = value, connection

    def restart(self, environ: Mapping[str, str], arguments: Sequence[str]) -> NoReturn:
        """Runs this process's command again with further `arguments`. `environ` is its original environment."""
        line_writer.flush()
        os.execve(sys.executable, [*sys.orig_argv, *arguments], {**environ, **self._variables})


def _read_all(connection: socket.socket) -> bytes:
    with connection.makefile("rb") as reader:
        return reader.read()
