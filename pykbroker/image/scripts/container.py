"""The behaviour of Kafka's scripts that differs in the image. Its imports are lazy, to keep health checks cheap."""

import os
from collections.abc import Callable, Mapping

from pykbroker.cli.scripts.environment import InImage
from pykbroker.image.scripts.missing import REAL_SCRIPT
from pykbroker.workbench.client import Client


class Container(InImage):
    use_kafka = REAL_SCRIPT
    has_up = False

    def brokers_from_zookeeper(self, address: str, timeout: float) -> list[str]:
        from pykbroker.image.zookeeper.tools import brokers

        return brokers(address, timeout)

    def readvertise(self, client: Client, broker_id: str, changes: Mapping[str, str | None]) -> bool:
        from pykbroker.broker.config.sources.hosts import is_local_host
        from pykbroker.image import readvertise
        from pykbroker.text.addresses import split_address

        if len(changes) > 1 or (value := changes.get(readvertise.SETTING)) is None:
            return False
        client.metadata([])  # waits until the broker runs
        # A broker of another cluster may have the same id as this container's.
        host, _ = split_address(client.connection().address)
        if not (is_local_host(host) and readvertise.request(str(int(broker_id)), value)):
            return False
        client.metadata([])
        return True

    def with_server_config(self, command: str, path: str, run: Callable[[str], int]) -> int:
        """Adds the image's default settings."""
        from pathlib import Path

        from pykbroker.image.data_directory import is_inherited
        from pykbroker.image.settings import add_defaults

        named = os.environ.get("KAFKA_LOG_DIRS", "").strip()
        file = add_defaults(os.environ, path)
        chosen = None if named else os.environ.get("KAFKA_LOG_DIRS")
        # A command that formats each new container does not expect the data that the image has kept.
        if command == "format" and chosen and is_inherited(Path(chosen)):
            print(f"{chosen} is already formatted, and keeps the data of an earlier container.")
            return 0
        return run(file or os.devnull)
