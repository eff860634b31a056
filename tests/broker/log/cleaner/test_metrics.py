"""Cleaner metrics: uncleanable logs, and how far the cleaner lags."""

from pykbroker.broker.log.cleaner.cleaner_loop import CleanerLoop
from pykbroker.broker.log.cleaner.metrics import uncleanable
from pykbroker.ids import TopicPartition
from tests.broker.log.cleaner.cleaners import CleanerSettings
from tests.broker.log.cleaner.test_cleaner_loop import LogStore, clean_once, damage, fill, store
from tests.support.topic_logs import NOW, topic_config

__all__ = ["store"]


async def test_logs_that_cannot_be_cleaned_are_counted(store: LogStore) -> None:
    path = str(store.paths[0])
    log = fill(store)
    fill(store, TopicPartition("t", 1))
    damage(log)
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    assert uncleanable(store.manager)[path] == (0, 0)
    while await clean_once(cleaner):
        pass
    assert uncleanable(store.manager)[path] == (1, sum(segment.size for segment in log.segments[:-1]))
    store.manager.delete(log.topic_partition)
    assert uncleanable(store.manager)[path] == (0, 0)


async def test_gauges_show_dirty_percent_and_time_since_last_run(store: LogStore) -> None:
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    assert set(cleaner.metrics.gauges(store.manager).values()) == {0}
    fill(store)
    store.clock.advance(7.5)
    values = cleaner.metrics.gauges(store.manager)
    assert (values["max-dirty-percent"], values["time-since-last-run-ms"]) == (100, 7500)
    assert await clean_once(cleaner)
    values = cleaner.metrics.gauges(store.manager)
    assert (values["max-dirty-percent"], values["time-since-last-run-ms"]) == (0, 0)


async def test_gauge_shows_the_delay_beyond_max_compaction_lag(store: LogStore) -> None:
    log = fill(store)
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    late = store.clock.wall_ms() - NOW
    store.clock.advance(100)
    assert cleaner.metrics.gauges(store.manager)["max-compaction-delay-secs"] == 0
    log.update_config(topic_config(cleanup_policy=["compact"], max_compaction_lag_ms=60_000 + late))
    assert cleaner.metrics.gauges(store.manager)["max-compaction-delay-secs"] == 40
