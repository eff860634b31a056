"""Gives each test file its own broker, with the registry on a separate port."""

from collections.abc import Iterator

import pytest

from tests.support.brokers import Served

REGISTRY = "pykbroker registry: "


class RegistryBroker(Served):
    bootstrap: str
    url: str

    def start(self) -> None:
        no_delay = "--set=group.initial.rebalance.delay.ms=0"  # kafkajs would wait 3 s
        self.bootstrap = self._serve("--ephemeral", "--host=127.0.0.1", "--port=0", "--registry-port=0", no_delay)
        assert self.process is not None
        assert self.process.stdout is not None
        self.url = next(line for line in self.process.stdout if line.startswith(REGISTRY))[len(REGISTRY) :].strip()


@pytest.fixture(scope="module")
def broker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RegistryBroker]:
    broker = RegistryBroker(tmp_path_factory.mktemp("broker") / "stderr")
    try:
        broker.start()
        yield broker
    finally:
        broker.stop()
    assert "Traceback" not in broker.errors.read_text()
