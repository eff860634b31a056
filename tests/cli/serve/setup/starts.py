"""Starts a broker in the test's event loop, with the steps of `pykbroker serve` that compare its set-up."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.node.broker import Broker
from pykbroker.cli.serve.node_setup import NodeSetup
from tests.broker.node.test_broker import Client
from tests.broker.node.test_observer_server import client_of
from tests.support.waiting import advancing_while_idle, run_tasks_until


def config_in(folder: Path, settings: dict[str, str] | None = None) -> BrokerConfig:
    return BrokerConfig({"listeners": "PLAINTEXT://127.0.0.1:0", "log.dirs": str(folder), **(settings or {})})


@asynccontextmanager
async def serving(
    folder: Path, settings: dict[str, str] | None = None, *, in_image: bool = False
) -> AsyncIterator[tuple[Broker, Client]]:
    setup, addresses = NodeSetup(config_in(folder, settings), in_image=in_image), []
    broker = Broker(setup.config, is_checked=True)
    setup.check(None)
    broker.on_logs_loaded = setup.on_logs_loaded

    def on_ready(*address: object) -> None:
        setup.on_ready()
        addresses.append(address)

    with advancing_while_idle():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(broker.run, on_ready)
            await run_tasks_until(lambda: addresses)
            async with client_of(addresses[0]) as client:
                yield broker, client
            broker.stop()
    setup.on_stopped()


async def start_and_stop(folder: Path, settings: dict[str, str] | None = None) -> None:
    async with serving(folder, settings):
        pass
