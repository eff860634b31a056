"""Measures the schema registry: its first call, the load of many schemas, and look-ups with few and with many."""

import json
import statistics
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from tools.bench.processes import Pykbroker

NAME = "registry"
FEW, MANY = 10, 10_000
TARGETS = {
    "first call on its own port, ms": "≤ 150 ms",
    "first call on the HTTP port, ms": "≤ 150 ms",
    "first call that registers, ms": "≤ 150 ms",
    f"load of {MANY:,} schemas, ms": "≤ 1000 ms",
}
_CALLS = 300  # for the median of a look-up


class _Client:
    def __init__(self, broker: Pykbroker, url: str) -> None:
        self._broker = broker
        self._connection = HTTPConnection(url.removeprefix("http://"), timeout=120)

    def milliseconds(self, path: str, body: Any = None) -> float:
        """Sends a GET, or a POST with `body`, and returns the time until the response is complete."""
        data, started = None if body is None else json.dumps(body), time.perf_counter()
        self._connection.request("POST" if data else "GET", path, data, {"Content-Type": "application/json"})
        with self._connection.getresponse() as response:
            text = response.read()
        if response.status != 200:
            raise RuntimeError(f"{path} has failed: {text!r}")
        return 1000 * (time.perf_counter() - started)

    def figures(self, title: str, path: str, body: Any = None) -> dict[str, float]:
        """Returns the time of one call, and the broker's CPU time, which depends less on other programs."""
        before = self._broker.cpu_seconds()
        elapsed = self.milliseconds(path, body)
        return {f"{title}, ms": elapsed, f"{title}, CPU ms": 1000 * (self._broker.cpu_seconds() - before)}

    def close(self) -> None:
        self._connection.close()


@contextmanager
def _started(folder: Path) -> Iterator[tuple[_Client, _Client]]:
    """Starts a broker, and yields clients for its HTTP port and for the registry's own port."""
    broker = Pykbroker(folder, "--http-port", "0", "--registry-port", "0")
    try:
        assert broker.process.stdout is not None
        http, own = (broker.process.stdout.readline().split()[-1] for _ in range(2))
        with closing(_Client(broker, http)) as first, closing(_Client(broker, own)) as second:
            yield first, second
    finally:
        broker.stop()


def _schema(number: int) -> str:
    fields = [{"name": f"field{index}", "type": ["null", "string"], "default": None} for index in range(10)]
    return json.dumps({"type": "record", "name": f"Record{number}", "fields": fields}, separators=(",", ":"))


def _register(client: _Client, numbers: range) -> float:
    return statistics.median(client.milliseconds(f"/subjects/s{n}/versions", {"schema": _schema(n)}) for n in numbers)


def _look_ups(client: _Client, count: int) -> dict[str, float]:
    numbers = [1 + index * 31 % count for index in range(_CALLS)]
    by_id = [client.milliseconds(f"/schemas/ids/{number}") for number in numbers]
    by_text = [client.milliseconds("/subjects/s5", {"schema": _schema(5)}) for _ in numbers]
    return {
        f"look-up by id among {count:,}, ms": statistics.median(by_id),
        f"look-up by text among {count:,}, ms": statistics.median(by_text),
    }


def measure(many: int = MANY) -> dict[str, float]:
    """Returns the times in ms. The load includes the first call, after a restart."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with _started(folder) as (http, _):
            figures = http.figures("first call on the HTTP port", "/registry/subjects")
        with _started(folder) as (_, own):
            figures |= own.figures("first call on its own port", "/subjects")
        with _started(folder) as (_, own):
            figures |= own.figures("first call that registers", "/subjects/s1/versions", {"schema": _schema(1)})
            _register(own, range(2, FEW + 1))
            figures |= _look_ups(own, FEW)
            figures["registration, ms"] = _register(own, range(FEW + 1, many + 1))
        with _started(folder) as (_, own):
            figures |= own.figures(f"load of {many:,} schemas", f"/schemas/ids/{many}")
            return figures | _look_ups(own, many)
