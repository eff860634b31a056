"""The names that the brokers have seen, including those of deleted topics and groups, and of closed clients."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.text.near_names import closest
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.requests import Requests, call_each_process
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.state.groups import coordinated_groups

_KINDS = ("topic", "group", "transactional_id", "client_id")
_KIND_OF_KEY_TYPE = {0: "group", 1: "transactional_id"}
_MAX_NAMES = 5000  # of each kind; beyond it, no name of that kind is called unknown
_MAX_REQUEST_BYTES = 16 * 1024  # decoding a larger FindCoordinator would delay the other clients


class KnownNames(NamedTuple):
    """`by_kind` has dicts because JSON has no sets. `partitions` has the highest partition count of each topic."""

    by_kind: dict[str, dict[str, bool]]
    partitions: dict[str, int]

    @classmethod
    def empty(cls) -> KnownNames:
        return cls({kind: {} for kind in _KINDS}, {})

    def add(self, kind: str, names: Iterable[str]) -> None:
        if len(self.by_kind[kind]) < _MAX_NAMES:
            self.by_kind[kind].update(dict.fromkeys(names, True))

    def add_topics(self, counts: Mapping[str, int]) -> None:
        self.add("topic", counts)
        for topic in counts.keys() & self.by_kind["topic"].keys():
            self.partitions[topic] = max(counts[topic], self.partitions.get(topic, 0))

    def explain_unknown(self, names: Mapping[str, Any]) -> Iterator[str]:
        """Yields a sentence for each unknown name. The keys of `names` are fields of Match."""
        for kind, known in self.by_kind.items():
            if (name := names.get(kind)) is not None and name not in known and len(known) < _MAX_NAMES:
                near = closest(str(name), known)
                advice = f" Did you mean {near[0]!r}?" if near else ""
                yield f"The broker has seen no {kind.replace('_', ' ')} {name!r}.{advice}"
        partition, count = names.get("partition"), self.partitions.get(names.get("topic", ""))
        if partition is not None and count and partition not in range(count):
            yield f"The topic has no partition {partition!r}: it has {words.count(count, 'partition')}, counted from 0."


class NameRecorder:
    """Collects the names in one process. clear() keeps them."""

    def __init__(self, kit: LocalCluster) -> None:
        self.known = KnownNames.empty()
        kit.part(Requests).observers.append(self._on_request)
        kit.nodes.on_metadata.append(self._add_topics)
        for node in kit.nodes.serving():
            self.add_current(node)

    def add_current(self, node: Node) -> None:
        self._add_topics(node)
        self.known.add("group", (group.name for group in coordinated_groups(node.broker)))
        self.known.add("client_id", (session.client_id or "" for session in node.broker.tap.sessions))

    def _add_topics(self, node: Node) -> None:
        self.known.add_topics({topic.name: len(topic.partitions) for topic in node.broker.image.topics})

    def _on_request(self, exchange: LoggedExchange) -> None:
        if exchange.ended is not None:
            return
        self.known.add("client_id", [exchange.client_id or ""])
        # A client looks up the coordinator before it uses a group or a transactional id.
        if exchange.key == ApiKey.FIND_COORDINATOR and len(exchange.head) <= _MAX_REQUEST_BYTES:
            request = exchange.request
            if request is not None and (kind := _KIND_OF_KEY_TYPE.get(request.key_type)):
                self.known.add(kind, request.coordinator_keys or [request.key])


@broker_call(when_stopped=True)
async def names_in_process(local: LocalBroker) -> KnownNames:
    kit = LocalCluster.of(local)
    recorder = kit.part(NameRecorder)
    for node in kit.nodes.serving():
        recorder.add_current(node)
    return recorder.known


async def known_names(cluster: Cluster) -> KnownNames:
    merged = KnownNames.empty()
    for known in await call_each_process(cluster, names_in_process):
        merged.add_topics(known.partitions)
        for kind, names in known.by_kind.items():
            merged.add(kind, names)
    return merged
