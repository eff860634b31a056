"""The page's fault and broker endpoints on a single broker. test_cluster.py covers --brokers 3."""

from contextlib import closing

import pytest
import trio
from kafka import KafkaProducer
from kafka.errors import KafkaError, PolicyViolationError

from pykbroker.broker.config.parse import load
from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.cli.serve.own_broker import OwnBroker
from pykbroker.workbench.admin.faults.requests import requests
from pykbroker.workbench.web.api.cluster.overview import overview
from pykbroker.workbench.web.api.faults import list_faults, switch_off, switch_on
from tests.support.http_broker import served
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
REJECTION = {"api": "Produce", "error": "POLICY_VIOLATION"}


@pytest.fixture(scope="module")
def running():
    with served() as one:
        yield one


@pytest.fixture
def broker(running):
    yield running
    running.call("faults/off")


def producer_of(broker):
    return closing(KafkaProducer(bootstrap_servers=broker.bootstrap, retries=0, enable_idempotence=False))


def write(broker, topic="orders"):
    with producer_of(broker) as producer:
        return producer.send(topic, b"one").get(30).offset


def test_fault_matches_only_its_topic_until_it_is_used_up(broker):
    made = broker.call("faults/on", kind="fail", topic="orders", times=1, **REJECTION)
    write(broker, "clicks")
    assert broker.get("faults/list") == {"on": 1, "faults": [made]}
    with pytest.raises(PolicyViolationError):
        write(broker)
    write(broker)
    assert broker.get("faults/list") == {"on": 0, "faults": [made | {"fired": 1, "is_on": False}]}


def test_a_fault_is_on_while_it_holds_its_last_request(broker):
    made = broker.call("faults/on", kind="hold", api="produce", times=1)
    with producer_of(broker) as producer:
        sent = producer.send("orders", b"one")
        eventually(lambda: broker.get("faults/list"), lambda now: now["faults"][0]["fired"] and now["on"])
        assert not sent.is_done
        broker.call("faults/off", id=made["id"])
        sent.get(30)


def test_fault_survives_a_restart(broker):
    broker.call("faults/on", kind="fail", **REJECTION)
    broker.call("cluster/broker", broker=1, action="kill")
    assert broker.get("faults/list")["on"] == 1
    broker.call("cluster/broker", broker=1, action="start")
    with pytest.raises(PolicyViolationError):
        write(broker)


def test_switching_a_full_disk_off_brings_the_broker_back(broker):
    before = write(broker)
    broker.call("faults/on", kind="full_disk")
    with pytest.raises(KafkaError):
        write(broker)
    eventually(lambda: broker.get("cluster"), lambda now: now["brokers"][0]["state"] == "down")
    broker.call("faults/off")
    assert write(broker) == before + 1


def test_the_kit_and_the_page_share_their_faults(broker):
    broker.call("faults/on", kind="slow_disk", seconds=0)
    made = broker.call("fail", **REJECTION)
    listed = [one["description"] for one in broker.get("faults/list")["faults"]]
    assert listed == ["slow_disk(0)", "fail(Produce, POLICY_VIOLATION)"]
    broker.call("faults/off")
    assert broker.call("fault", id=made["id"])["is_lifted"]
    write(broker, "recorded")
    assert len(broker.call("requests", api="Produce", topic="recorded")) == 1


@pytest.mark.parametrize(
    ("path", "body", "message"),
    [
        ("faults/on", {"kind": "stop"}, "kind must be one of fail, "),
        ("faults/on", {"kind": "fail", "api": "Produce"}, "fail needs error"),
        ("faults/on", {"kind": "hold", "api": "Prodce"}, "did you mean Produce?"),
        ("faults/on", {"kind": "full_disk", "topic": "orders"}, "full_disk has no 'topic'"),
        ("faults/on", {"kind": "hold", "api": "*", "broker": 7}, "there is no broker 7"),
        ("faults/on", {"kind": "delay", "api": "*", "seconds": -1}, "seconds must be"),
        ("faults/off", {"id": 999}, "fault 999 does not exist"),
        ("cluster/broker", {"broker": 1, "action": "pause"}, "stop, kill or start"),
        ("cluster/broker", {"broker": 7, "action": "stop"}, "there is no broker 7"),
    ],
)
def test_invalid_request_is_rejected_and_adds_no_fault(broker, path, body, message):
    status, answer = broker.ask(f"/api/{path}", body)
    assert status in (400, 409)
    assert message in answer["message"]
    assert broker.get("faults/list")["faults"] == []


def test_requests_are_intercepted_only_for_faults_or_the_request_list(tmp_path):
    owner = OwnBroker(load(None, {}, [f"log.dirs={tmp_path}", "listeners=PLAINTEXT://127.0.0.1:0"]), None, None)

    async def has_detour(inside):
        return inside.broker.dispatcher.has_detour

    async def main():
        async with trio.open_nursery() as nursery:
            ready = trio.Event()
            nursery.start_soon(owner.run, lambda *_: ready.set())
            await ready.wait()
            site = owner.cluster()
            await overview(site)
            await list_faults(site)
            assert not await site.brokers.call(1, has_detour)
            await switch_on(site, "hold", api="Fetch")
            assert await site.brokers.call(1, has_detour)
            await switch_off(site)
            assert not await site.brokers.call(1, has_detour)
            await site.run(requests, {})
            assert await site.brokers.call(1, has_detour)
            owner.stop()

    trio.run(main, clock=LoopClock())
