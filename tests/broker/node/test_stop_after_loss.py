"""A broker that is stopped just after another program has truncated a segment reports a failure."""

import os
from pathlib import Path

import pytest

from pykbroker.broker.log import file_watch_loop
from pykbroker.broker.node.broker import BrokerFailure
from tests.broker.node.test_broker import create, produce, running
from tests.support.metadata_logs import PARTITION

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("folder", "directories"),
    [("data/t-0", ["data"]), ("other/t-0", ["data", "other"]), (f"data/{PARTITION}", ["data"])],
    ids=["idle log", "second directory", "metadata log"],
)
async def test_the_stop_fails(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    folder: str,
    directories: list[str],
) -> None:
    # No periodic check comes in time, and it is another idle log's turn.
    monkeypatch.setattr(file_watch_loop, "INTERVAL_SECONDS", 1e9)
    monkeypatch.setattr(file_watch_loop, "MAX_IDLE_PER_CHECK", 0)
    log_dirs = ",".join(str(tmp_path / name) for name in directories)
    path = tmp_path / folder / f"{0:020}.log"
    async with running(tmp_path, log_dirs=log_dirs) as (_, client):
        for topic in ("first", "t"):
            await create(client, topic)
        await produce(client, "t", b"lost")

    async def truncate_and_stop() -> None:
        async with running(tmp_path, log_dirs=log_dirs):
            os.truncate(path, 10)

    with pytest.RaisesGroup(BrokerFailure) as raised:
        await truncate_and_stop()
    assert f"{path} was truncated while the broker was running" in f"{caplog.text} {raised.value.exceptions[0]}"
