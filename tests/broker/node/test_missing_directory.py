"""A broker that lacks a data directory names it."""

import shutil
from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.node.broker import StartError
from pykbroker.broker.node.checks.directories import check_directories
from pykbroker.broker.node.setup import last_start
from tests.broker.node.test_broker import config_of, create, running
from tests.support.waiting import run_tasks_until

pytestmark = pytest.mark.slow


async def test_the_refusal_names_the_missing_directory(tmp_path: Path) -> None:
    first, second = tmp_path / "a", tmp_path / "b"
    both = {"log.dirs": f"{first},{second}"}
    async with running(tmp_path, **both) as (broker, client):
        for topic in "tu":
            await create(client, topic)
        present = set(broker.logs.directory_ids)
        await run_tasks_until(lambda: {broker.image.topics.partition(t, 0).directories[0] for t in "tu"} == present)
    last_start.save([str(first)], last_start.load([str(first)]) | both)

    def refusal(config: BrokerConfig) -> str:
        with pytest.raises(StartError) as raised:
            check_directories(config)
        return str(raised.value)

    left_out = refusal(config_of(tmp_path, **{"log.dirs": str(first)}))
    assert f"The broker has only {first}. Its last start also had {second}. " in left_out
    shutil.rmtree(second)
    assert f"{second} is missing, empty or new. The broker has only {first}. " in refusal(config_of(tmp_path, **both))
