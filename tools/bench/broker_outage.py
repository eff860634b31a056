"""The row of application_restart.py for an application that ends while its broker is down."""

import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Final

from tools.bench import loads
from tools.bench.processes import Broker, Kafka, Pykbroker

NAME: Final = "the application ends while its broker is down"
# Runs a consumer of a topic. Yields its process, and the seconds to its first record.
Application = Callable[[Broker, str], AbstractContextManager[tuple["subprocess.Popen[bytes]", float]]]


def measure(like: Broker, folder: Path, application: Application) -> tuple[float, float]:
    """Returns the seconds to the first record at the application's first start, and after the outage."""
    with ExitStack() as running, _own_broker(like, folder) as broker:  # the broker stops first
        with application(broker, loads.new_topic(broker.address, 1)):
            pass  # fills the file cache, and creates the offsets topic
        topic = loads.new_topic(broker.address, 1)
        _, first = running.enter_context(application(broker, topic))
    with _own_broker(like, folder) as broker, application(broker, topic) as (_, restarted):
        return first, restarted


@contextmanager
def _own_broker(like: Broker, folder: Path) -> Iterator[Broker]:
    """Runs a broker of the same kind as `like`, which has to keep running for the other rows."""
    broker = Kafka(folder) if isinstance(like, Kafka) else Pykbroker(folder)
    try:
        yield broker
    finally:
        broker.stop()
