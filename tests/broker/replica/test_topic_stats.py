from contextlib import closing

import pytest

from pykbroker.broker.metadata.topics import RECOVERING
from pykbroker.broker.pending import MANY
from pykbroker.broker.replica.topic_stats import MAX_FLOWS, Flows
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.events.connections import MAX_NAME_LENGTH
from tests.broker.replica.cluster import LAG, Cluster
from tests.support.requests.asker import MemoryAsker, batch, fetch, produce, wants

SIZE = len(batch(3))


@pytest.fixture
def asker(stand):
    return MemoryAsker(stand)


def totals(flows):
    return {key: (flow.records, flow.bytes, flow.requests) for key, flow in flows.items()}


def test_clients_are_counted_only_while_watched(asker, stand):
    topic, stats = asker.create(2, "orders"), stand.replicas.stats
    produce(asker, topic, [(0, batch(3))])
    writers, readers = stats.watch_clients()
    produce(asker, topic, [(0, batch(3)), (1, batch(3))])
    fetch(asker, (topic, [wants(1, 0)]))
    fetch(asker, (topic, [wants(1, 3)]))
    stats.ignore_clients()
    produce(asker, topic, [(0, batch(3))])
    assert totals(writers) == {("raw", "orders"): (6, 2 * SIZE, 2)}
    assert totals(readers) == {("raw", "orders"): (0, SIZE, 2)}
    assert (stats.of("orders").records_in, stats.of("orders").bytes_in) == (12, 4 * SIZE)


@pytest.mark.parametrize("rows", [1, MANY + 1])
def test_a_fetch_that_waits_and_reads_again_counts_once(asker, stand, rows):
    topic = asker.create()
    produce(asker, topic, [(0, batch(3))])
    fetch(asker, (topic, [wants(index, 0) for index in range(rows)]), min_bytes=10 * SIZE)
    assert stand.replicas.stats.of(topic.name).bytes_out == SIZE


def test_duplicate_and_rejected_batches_count_no_records(asker, stand):
    topic = asker.create(max_message_bytes="500")
    once, gap = (batch(3, producer_id=7, producer_epoch=0, base_sequence=number) for number in (0, 9))
    for records in (once, once, gap, batch(1, 600)):
        produce(asker, topic, [(0, records)])
    fetch(asker, (topic, [wants(0, 0, -1)]))
    one = stand.replicas.stats.of(topic.name)
    assert (one.records_in, one.produces, one.failed_produces, one.bytes_rejected) == (3, 4, 1, len(batch(1, 600)))
    assert one.failed_fetches == 1


def test_the_brokers_own_requests_do_not_count_as_a_client(asker, stand):
    topic, stats = asker.create(), stand.replicas.stats
    stats.watch_clients()
    asker.session.authenticated(NODE)
    produce(asker, topic, [(0, batch(3))])
    fetch(asker, (topic, [wants(0, 0)]))
    assert stats.watch_clients() == ({}, {})
    assert (stats.of(topic.name).records_in, stats.of(topic.name).bytes_out) == (3, 0)


def test_a_deleted_topic_stays_only_in_the_total(asker, stand):
    topic, stats = asker.create(2), stand.replicas.stats
    stats.watch_clients()
    produce(asker, topic, [(0, batch(3))])
    fetch(asker, (topic, [wants(0, 0)]))
    asker.delete(topic)
    assert (stats.topics, stats.writers, stats.readers, stats.gone.records_in) == ({}, {}, {}, 3)


def test_flows_are_bounded_in_number_and_length():
    flows = Flows()
    for name in [*map(str, range(MAX_FLOWS)), "x" * 30_000, "x" * 30_000]:
        flows.count(RequestContext(0, 9, client_id=name), "orders", 1, 10)
    assert len(flows) == MAX_FLOWS
    assert ("0", "orders") not in flows
    assert flows["x" * MAX_NAME_LENGTH, "orders"].records == 2


def test_isr_changes_and_unclean_elections_are_counted(tmp_path):
    with closing(Cluster(tmp_path, (1, 2))) as cluster:
        leader, follower = cluster.partition(1).stats, cluster.partition(2).stats
        cluster.produce("a")
        cluster.pass_time(2 * LAG)
        cluster.shrink()
        cluster.alter()
        assert (leader.isr_shrinks, leader.isr_expands) == (1, 0)
        cluster.settle()
        assert (leader.isr_shrinks, leader.isr_expands) == (1, 1)
        assert (follower.replication_bytes_in, follower.bytes_in) == (leader.bytes_in, 0)
        cluster.elect(2, isr=(2,), leader_recovery_state=RECOVERING)
        cluster.publish()
        assert (leader.unclean_elections, follower.unclean_elections) == (0, 1)
