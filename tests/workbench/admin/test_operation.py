"""An operation is defined once, and is then available as a method and as an HTTP route."""

import os
import sys
from types import ModuleType

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.testing.remote import pool
from pykbroker.workbench.admin.catalog import catalog, entry_of
from pykbroker.workbench.admin.operation import BROKER_CALLS, OPERATIONS, is_in_process_only
from pykbroker.workbench.discovery.http_client import Client, RequestFailed
from pykbroker.workbench.discovery.running import running
from pykbroker.workbench.web.api.endpoint import endpoints
from tests.support.http_broker import served

pytestmark = pytest.mark.slow

NEW_OPERATION = '''
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation

@broker_call
async def greeting(local: LocalBroker, word: str) -> str:
    return f"{word} from {local.broker.node_id}"

@operation
async def greet(cluster: Cluster, word: str = "hello") -> list[str]:
    """Returns a greeting from each broker."""
    return list((await cluster.brokers.call_all(greeting, word)).values())
'''


@pytest.fixture
def new_operation(tmp_path, monkeypatch):
    """Defines the operation `greet` in this process and in every Python subprocess."""
    (tmp_path / "sitecustomize.py").write_text(NEW_OPERATION)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.syspath_prepend(tmp_path)
    module = ModuleType("new_operation")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(NEW_OPERATION, vars(module))
    pool.end_idle()  # a child that an earlier kit has left lacks the operation
    yield
    pool.end_idle()
    del BROKER_CALLS[module.greeting], OPERATIONS["greet"]


def greetings(word, brokers):
    return [f"{word} from {number}" for number in range(1, brokers + 1)]


@pytest.mark.usefixtures("new_operation")
@pytest.mark.parametrize(("brokers", "process"), [(1, False), (2, False), (1, True)])
async def test_a_new_operation_is_a_method_of_the_kit_and_of_aio(brokers, process):
    with KafkaBroker(brokers=brokers, process=process) as kafka:
        assert kafka.greet() == greetings("hello", brokers)
        assert await kafka.aio.greet(word="hi") == greetings("hi", brokers)


@pytest.mark.usefixtures("new_operation")
@pytest.mark.parametrize(("arguments", "brokers"), [((), 1), (("--brokers", "2"), 2)])
def test_a_new_operation_is_in_the_http_api_and_in_openapi(arguments, brokers):
    with served(*arguments) as api:
        assert api.call("greet", word="hi") == greetings("hi", brokers)
        assert "Returns a greeting from each broker." in str(api.get("openapi.json")["paths"]["/api/greet"])


def test_an_unknown_operation_raises_attribute_error():
    assert not hasattr(KafkaBroker(), "greet")
    assert not hasattr(KafkaBroker().aio, "greet")


def test_advance_clock_is_the_only_in_process_only_operation():
    assert [name for name, entry in catalog().items() if is_in_process_only(entry.function)] == ["advance_clock"]


def test_every_broker_call_has_a_json_form():
    """In-process calls are not serialized, so most tests would not notice a type without a JSON form."""
    catalog()
    endpoints()
    assert len([entry_of(function) for function in BROKER_CALLS]) > 20


def test_the_private_port_of_a_plain_broker_runs_no_broker_calls():
    with served() as api:
        [card] = [card for card in running() if card.page == api.url]
        client = Client(card.url, card.token)
        assert client.ask("/events") == []
        with pytest.raises(RequestFailed, match="there is no /api/call"):
            client.ask("/call", {"module": "pykbroker.workbench.admin.cluster", "name": "is_serving", "arguments": {}})
