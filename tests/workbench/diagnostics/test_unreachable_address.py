"""The rule unreachable_address, with the sequences of requests that real clients send."""

from types import SimpleNamespace as Fake

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.workbench.diagnostics.remote.facts import Committed, Described, HasNewRecords, RemoteGroup, Result
from pykbroker.workbench.diagnostics.requests import Closed, Peer
from pykbroker.workbench.diagnostics.rule import Finding
from pykbroker.workbench.diagnostics.rules.connections.unreachable_address import UnreachableAddress
from pykbroker.workbench.diagnostics.view import View

UNUSED = {HasNewRecords: False, Described: RemoteGroup("g", False, []), Committed: {}}
CONFIG = BrokerConfig({"advertised.listeners": "PLAINTEXT://kafka-1:19092"})


def exchange(step, node):
    """Returns the API key, request and response of a step. `node` is the leader and the coordinator."""
    address = {"node_id": node, "host": f"kafka-{node}", "port": 19092}
    if step.isupper():
        return ApiKey[step], None, None
    if step == "group":
        return ApiKey.FIND_COORDINATOR, FindCoordinatorRequest(key="g"), FindCoordinatorResponse(**address)
    topics = {"all": None, "brokers": []}.get(step, [MetadataRequestTopic(name="t")])
    request = MetadataRequest(topics, allow_auto_topic_creation=step != "describe")
    topic = Fake(name="t", partitions=[] if step == "missing" else [Fake(leader_id=node)])
    return ApiKey.METADATA, request, Fake(brokers=[Fake(**address)], topics=[topic])


def diagnoses(start, loop, pause, brokers=1, facts=UNUSED):
    """Sends the steps of `start` to broker 1, and then repeats those of `loop`. The last broker has the data."""
    view = View(Fake(config=CONFIG, node_id=1, image=Fake(brokers=range(brokers))), 1.0, 0.0, 0.0)
    rule, texts = UnreachableAddress(), set()
    peer = Peer("app", "127.0.0.1", 1, "127.0.0.1", 9092, "PLAINTEXT", "")
    for steps in (start, *[loop] * 60):
        for step in steps.split():
            if step == "close":
                rule.on_event(Closed(peer), view)
                peer = peer._replace(port=peer.port + 1)
                continue
            key, request, response = exchange(step, brokers)
            sampled = Fake(key=key, peer=peer, request=request, version=4)
            list(rule.on_request(sampled, view))
            rule.on_response(Fake(key=key, sampled_request=sampled, response=response), view)
        texts |= {result.text for result in rule.sweep(view) if isinstance(result, Finding)}
        for query in list(view.facts.queries):
            view.facts.store(query, Result(view.now, facts[type(query)]))
        view.now += pause
    return texts


STUCK = {
    "Java consumer with SASL": ("SASL_HANDSHAKE SASL_AUTHENTICATE", "topic group", 1),
    "librdkafka producer": ("brokers", "topic close", 2),
    "librdkafka consumer": ("", "brokers group close", 0.2),
    "Sarama consumer": ("all topic group", "topic", 0.5),
    "kafka-go consumer": ("", "group close", 5),
    "franz-go consumer": ("describe", "group", 10),
}
HEALTHY = {
    "check of the brokers": ("", "brokers close", 1),
    "check of a topic": ("", "topic topic close", 1),
    "slow check of a topic": ("", "topic close", 5),
    "check by a new consumer": ("", "describe describe group close", 2),
    "check by an idle consumer": ("group", "describe", 1),
    "check by an idle producer": ("INIT_PRODUCER_ID", "topic", 1),
    "two probes of one producer": ("", "topic topic", 10),
    "check without auto-creation": ("INIT_PRODUCER_ID", "describe", 4),
    "monitor of all topics": ("", "all topic group", 1),
    "monitor of a topic": ("", "topic", 0.1),
    "monitor of a group": ("brokers", "group", 1),
    "admin client": ("", "describe", 0.1),
    "producers that send nothing": ("", "topic INIT_PRODUCER_ID close", 1),
    "producer of a missing topic": ("INIT_PRODUCER_ID", "missing", 0.1),
    "burst at the start": ("topic " * 8, "topic", 5),
    "host that has arrived": ("PRODUCE close", "topic close", 1),
}


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("client", STUCK)
def test_a_client_that_keeps_retrying_is_reported(client, brokers):
    [text] = diagnoses(*STUCK[client], brokers)
    assert f"cannot reach kafka-{brokers}:19092: it came to 127.0.0.1:9092" in text


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("client", HEALTHY)
def test_a_healthy_client_behind_a_port_mapping_is_not_reported(client, brokers):
    assert diagnoses(*HEALTHY[client], brokers) == set()


@pytest.mark.parametrize(
    "facts",
    [
        {HasNewRecords: True},
        {Described: RemoteGroup("g", True, [Fake()])},
        {Committed: {("t", 0): 1}},
        *({failed: None} for failed in UNUSED),
    ],
)
def test_a_client_that_may_work_on_another_broker_is_not_reported(facts):
    assert diagnoses("", "topic group", 1, 3, UNUSED | facts) == set()


@pytest.mark.parametrize(("brokers", "count"), [(1, 1), (3, 0)])
def test_a_client_that_never_returns_is_reported_only_by_a_single_broker(brokers, count):
    assert len(diagnoses("brokers close", "", 1, brokers)) == count
