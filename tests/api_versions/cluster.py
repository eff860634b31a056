"""The cluster as the cases see it: requests by API name, and the state that several cases need."""

from collections.abc import Callable, Iterable
from contextlib import ExitStack
from typing import Any

from pykbroker.ids import METADATA_TOPIC_ID
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.response_errors import errors_in
from tests.api_versions.messages import request_of
from tests.api_versions.nodes import ADMIN, BROKER, HOST, LEADER, OBSERVER, OTHER_BROKER, PASSWORD, VOTER
from tests.support.metadata_propagation import wait_for_metadata
from tests.support.raw_client import RawClient
from tests.support.requests.asker import Topic, batch
from tests.support.requests.cluster_asker import unique
from tests.support.waiting import eventually

METADATA = "__cluster_metadata"
# The cases use this partition, because 0 could not be told from a field that was never set.
PARTITION = 1
TIMEOUT_MS = 60_000
# These errors mean that a node has not yet caught up with the previous request.
_NOT_YET = {
    ErrorCode.CONCURRENT_TRANSACTIONS,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
}


def errors_of(response: Any) -> set[ErrorCode]:
    return {ErrorCode(code) for code, _ in errors_in(response)}


class Cluster:
    """BROKER is the coordinator of all groups and transactions, and leads the partitions of `create`."""

    def __init__(self, ports: dict[int, int], stack: ExitStack) -> None:
        self.ports = ports
        self._stack = stack
        self._clients: dict[tuple[int, str], RawClient] = {}
        self._versions: dict[int, dict[str, range]] = {}
        self._shared: dict[object, Any] = {}
        self.id = self.call("Metadata").cluster_id
        self.epoch = self.quorum().leader_epoch
        self.directory_ids = eventually(
            lambda: {each.replica_id: each.replica_directory_id for each in self.quorum().observers},
            lambda known: {VOTER, OBSERVER} <= known.keys(),
        )
        self.call("AddRaftVoter", **self.voter(VOTER), listeners=self.listeners(VOTER), timeout_ms=TIMEOUT_MS)
        for name in ("__consumer_offsets", "__transaction_state", "__share_group_state"):
            self.create(name=name, partitions=1)
        # A broker advertises the telemetry APIs only if there is a subscription.
        self.configure(ConfigResourceType.CLIENT_METRICS, "everything", {"metrics": "*"})
        self._versions.clear()

    def connect(self, node: int) -> RawClient:
        return self._stack.enter_context(RawClient(f"{HOST}:{self.ports[node]}"))

    def client(self, node: int, user: str = ADMIN) -> RawClient:
        """Returns the user's authenticated connection to the node."""
        if (node, user) not in self._clients:
            client = self._clients[node, user] = self.connect(node)
            client.ask(request_of("SaslHandshake", 1, {"mechanism": "PLAIN"}), 1)
            client.ask(request_of("SaslAuthenticate", 2, {"auth_bytes": f"\0{user}\0{PASSWORD}".encode()}), 2)
        return self._clients[node, user]

    def advertised(self, node: int) -> dict[str, range]:
        """Returns the versions that the node's ApiVersions response lists, by API name."""
        if node not in self._versions:
            apis = self.client(node).ask(request_of("ApiVersions", 0, {}), 0).api_keys
            self._versions[node] = {
                API_TABLE[api.api_key].name: range(api.min_version, api.max_version + 1) for api in apis
            }
        return self._versions[node]

    def call(
        self,
        api: str,
        *,
        at: int = BROKER,
        version: int | None = None,
        error: ErrorCode | None = None,
        until: Callable[[Any], object] = lambda _: True,
        **fields: Any,
    ) -> Any:
        """Sends a request, by default in the highest version, and checks that its response has only `error`.

        Repeats it until the node has caught up, and `until` accepts the response.
        """
        version = self.advertised(at)[api][-1] if version is None else version
        request, expected = request_of(api, version, fields), set() if error is None else {error}

        def is_final(response: Any) -> object:
            errors = errors_of(response)
            return until(response) if errors == expected else not errors & _NOT_YET

        response = eventually(lambda: self.client(at).ask(request, version), is_final)
        assert errors_of(response) == expected, f"{api} v{version}: {response}"
        return response

    def shared[T](self, make: Callable[[Cluster], T]) -> T:
        """Returns what `make` has returned at its first call, for state that no case changes."""
        if make not in self._shared:
            self._shared[make] = make(self)
        return self._shared[make]

    def create(self, replicas: Iterable[int] = (BROKER,), name: str = "", partitions: int = 2, **configs: str) -> Topic:
        """Creates a topic. Config names have underscores for dots."""
        topic = {
            "name": name or unique(),
            "num_partitions": -1,
            "replication_factor": -1,
            "assignments": [{"partition_index": index, "broker_ids": list(replicas)} for index in range(partitions)],
            "configs": [{"name": key.replace("_", "."), "value": value} for key, value in configs.items()],
        }
        (created,) = self.call("CreateTopics", topics=[topic]).topics
        self.wait_for_metadata()
        return Topic(created.name, created.topic_id)

    def filled(self, replicas: Iterable[int] = (BROKER,), **configs: str) -> Topic:
        """Creates a topic whose PARTITION has the offsets 2 to 4."""
        topic = self.create(replicas, **configs)
        for count in (2, 3):
            self.call("Produce", **produce_fields(topic, batch(count)))
        self.call("DeleteRecords", **deletion_fields(topic, 2))
        return topic

    def configure(self, kind: ConfigResourceType, name: str, configs: dict[str, str]) -> None:
        entries = [{"name": key, "value": value} for key, value in configs.items()]
        resource = {"resource_type": kind, "resource_name": name, "configs": entries}
        self.call("IncrementalAlterConfigs", resources=[resource])
        self.wait_for_metadata()

    def wait_for_metadata(self) -> None:
        wait_for_metadata([self.client(BROKER), self.client(OTHER_BROKER)])

    def quorum(self) -> Any:
        topics = [{"topic_name": METADATA, "partitions": [{}]}]
        return self.call("DescribeQuorum", at=LEADER, topics=topics).topics[0].partitions[0]

    def voter(self, node: int) -> dict[str, Any]:
        return {"cluster_id": self.id, "voter_id": node, "voter_directory_id": self.directory_ids[node]}

    def listeners(self, node: int) -> list[dict[str, Any]]:
        return [{"name": "CONTROLLER", "host": HOST, "port": self.ports[node]}]

    def metadata_fetch(self, offset: int, last_epoch: int) -> dict[str, Any]:
        """Returns the fields of a Fetch request for the metadata log."""
        partition = {"current_leader_epoch": self.epoch, "fetch_offset": offset, "last_fetched_epoch": last_epoch}
        return {"max_bytes": 1 << 20, "topics": [{"topic_id": METADATA_TOPIC_ID, "partitions": [partition]}]}


def produce_fields(topic: Topic, records: bytes) -> dict[str, Any]:
    data = {"name": topic.name, "topic_id": topic.id, "partition_data": [{"index": PARTITION, "records": records}]}
    return {"acks": -1, "timeout_ms": TIMEOUT_MS, "topic_data": [data]}


def deletion_fields(topic: Topic, offset: int) -> dict[str, Any]:
    partitions = [{"partition_index": PARTITION, "offset": offset}]
    return {"topics": [{"name": topic.name, "partitions": partitions}], "timeout_ms": TIMEOUT_MS}


def offsets_of(topic: Topic) -> list[dict[str, Any]]:
    """Returns the topics of an offset commit."""
    offset = {"committed_offset": 3, "committed_leader_epoch": 0, "committed_metadata": "note"}
    return [{"name": topic.name, "topic_id": topic.id, "partitions": [{"partition_index": PARTITION, **offset}]}]
