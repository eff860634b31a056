"""Keeps a new broker from forming a second cluster beside a real ZooKeeper, with which each broker runs alone.

Each such broker keeps an ephemeral node, CHROOT/pykbroker-NAME-NUMBER. The name is its broker.id, or without one its
address. A new broker exits if there is an earlier node with another name, or one of Kafka's in CHROOT/brokers/ids.
Our nodes are not in that folder, because Kafka's brokers would take them for members of their cluster.

A node outlives its broker by some seconds. So a broker writes to its node whenever another one appears, and the new
broker waits until each earlier node is written to, disappears, or has outlasted a session.
"""

import re
import time
from contextlib import closing
from logging import getLogger
from posixpath import join
from threading import Thread
from typing import NamedTuple
from urllib.parse import quote, unquote

from pykbroker.broker.config.errors import ConfigError
from pykbroker.image.zookeeper.link import RETRY_SECONDS, Address, four_letter_command
from pykbroker.image.zookeeper.real_session import RealSession, Rejected
from pykbroker.text import words
from pykbroker.text.addresses import host_and_port

LOG = getLogger("pykbroker.zookeeper")
_PREFIX = "pykbroker-"
_POLL_SECONDS = 1.0
# The time that a broker with data gets to create its node, if it starts together with a new one.
_HEAD_START_SECONDS = 0.5
# Longer than a session of Kafka's, which lasts 18 s and up to one more tick.
_EXPIRY_SECONDS = 25.0


class Presence(NamedTuple):
    """`timeout` is the number of seconds that ZooKeeper may need to start."""

    addresses: list[Address]
    chroot: str
    name: str
    timeout: float

    def claim(self) -> None:
        """Creates and keeps the node of a new broker. Raises ConfigError if another broker uses the chroot."""
        session = None
        try:
            if (address := self._await_server()) is None:
                return
            time.sleep(_HEAD_START_SECONDS)
            session = RealSession(address)
            own = self._create_node(session)
            if others := self._live_brokers(session, own):
                session.close()
                raise ConfigError(_describe(address, others))
        except OSError as error:
            if session is not None:
                session.close()
            LOG.warning("Cannot check whether another broker uses this ZooKeeper: %s", error)
            self.keep()
        else:
            self.keep((session, own))

    def keep(self, node: tuple[RealSession, str] | None = None) -> None:
        """Keeps a node in the background, whenever a real ZooKeeper is reachable. `node` is one that exists already."""
        Thread(target=self._keep, args=(node,), name="node in a real zookeeper", daemon=True).start()

    def _keep(self, node: tuple[RealSession, str] | None) -> None:
        started = time.monotonic()
        while True:
            try:
                if node is not None:
                    with closing(node[0]):
                        self._respond(*node)
                elif (address := self._await_server()) is None:
                    return
                else:
                    with closing(RealSession(address)) as session:
                        self._respond(session, self._create_node(session))
            except OSError as error:
                LOG.debug("This broker has no node in ZooKeeper: %s", error)
                if isinstance(error, Rejected):
                    return
            node = None
            time.sleep(RETRY_SECONDS if time.monotonic() - started < self.timeout else _POLL_SECONDS)

    def _await_server(self) -> Address | None:
        """Returns a real ZooKeeper, or None for the stand-in or another program. Raises OSError if none serves."""
        deadline = time.monotonic() + self.timeout
        while True:
            statuses = []
            for address in self.addresses:
                statuses.append(status := _status(address))
                if status.startswith("Zookeeper version") and "pykbroker" not in status:
                    return address
            is_starting = any("not currently serving" in status for status in statuses)
            if any(statuses) and not is_starting:
                return None
            if not is_starting or time.monotonic() >= deadline:
                raise OSError("no server accepts sessions")
            time.sleep(RETRY_SECONDS)

    def _create_node(self, session: RealSession) -> str:
        return session.create_ephemeral(join(self.chroot, f"{_PREFIX}{quote(self.name, safe=':')}-"))

    def _respond(self, session: RealSession, own: str) -> None:
        """Writes to the node `own` whenever another one appears, until that raises OSError."""
        seen: set[str] = set()
        while True:
            if (current := set(session.children(self.chroot))) - seen:
                session.touch(own)
            seen = current
            time.sleep(_POLL_SECONDS)

    def _live_brokers(self, session: RealSession, own: str) -> list[str]:
        """Returns the names of running brokers whose nodes are older than `own`. Raises OSError."""
        if (mine := session.stat(own)) is None:
            raise OSError(f"{own} was deleted")
        deadline, has_logged = time.monotonic() + _EXPIRY_SECONDS, False
        while True:
            stats = [(name, session.stat(path)) for name, path in self._other_nodes(session)]
            earlier = [(name, stat) for name, stat in stats if stat is not None and stat.created < mine.created]
            live = {name for name, stat in earlier if stat.written > mine.created or time.monotonic() >= deadline}
            if live or not earlier:
                return sorted(live)
            if not has_logged:
                has_logged = True
                LOG.info("Waiting up to %g s to see whether broker %s still runs", _EXPIRY_SECONDS, earlier[0][0])
            time.sleep(RETRY_SECONDS)

    def _other_nodes(self, session: RealSession) -> list[tuple[str, str]]:
        """Returns the name and the path of each node that does not have this broker's name."""
        matches = filter(None, (re.fullmatch(rf"{_PREFIX}(.+)-\d+", child) for child in session.children(self.chroot)))
        nodes = [(unquote(match[1]), join(self.chroot, match[0])) for match in matches]
        of_kafka = join(self.chroot, "brokers/ids")
        nodes += [(name, join(of_kafka, name)) for name in session.children(of_kafka)]
        return [(name, path) for name, path in nodes if name != self.name]


def _status(address: Address) -> str:
    """Returns the server's response to srvr, which is empty if the server is unreachable."""
    try:
        return four_letter_command(address, b"srvr")
    except OSError:
        return ""


def _describe(address: Address, names: list[str]) -> str:
    others = f"{'brokers' if len(names) > 1 else 'broker'} {words.listed(names)}"
    return (
        f"this broker would form a second cluster beside {others}, because {host_and_port(*address)} is a real "
        "ZooKeeper. For one cluster, give the ZooKeeper service and all brokers this image, which has a ZooKeeper "
        f"stand-in. Then start {others} with an empty data directory, which has none of the earlier topics. For "
        "separate clusters, end this broker's zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT) with another path, such as "
        "/second"
    )
