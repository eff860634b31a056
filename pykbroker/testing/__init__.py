"""The test kit: `from pykbroker.testing import KafkaBroker`, or the pytest fixture `kafka`.

A method of KafkaBroker calls an operation of admin/ through a link. Operations run on the brokers' event loop, and the
HTTP port serves the same ones. Every public operation is a method; api/ declares the documented ones for type checkers.

kafka_broker, api/, aio  KafkaBroker, its methods, and their awaitable forms
link                     connects a method to the brokers: thread_link with loop_thread, or process_link with remote/
forks, monkey_patching   keep a kit working when the test forks, or uses gevent or eventlet
unpatched                copies of standard modules that a test's patches do not reach
containers               Testcontainers' KafkaContainer and RedpandaContainer, configured by container_settings
librdkafka               detects a confluent-kafka that cannot use SCRAM with Kafka 4
notices                  shows the calls that have checked nothing, when a broker ends
running, failure_report  know the running brokers, for shaking and for the report of a failed test
registry_url             opens the port of the schema registry
plugin, own_address      the pytest fixtures, and an address that is known before the broker starts
fixture_order, defaults  what the ini options pykbroker_env and pykbroker_process do
late_choices             with pykbroker_env, fails a test whose marker or project comes after the broker's start
pytest_project           chooses the project file of the pytest fixtures
private_parts            uses pytest's private state of fixtures, and reports if a new version has changed it
keep_failed              `pytest --kafka-keep-failed`
versions                 `pytest --kafka-versions`
shake/                   `pytest --kafka-shake`: the part of shaking that is specific to pytest

Everything is imported on first use, because pytest loads the plugin in every run.
"""

import sys
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pykbroker.broker.config.errors import ConfigError
    from pykbroker.broker.node.shared_server import BrokerFailure, StartError
    from pykbroker.errors import KafkaError
    from pykbroker.protocol.apis import ApiKey
    from pykbroker.protocol.error_codes import ErrorCode
    from pykbroker.testing.api.fault import AsyncFault, Fault
    from pykbroker.testing.api.timing import KafkaClock
    from pykbroker.testing.kafka_broker import AsyncKafkaBroker, KafkaBroker
    from pykbroker.testing.plugin import kafka_fixture
    from pykbroker.workbench.admin.acls.least import Acl, NeededAcls
    from pykbroker.workbench.admin.client_settings import ClientCertificate
    from pykbroker.workbench.admin.faults.exchange import Request
    from pykbroker.workbench.admin.faults.match import RuleOptions
    from pykbroker.workbench.admin.topics import Topic
    from pykbroker.workbench.diagnostics.event import Event
    from pykbroker.workbench.serde.record import Record

__all__ = [
    "Acl",
    "ApiKey",
    "AsyncFault",
    "AsyncKafkaBroker",
    "BrokerFailure",
    "ClientCertificate",
    "ConfigError",
    "ErrorCode",
    "Event",
    "Fault",
    "KafkaBroker",
    "KafkaClock",
    "KafkaError",
    "NeededAcls",
    "Record",
    "Request",
    "RuleOptions",
    "StartError",
    "Topic",
]
# kafka_fixture needs pytest, and `import *` must work without it.
if sys.modules.get("pytest") or find_spec("pytest"):
    __all__ += ["kafka_fixture"]
_PLACES = {
    "Acl": "workbench.admin.acls.least",
    "ApiKey": "protocol.apis",
    "AsyncFault": "testing.api.fault",
    "AsyncKafkaBroker": "testing.kafka_broker",
    "BrokerFailure": "broker.node.shared_server",
    "ClientCertificate": "workbench.admin.client_settings",
    "ConfigError": "broker.config.errors",
    "ErrorCode": "protocol.error_codes",
    "Event": "workbench.diagnostics.event",
    "Fault": "testing.api.fault",
    "KafkaBroker": "testing.kafka_broker",
    "KafkaClock": "testing.api.timing",
    "KafkaError": "errors",
    "NeededAcls": "workbench.admin.acls.least",
    "Record": "workbench.serde.record",
    "Request": "workbench.admin.faults.exchange",
    "RuleOptions": "workbench.admin.faults.match",
    "StartError": "broker.node.shared_server",
    "Topic": "workbench.admin.topics",
    "kafka_fixture": "testing.plugin",
}


def __getattr__(name: str) -> Any:
    """Imports the names of __all__ on first use.

    The name of a Kafka error, such as NOT_LEADER_OR_FOLLOWER, is returned as a string, which fail() accepts and
    Request.error contains.
    """
    from importlib import import_module

    if name in _PLACES:
        if name != "kafka_fixture":
            import_module("pykbroker.testing.monkey_patching").import_trio()
        return getattr(import_module(f"pykbroker.{_PLACES[name]}"), name)
    if name.isupper() and name in import_module("pykbroker.protocol.error_codes").ErrorCode.__members__:
        return name
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
