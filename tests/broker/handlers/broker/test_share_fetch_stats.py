from tests.support.requests.asker import batch, produce
from tests.support.requests.share_member import Shared


def test_a_share_consumer_counts_as_a_reader(sharing):
    shared, stats = Shared(sharing), sharing.stand.replicas.stats
    _, readers = stats.watch_clients()
    produce(sharing, shared.topic, [(0, batch(3))])
    assert shared.member().take() == [(0, 2, 1)]
    assert [flow.bytes for flow in readers.values()] == [stats.of(shared.topic.name).bytes_out] == [len(batch(3))]
