"""Finds the local process that listens on a port. Used only to explain that the port is in use."""

import os
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Any, NamedTuple

import psutil

from pykbroker.system import ports
from pykbroker.system.usage import process_ids

# The lock file in each log directory, as in Kafka.
_LOCK = ".lock"
# The programs that publish the ports of Docker containers, on Linux and on macOS.
_PROXY = "docker-proxy"
_PROXIES = (_PROXY, "com.docker.backend")
# The process has exited, or belongs to another user. Some failures on Windows raise RuntimeError.
_UNREADABLE = (psutil.Error, OSError, RuntimeError)


class Holder(NamedTuple):
    """A process that listens on a port. `directories` are its log directories if it is a pykbroker."""

    pid: int
    program: str
    directories: tuple[str, ...]

    @property
    def is_pykbroker(self) -> bool:
        return self.program == "pykbroker"

    @property
    def is_container(self) -> bool:
        return self.program in _PROXIES


def port_holder(port: int) -> Holder | None:
    """Returns the process that listens on `port`, or None if there is none or it belongs to another user."""
    listeners = _listeners(port)
    for pid in process_ids():
        with suppress(*_UNREADABLE):
            process = psutil.Process(pid)
            words = process.cmdline()
            program = program_of(words)
            # Docker's proxy runs as root, so its sockets are not readable. Match its arguments instead.
            if pid in listeners or (program == _PROXY and ("-host-port", str(port)) in pairwise(words)):
                return Holder(pid, program, _directories(process) if program == "pykbroker" else ())
    return None


def _listeners(port: int) -> set[int]:
    """Returns the ids of the processes that listen on `port`."""

    def listens(socket: Any) -> bool:
        return bool(socket.status == psutil.CONN_LISTEN and socket.laddr.port == port)

    pids: set[int] = set()
    if ports.LISTS_SOCKETS_BY_PROCESS:
        for pid in process_ids():
            with suppress(*_UNREADABLE):
                pids.update(pid for each in psutil.Process(pid).net_connections("tcp") if listens(each))
    else:
        with suppress(*_UNREADABLE):
            pids.update(each.pid for each in psutil.net_connections("tcp") if listens(each))
    return pids


def _directories(process: psutil.Process) -> tuple[str, ...]:
    paths = (os.path.split(file.path) for file in process.open_files())
    return tuple(dict.fromkeys(directory for directory, name in paths if name == _LOCK))


def program_of(words: Sequence[str]) -> str:
    """Returns the program name for a command line: "pykbroker" or "Apache Kafka" instead of python or java."""
    modules = [module for option, module in pairwise(words) if option == "-m"]
    # The brokers that `up` and a supervisor start have entry points of their own.
    is_child = any(module.startswith("pykbroker.cli.") for module in modules)
    programs = (os.path.basename(word).removesuffix(".exe") for word in words[:2])
    if is_child or "pykbroker" in (*programs, *modules):
        return "pykbroker"
    if "kafka.Kafka" in words:
        return "Apache Kafka"
    return os.path.basename(words[0]) if words and words[0] else "unknown"
