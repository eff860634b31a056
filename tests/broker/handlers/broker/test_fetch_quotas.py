"""A throttled consumer gets an empty response and misses no records. Followers have no quota."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.quota.quota_managers import QuotaManagers
from tests.support.memory_replicas import MemoryBroker
from tests.support.requests.asker import MemoryAsker, batch, clock_of, fetch, produce, rows_of, wants


@pytest.fixture
def quotas(asker: MemoryAsker, stand: MemoryBroker) -> QuotaManagers:
    quotas = QuotaManagers(BrokerConfig({}), clock_of(stand))
    asker.dispatcher.enforce(quotas)
    quotas.update({(("client-id", None),): {"consumer_byte_rate": 100.0}})
    return quotas


def test_a_session_later_returns_what_a_throttled_response_omitted(
    asker: MemoryAsker, stand: MemoryBroker, quotas: QuotaManagers
) -> None:
    topic = asker.create(partitions=2)
    opened = fetch(asker, (topic, [wants(0, 0), wants(1, 0)]), session_epoch=0)
    assert opened.session_id > 0
    produce(asker, topic, [(0, batch(size=850)), (1, batch(size=10))])
    quotas.fetch.record("User:ANONYMOUS", "raw", 900, clock_of(stand).monotonic())
    throttled = fetch(asker, session_id=opened.session_id, session_epoch=1)
    assert (throttled.session_id, throttled.responses) == (opened.session_id, [])
    assert throttled.throttle_time_ms > 8000
    clock_of(stand).advance(11)
    whole = fetch(asker, session_id=opened.session_id, session_epoch=2)
    assert whole.throttle_time_ms == 0
    assert [(index, high_watermark) for index, _, high_watermark, _, _ in rows_of(whole)] == [(0, 1), (1, 1)]


def test_a_throttled_fetch_opens_no_session(asker: MemoryAsker, stand: MemoryBroker, quotas: QuotaManagers) -> None:
    topic = asker.create()
    quotas.fetch.record("User:ANONYMOUS", "raw", 5000, clock_of(stand).monotonic())
    answer = fetch(asker, (topic, [wants(0, 0)]), session_epoch=0)
    assert (answer.session_id, answer.responses, answer.error_code) == (0, [], 0)


def test_a_response_is_capped_at_ten_seconds_of_quota(
    asker: MemoryAsker, stand: MemoryBroker, quotas: QuotaManagers
) -> None:
    topic = asker.create()
    for _ in range(5):
        produce(asker, topic, [(0, batch(size=300))])
    answer = fetch(asker, (topic, [wants(0, 0)]))
    assert 0 < answer.throttle_time_ms < 1000, "only the response's own fields exceed the quota"
    clock_of(stand).advance((answer.throttle_time_ms + 1) / 1000)
    answer = fetch(asker, (topic, [wants(0, 0)]))
    [(_, error_code, high_watermark, _, size)] = rows_of(answer)
    assert (answer.throttle_time_ms, error_code, high_watermark) == (0, 0, 5)
    assert size == 10 * 100


def test_followers_are_exempt(asker: MemoryAsker, stand: MemoryBroker, quotas: QuotaManagers) -> None:
    topic = asker.create()
    quotas.fetch.record("User:ANONYMOUS", "raw", 5000, clock_of(stand).monotonic())
    answer = fetch(asker, (topic, [wants(0, 0)]), replica_id=2)
    assert answer.throttle_time_ms == 0
    assert len(rows_of(answer)) == 1
