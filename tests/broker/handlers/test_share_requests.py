"""Share group behaviour that deliberately differs from Kafka's, or would take too long to test over a socket."""

import pytest

from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from tests.support.requests.asker import Topic, batch, clock_of, produce
from tests.support.requests.cluster_asker import ShareAsker
from tests.support.requests.share_member import ACCEPT, RENEW, Shared, acquired, codes

UNSAFE_DOWNGRADE = 3
STRANGER = Topic("no such topic", Uuid(b"no such topic id"))


@pytest.fixture
def shared(sharing: ShareAsker) -> Shared:
    shared = Shared(sharing)
    assert produce(sharing, shared.topic, [(0, batch(4))])[0].error_code == 0
    return shared


def test_unknown_topic_ids_get_a_partition_error(shared: Shared) -> None:
    """Kafka's ShareSessionContext.getErroneousAndValidTopicIdPartitions intends the same.

    But Kafka 4.3.1 then counts bytes for a topic without a name (KafkaApis.processShareFetchResponse, updateBytesOut).
    Every request of the session fails with a bare UNKNOWN_SERVER_ERROR, also after one of the session's topics is
    deleted. That would stop a member from consuming its other topics.
    """
    ann = shared.member()
    assert codes(ann.fetch(topic=STRANGER)) == {0: (E.UNKNOWN_TOPIC_ID, 0)}
    response = ann.fetch((0, 0, [ACCEPT]), topic=STRANGER, max_wait_ms=0)
    assert codes(response) == {0: (E.UNKNOWN_TOPIC_ID, E.UNKNOWN_TOPIC_ID)}


def test_a_disconnect_releases_the_members_records(sharing: ShareAsker, shared: Shared) -> None:
    ann, bob = shared.member(), shared.member()
    assert ann.take() == [(0, 3, 1)]
    sharing.session.closed()
    manager = sharing.stand.share_partitions
    assert len(manager.sessions) == 0
    assert bob.take() == [(0, 3, 2)]


def pass_time(sharing: ShareAsker, seconds: float) -> None:
    clock_of(sharing.stand).advance(seconds)
    sharing.stand.share_partitions.on_deadline()


def test_acquisition_locks_expire_unless_renewed(sharing: ShareAsker, shared: Shared) -> None:
    ann, bob = shared.member(), shared.member()
    assert ann.take() == [(0, 3, 1)]
    pass_time(sharing, 20)
    assert acquired(bob.fetch(max_wait_ms=0)) == []
    assert ann.acknowledged((0, 1, [RENEW]), is_renew_ack=True) == (0, None)
    pass_time(sharing, 20)
    assert bob.take() == [(2, 3, 2)]
    assert ann.acknowledged((0, 1, [ACCEPT])) == (0, None)
    assert ann.acknowledged((2, 3, [ACCEPT]))[0] == E.INVALID_RECORD_STATE


def test_deleting_a_topic_removes_its_share_partitions(sharing: ShareAsker, shared: Shared) -> None:
    ann = shared.member()
    assert ann.take() == [(0, 3, 1)]
    sharing.delete(shared.topic)
    assert ann.acknowledged((0, 3, [ACCEPT])) == (E.UNKNOWN_TOPIC_ID, None)
    assert codes(ann.fetch(max_wait_ms=0)) == {0: (E.UNKNOWN_TOPIC_OR_PARTITION, 0)}
    sharing.create(1, shared.topic.name)
    assert codes(ann.fetch(max_wait_ms=0)) == {0: (E.UNKNOWN_TOPIC_OR_PARTITION, 0)}  # the session has the old topic id


def test_new_sessions_are_rejected_at_the_session_limit(sharing: ShareAsker, shared: Shared) -> None:
    sharing.stand.share_partitions.sessions.max_sessions = 1
    ann = shared.member()
    assert ann.take() == [(0, 3, 1)]
    assert shared.member().fetch().error_code == E.SHARE_SESSION_LIMIT_REACHED
    assert ann.fetch(share_session_epoch=0, max_wait_ms=0).error_code == 0


def test_share_version_0_disables_share_requests(sharing: ShareAsker, shared: Shared) -> None:
    ann = shared.member()
    assert ann.take() == [(0, 3, 1)]
    update = FeatureUpdateKey(feature="share.version", max_version_level=0, upgrade_type=UNSAFE_DOWNGRADE)
    sharing.ask(UpdateFeaturesRequest(timeout_ms=1000, feature_updates=[update]), 1)
    assert ann.fetch().error_code == E.UNSUPPORTED_VERSION
    assert ann.acknowledge((0, 3, [ACCEPT])).error_code == E.UNSUPPORTED_VERSION
    assert len(sharing.stand.share_partitions.sessions) == 0
