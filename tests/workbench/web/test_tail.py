import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.web.diagnostics import tail
from tests.support.kit_client import Wire, produce


async def take(kit):
    return await tail.Tail.of(kit.nodes.any().broker, "a").take()


async def watchers(kit):
    return kit.nodes.any().broker.tap.watchers


@pytest.mark.slow
def test_queue_is_bounded_and_an_inactive_watcher_is_dropped(monkeypatch):
    with KafkaBroker() as kafka, Wire(kafka) as wire:
        kafka._call(take)
        for _ in range(tail.MAX_QUEUED + 7):
            wire.ask(produce("orders"))
        taken = kafka._call(take)
        assert (len(taken["requests"]), taken["skipped"]) == (tail.MAX_QUEUED, 7)
        monkeypatch.setattr(tail, "LEASE", -1)
        wire.ask(produce("orders"))
        assert kafka._call(watchers) == ()
