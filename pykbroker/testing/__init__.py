"""A Kafka for tests: `from pykbroker.testing import KafkaBroker`, or the pytest fixture `kafka`.

A method of KafkaBroker (face/) calls an operation through a link; operations run on the brokers' event loop, and the
HTTP port serves the same ones. A new ability is an `@operation`, a method, and its line in the async class.

kafka_broker, options   KafkaBroker and its arguments
face/, aio              its methods, and how they become awaitable
link                    how a method reaches the kit: thread_link with loop_thread, or process_link
forks, monkey_patching  what keeps a kit working when the test forks, or uses gevent or eventlet
remote/                 operations as JSON, for process_link and HTTP
inside/, assembly       the kit on the loop: brokers, topics, groups, waits, the report
faults/                 the list of requests, and rules that break them
timing/                 the clock that tests wind on
versions/               the answers of older releases
plugin, own_address     the fixtures of pytest, and an address that is known before the broker is there
record                  Record, and what becomes of a value that a test writes
tables, saved_topic     files that fill a topic
batches                 new records as batches, compressed if needed

All of it is imported when it is first used: pytest loads the plugin in every run.
"""

import sys
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pykbroker.admin.faults.exchange import Request
    from pykbroker.errors import KafkaError
    from pykbroker.serde.record import Record
    from pykbroker.testing.api.fault import Fault
    from pykbroker.testing.kafka_broker import KafkaBroker
    from pykbroker.testing.plugin import kafka_fixture

__all__ = ["Fault", "KafkaBroker", "KafkaError", "Record", "Request"]
# kafka_fixture needs pytest, and `import *` must work without it.
if sys.modules.get("pytest") or find_spec("pytest"):
    __all__ += ["kafka_fixture"]
_PLACES = {
    "Fault": "testing.api.fault",
    "KafkaBroker": "testing.kafka_broker",
    "KafkaError": "errors",
    "Record": "serde.record",
    "Request": "admin.faults.exchange",
    "kafka_fixture": "testing.plugin",
}


def __getattr__(name: str) -> Any:
    """Besides __all__, each of Kafka's errors, such as NOT_LEADER_OR_FOLLOWER, as fail() and Request.error name it."""
    from importlib import import_module

    if name in _PLACES:
        if name != "kafka_fixture":
            import_module("pykbroker.testing.monkey_patching").import_trio()
        return getattr(import_module(f"pykbroker.{_PLACES[name]}"), name)
    if name.isupper() and name in import_module("pykbroker.protocol.error_codes").ErrorCode.__members__:
        return name
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
