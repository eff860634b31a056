"""Reserves one address for the successive brokers of a test run, before the application reads its configuration."""

import os
import socket
from collections.abc import Iterable

from pykbroker.system.ports import CAN_RESERVE_PORTS

HOST = "127.0.0.1"


class OwnAddress:
    """Reserves a port, and stores its address in the environment variables `names` until release()."""

    def __init__(self, names: Iterable[str]) -> None:
        self._holder = socket.socket()
        if CAN_RESERVE_PORTS:
            # SO_REUSEADDR lets a broker bind the port too. The system does not assign it to other sockets.
            self._holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._holder.bind((HOST, 0))
        self.port: int = self._holder.getsockname()[1]
        if not CAN_RESERVE_PORTS:
            self._holder.close()
        self._before = {name: os.environ.get(name) for name in names}
        os.environ.update(dict.fromkeys(self._before, f"{HOST}:{self.port}"))

    def release(self) -> None:
        """Releases the port and restores the environment variables."""
        self._holder.close()
        for name, value in self._before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
