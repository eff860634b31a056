"""Replaces the machine's time, sockets, threads and randomness. That cannot be undone, so each seed has a fork."""

import gc
import os
import pkgutil
import random
import sys
import time
from collections.abc import Callable
from contextvars import copy_context
from importlib import import_module
from inspect import isroutine
from random import Random
from typing import Any

import trio

from pykbroker import system
from pykbroker.broker.log import flushing
from pykbroker.broker.network import listener, node_channel
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.clock import SystemClock
from tests.simulation.network import Network
from tests.simulation.processes import Scheduler

WALL_ORIGIN = 1_800_000_000  # seconds since 1970 at the simulated time 0
_UNUSED = {"__main__", "cli", "client", "demo", "image", "kit_server", "security", "shake", "supervisor", "testing"}
_UNUSED |= {"web", "system"}  # the latter imports the modules for this operating system itself
_KEPT_IN_SETS = ("Connection", "Pending", "Session")
_METHODS_OF_WAITERS = ("on_change", "wake")
_GLOBALS: list[tuple[dict[str, Any], str, Any]] = []  # the functions, classes and random generators of pykbroker


def import_engine() -> None:
    """Imports the engine once for all seeds. A lazy import would also take a different path in each run."""
    for part in map(import_module, ("pykbroker", "pykbroker.broker", "pykbroker.workbench")):
        for package in pkgutil.iter_modules(part.__path__):
            if package.name not in _UNUSED | {"broker", "workbench"}:
                module = import_module(f"{part.__name__}.{package.name}")
                for inner in pkgutil.walk_packages(getattr(module, "__path__", []), f"{module.__name__}."):
                    import_module(inner.name)
    modules = [vars(module) for name, module in sorted(sys.modules.items()) if name.startswith("pykbroker.")]
    _GLOBALS.extend(
        (namespace, name, value)
        for namespace in modules
        for name, value in namespace.items()
        if isinstance(value, Random | type) or isroutine(value)
    )
    gc.freeze()


def replace_machine(scheduler: Scheduler, network: Network, seed: int, *, has_epoll: bool) -> None:
    draws = Random(f"{seed} machine")
    gc.disable()  # finalizers would run at moments that depend on what the parent process has allocated
    _replace_time(scheduler)
    _replace_randomness(draws)
    _replace_hashes()
    _replace_threads(scheduler, draws)
    _replace(listener.bind, network.bind)
    _replace(node_channel.open_socket, network.open_socket)
    _replace(system.send_file, network.send_file)
    _replace(system.open_epoll, network.open_epoll if has_epoll and system.ENDS else lambda: None)
    _replace(system.is_cached, lambda *_: draws.random() < 0.9)
    system.SOCKETS_ARE_FILES = False
    trio.lowlevel.wait_readable = network.wait_readable
    trio.lowlevel.notify_closing = network.notify_closing


def _replace(real: object, simulated: object) -> None:
    """Replaces a function in every module of pykbroker that has defined or imported it."""
    for namespace, name, value in _GLOBALS:
        if value is real:
            namespace[name] = simulated


def _replace_time(scheduler: Scheduler) -> None:
    simulated = {
        **dict.fromkeys(("monotonic", "perf_counter", "process_time", "thread_time"), lambda: scheduler.now),
        "time": lambda: WALL_ORIGIN + scheduler.now,
        "time_ns": lambda: WALL_ORIGIN * 10**9 + round(scheduler.now * 1e9),
    }
    for name, function in simulated.items():
        _replace(getattr(time, name), function)
        setattr(time, name, function)
    _replace(system.seconds_since_boot, time.monotonic)
    SystemClock.follow(None)
    MACHINE.__init__(time)  # it has stored the real functions


def _replace_randomness(draws: Random) -> None:
    seed = Random.seed
    Random.seed = lambda self, a=None, version=2: seed(self, draws.getrandbits(64) if a is None else a, version)
    os.urandom = draws.randbytes
    random.seed(draws.getrandbits(64))
    for _, _, value in _GLOBALS:
        if isinstance(value, Random):
            value.seed()
    # Trio shuffles the runnable tasks. It has this switch for Hypothesis and pytest-trio.
    trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING = True
    trio._core._run._r.seed()


def _replace_hashes() -> None:
    """Numbers the objects that the engine keeps in sets. Their addresses, and so their order, differ between runs."""
    numbers: dict[int, tuple[int, object]] = {}

    def number(self: object) -> int:
        return numbers.setdefault(id(self), (len(numbers), self))[0]

    classes = [value for _, _, value in _GLOBALS if isinstance(value, type) and value.__hash__ is object.__hash__]
    for each in classes:
        if each.__name__ in _KEPT_IN_SETS or any(hasattr(each, name) for name in _METHODS_OF_WAITERS):
            each.__hash__ = number


def _replace_threads(scheduler: Scheduler, draws: Random) -> None:
    """Runs a thread's work in the event loop, before or after a random delay in which other tasks run."""

    def delay() -> float:
        return draws.expovariate(1 / ((0.1 if draws.random() < 0.02 else 0.0005) + scheduler.running.disk_delay))

    async def run_sync(function: Callable[..., Any], *arguments: Any, abandon_on_cancel: bool = False, **_: Any) -> Any:
        await trio.lowlevel.checkpoint_if_cancelled()
        with trio.CancelScope(shield=not abandon_on_cancel):
            if draws.random() < 0.5:
                await trio.sleep(delay())
                return copy_context().run(function, *arguments)
            result = copy_context().run(function, *arguments)
            await trio.sleep(delay())
        return result

    trio.to_thread.run_sync = run_sync
    trio.from_thread.check_cancelled = lambda: None
    flushing.THREADS = 0
