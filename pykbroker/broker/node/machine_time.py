"""Reads the machine's real time, even while a test fakes the time with a mock, freezegun or time-machine."""

import datetime
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from importlib.machinery import BuiltinImporter, ModuleSpec
from importlib.util import module_from_spec
from types import ModuleType


def _unpatched_time() -> ModuleType:
    """Returns a new instance of the `time` module, because a test may have patched the shared one already."""
    # The class itself is the loader of built-in modules, but the stubs expect an instance.
    module = module_from_spec(ModuleSpec("time", BuiltinImporter))  # type: ignore[arg-type]
    BuiltinImporter.exec_module(module)
    return module


class Machine:
    def __init__(self, time: ModuleType | None = None) -> None:
        time = time or _unpatched_time()
        self.monotonic: Callable[[], float] = time.monotonic
        self._time_ns: Callable[[], int] = time.time_ns
        self.synchronize()

    def synchronize(self) -> None:
        """Records the difference between wall time and monotonic time, which changes when the machine sleeps."""
        escape_hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
        now: int = escape_hatch.time.time_ns() if escape_hatch and escape_hatch.is_travelling() else self._time_ns()
        self._origin_ns = now - round(self.monotonic() * 1e9)

    def time_ns(self) -> int:
        # time-machine may patch the built-in time.time_ns itself at any moment, even from another thread. If it is
        # loaded, derive the wall time from the monotonic time instead.
        if "time_machine" in sys.modules:
            return self._origin_ns + round(self.monotonic() * 1e9)
        return self._time_ns()

    @contextmanager
    def for_certificates(self) -> Iterator[int]:
        """Yields the real time in milliseconds, and undoes freezegun's patch of datetime.datetime within the block.

        cryptography caches the first datetime class that it sees. With freezegun's class, every later test would fail.
        """
        original = datetime.datetime
        vars(datetime)["datetime"] = getattr(sys.modules.get("freezegun.api"), "real_datetime", original)
        try:
            yield self.time_ns() // 1_000_000
        finally:
            vars(datetime)["datetime"] = original
