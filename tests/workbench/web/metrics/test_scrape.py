"""/metrics, /health and /ready of running brokers."""

import math
import time
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.http_broker import served
from tests.support.waiting import eventually
from tests.workbench.web.metrics.scraping import Samples, scrape, status

RECORDED = Samples(Path(__file__).with_name("exporters.prom").read_text(encoding="utf-8"))
TOKEN = "a-token-for-prometheus"
BEARER = {"Authorization": f"Bearer {TOKEN}"}
TOPIC, REPLICAS = "kafka_server_brokertopicmetrics_", "kafka_server_replicamanager_"
# The recording leaves out the Raft metrics.
RAFT, QUORUM = "kafka_server_raftmetrics_", ("current_leader", "current_epoch", "number_of_voters")
REQUESTS = "kafka_network_requestmetrics_requests_total"


@contextmanager
def loaded(port, replicas):
    """Produces ten records to two of three partitions, plus one that is too large. A group commits seven."""
    settings = {"bootstrap.servers": port.bootstrap}
    admin, producer = AdminClient(settings), Producer(settings)
    admin.create_topics([NewTopic("orders", 3, replicas, config={"max.message.bytes": "2000"})])["orders"].result()
    for number, size in enumerate([100] * 10 + [3000]):
        producer.produce("orders", b"x" * size, partition=number % 2)
        assert producer.flush(60) == 0
    group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    with closing(Consumer(settings | group)) as consumer:
        consumer.subscribe(["orders"])
        assert len(consumer.consume(10, 60)) == 10
        consumer.commit(offsets=[TopicPartition("orders", 0, 2), TopicPartition("orders", 1, 5)], asynchronous=False)
        yield


@pytest.fixture(scope="module")
def single():
    with served("--http-token", TOKEN) as port, loaded(port, 1):
        yield port


@pytest.mark.slow
def test_names_and_labels_match_the_kafka_exporters(single):
    def shapes(samples):
        return {(one.name, frozenset(one.labels) - {"broker"}) for one in samples if "pykbroker" not in one.name}

    # Kafka creates these two metrics for a topic only after its first failed request.
    late = {(f"{TOPIC}failed{api}requests_total", frozenset(["topic"])) for api in ("produce", "fetch")}
    assert shapes(scrape(single, headers=BEARER)) == shapes(RECORDED) | late | {
        (RAFT + name, frozenset()) for name in QUORUM
    }


def test_a_single_broker_leads_its_own_quorum(single):
    samples = scrape(single, headers=BEARER)
    assert {name: samples.values(RAFT + name) for name in QUORUM} == {name: [1] for name in QUORUM}
    assert samples.values("pykbroker_voter_reachable", voter="1") == [1]


@pytest.mark.slow
def test_values_match_the_kafka_exporters(single):
    samples = scrape(single, headers=BEARER)
    for one in RECORDED:
        if not math.isnan(one.value):
            assert samples.values(one.name, **one.labels)[0] == one.value, one


@pytest.mark.slow
def test_request_connection_group_and_process_metrics_are_reported(single):
    samples = scrape(single, headers=BEARER)
    assert samples.values(REQUESTS, request="Produce") == [11]
    assert 0 < sum(samples.values(REQUESTS, request="FetchConsumer")) <= sum(samples.values(REQUESTS, request="Fetch"))
    assert samples.values("kafka_server_socket_server_metrics_connection_count", listener="PLAINTEXT")[0] >= 2
    assert samples.values("kafka_coordinator_group_groupmetadatamanager_numgroupsstable") == [1]
    assert samples.values(f"{REPLICAS}leadercount") == [sum(samples.values("kafka_topic_partitions"))]
    assert 10**7 < samples.values("process_resident_memory_bytes")[0] < 10**9
    assert samples.values("process_start_time_seconds") == [pytest.approx(time.time(), abs=3600)]


def test_only_health_and_ready_need_no_token(single):
    assert status(single, "/metrics") == 401
    assert single.ask("/health", method="GET") == (200, {"alive": True})
    assert single.ask("/ready", method="GET") == (200, {"ready": True})
    assert single.ask("/ready?broker=7", method="GET") == (503, {"ready": False})


def test_unknown_broker_id_is_rejected(single):
    code, answer = single.ask("/metrics?broker=7", headers=BEARER, method="GET")
    assert (code, answer["message"]) == (400, "there is no broker '7' here: give 1 or none")


@pytest.mark.slow
def test_a_stopped_broker_is_alive_but_not_ready():
    with served() as port:
        port.call("stop")
        assert (status(port, "/health"), status(port, "/ready")) == (200, 503)
        assert [(one.name, one.value) for one in scrape(port)] == [("pykbroker_broker_up", 0)]
        port.call("start")
        assert status(port, "/ready") == 200
        assert scrape(port).values("pykbroker_broker_up") == [1]


@pytest.mark.slow
def test_cluster_metrics_reflect_a_killed_broker():
    def when(name, values, **labels):
        return eventually(lambda: scrape(port), lambda samples: samples.values(name, **labels) == values)

    with served("--brokers", "3") as port:
        with loaded(port, 3):
            whole = when("kafka_log_log_logendoffset", [5, 5, 5], topic="orders", partition="0")
        assert sum(whole.values(f"{TOPIC}messagesin_total", topic="orders")) == 10
        assert sum(whole.values(f"{TOPIC}bytesout_total", topic="orders")) == 1700
        assert sum(whole.values(f"{TOPIC}replicationbytesout_total")) >= 2 * 1700
        assert whole.values("kafka_controller_kafkacontroller_activecontrollercount") == [1]
        assert whole.values("kafka_consumergroup_lag_sum") == [3]
        assert whole.values(REQUESTS, request="FetchFollower")
        assert {one.labels["broker"] for one in scrape(port, "?broker=2")} == {"2"}
        assert {one.name for one in scrape(port, "?broker=none")} == {
            one.name for one in whole if "broker" not in one.labels
        }

        port.call("kill", id=1)
        when("kafka_topic_partition_in_sync_replica", [2, 2, 2], topic="orders")
        when("kafka_consumergroup_lag_sum", [3])
        rest = when("pykbroker_broker_up", [0, 1, 1])
        assert rest.values("kafka_brokers") == [2]
        assert sum(rest.values(f"{REPLICAS}underreplicatedpartitions")) > 0
        assert [status(port, path) for path in ("/ready", "/ready?broker=1", "/metrics?broker=1")] == [200, 503, 503]

        port.call("kill")
        assert (status(port, "/health"), status(port, "/ready")) == (200, 503)
