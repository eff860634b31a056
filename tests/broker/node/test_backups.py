"""A broker starts from a backup that was unpacked over the directory that it has used since."""

import os
import shutil
from pathlib import Path

import pytest

from pykbroker.broker.node.broker import Broker, StartError
from tests.broker.node.test_broker import config_of, create, fetched, produce, running
from tests.support.metadata_logs import PARTITION

pytestmark = pytest.mark.slow
SMALL = {"log.index.size.max.bytes": "1024"}


@pytest.mark.parametrize("is_running", [False, True])
async def test_a_backup_starts_although_files_of_a_later_run_remain(tmp_path: Path, caplog, is_running: bool) -> None:
    data, backup = tmp_path / "data", tmp_path / "backup"
    async with running(tmp_path, **SMALL) as (_, client):
        await create(client, "kept")
        await produce(client, "kept", b"before")
        if is_running:
            shutil.copytree(data, backup)
    if not is_running:
        shutil.copytree(data, backup)
    async with running(tmp_path, **SMALL) as (_, client):
        await create(client, "later")
        await produce(client, "kept", b"after")
    shutil.copytree(backup, data, dirs_exist_ok=True)
    for _ in range(2):
        async with running(tmp_path, **SMALL) as (broker, client):
            records = await fetched(client, "kept")
            assert (b"before" in records, b"after" in records, "later" in broker.image.topics) == (True, False, False)
    assert caplog.text.count("as if a backup was unpacked over it") == 1


async def test_a_log_that_was_cut_where_an_earlier_run_ended_is_no_backup(tmp_path: Path) -> None:
    segment, sizes = tmp_path / "data" / PARTITION / f"{0:020}.log", []
    for name in ("first", "second"):
        async with running(tmp_path) as (_, client):
            await create(client, name)
        sizes.append(segment.stat().st_size)
    os.truncate(segment, sizes[0])
    with pytest.raises(StartError, match="but the log was synced up to offset"):
        await Broker(config_of(tmp_path)).run(lambda *_: pytest.fail("the broker has started"))
