"""The response cache returns the same bytes for the same request while the underlying state is unchanged."""

from contextlib import closing
from random import Random

import pytest
import trio

from pykbroker.broker.dispatch.responses import Suspended
from pykbroker.broker.handlers.broker import metadata
from pykbroker.broker.handlers.response_cache import ResponseCache
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.cluster_asker import ClusterAsker
from tests.support.requests.restricted import ADMIN_HOST, CLIENT_HOST, SETTINGS, Acl, in_memory

LOCAL = "127.0.0.1", 9092
# The listener, client host, local address and principal. Each client differs from the first in one of them.
CLIENTS = [
    ("PLAINTEXT", CLIENT_HOST, LOCAL, "User:alice"),
    ("OTHER", CLIENT_HOST, LOCAL, "User:alice"),
    ("PLAINTEXT", ADMIN_HOST, LOCAL, "User:alice"),
    ("PLAINTEXT", CLIENT_HOST, ("127.0.0.3", 9092), "User:alice"),
    ("PLAINTEXT", CLIENT_HOST, LOCAL, "User:root"),
]
REQUESTS = [
    (ApiVersionsRequest(), 0),
    (ApiVersionsRequest(), 2),
    (ApiVersionsRequest(client_software_name="client", client_software_version="1"), 4),
    (ApiVersionsRequest(client_software_name="not valid", client_software_version="1"), 4),
    (MetadataRequest(topics=None), 1),
    (MetadataRequest(topics=None), 2),
    (MetadataRequest(topics=[MetadataRequestTopic(name="a")], allow_auto_topic_creation=True), 12),
    (MetadataRequest(topics=[MetadataRequestTopic(name="b")], allow_auto_topic_creation=False), 12),
]


def test_a_hit_returns_a_copy_of_the_response() -> None:
    answers = ResponseCache()
    assert answers.find("image 1", "who?", 10.0) is None
    answers.keep("who?", bytearray(b"me"))
    found = answers.find("image 1", "who?", 10.5)
    assert found == b"me"
    found[:] = b"it"
    assert answers.find("image 1", "who?", 10.5) == b"me"
    assert answers.find("image 1", "what?", 10.5) is None


def test_entries_expire_with_a_new_basis_or_with_age() -> None:
    answers = ResponseCache()
    for basis, now in (("image 1", 10.0), ("image 2", 10.1), ("image 1", 10.2), ("image 1", 11.3)):
        assert answers.find(basis, "who?", now) is None
        answers.keep("who?", bytearray(b"me"))
    assert answers.find("image 1", "who?", 11.4) == b"me"


def test_the_cache_size_is_bounded() -> None:
    answers = ResponseCache()
    answers.find("image", 0, 1.0)
    answers.keep("large", bytearray(100_000))
    assert answers.find("image", "large", 1.0) is None
    for number in range(1000):
        answers.keep(number, bytearray(10_000))
    kept = [number for number in range(1000) if answers.find("image", number, 1.0) is not None]
    assert 999 in kept
    assert len(kept) < 110


class Twins:
    """Two dispatchers of one cluster, of which only the first has a cache. Each has a session for every client."""

    def __init__(self, stand: MemoryCluster, random: Random, monkeypatch: pytest.MonkeyPatch) -> None:
        self.stand, self.random, self.monkeypatch = stand, random, monkeypatch
        self.admin, plain = ClusterAsker(stand), ClusterAsker(stand)
        self.restricted = in_memory(self.admin)
        for api in plain.dispatcher.apis.values():
            api.disable_cache()
        self.sessions = [[self._open(asker, *client) for asker in (self.admin, plain)] for client in CLIENTS]
        stand.endpoint_for = lambda ctx, node_id: (f"{ctx.listener_name}.{ctx.local_host}", ctx.local_port)
        stand.add_broker(2)

    def _open(self, asker: ClusterAsker, listener: str, host: str, local: tuple[str, int], principal: str):
        session = asker.dispatcher.open_session(listener, "PLAINTEXT", (host, 50_000), local)
        session.authenticated(principal)
        return session

    def change(self) -> None:
        """Changes a topic, a broker, the ACLs or the controller."""
        random, stand = self.random, self.stand
        match random.randrange(5):
            case 0:
                topic = stand.image.topics.get(name := random.choice("ab"))
                if topic is None:
                    self.admin.create(name=name)
                else:
                    self.admin.delete(topic)
            case 1:
                stand.heartbeat(2, want_fence=not stand.image.brokers[2].fenced)
            case 2:
                self.restricted.forget()
                self.restricted.allow(Acl(AclOperation.DESCRIBE, ResourceType.TOPIC, random.choice("ab")))
            case 3:
                self.monkeypatch.setattr(type(stand.controller), "kraft_version", 1 - stand.controller.kraft_version)
            case _:
                versions = None if stand.controller.controller_versions else {ApiKey.CREATE_TOPICS: (2, 5)}
                self.monkeypatch.setattr(type(stand.controller), "controller_versions", versions)


def response_of(session, frame: bytearray) -> bytearray:
    """Sends all requests at the same time, so that no cached response expires."""
    response = session.begin(memoryview(frame), 0.0)
    return trio.run(response.finish) if isinstance(response, Suspended) else response


@pytest.mark.slow
def test_cached_responses_equal_fresh_ones_while_the_cluster_changes(tmp_path, monkeypatch) -> None:
    random, hits = Random(1), []

    def find(cache, *arguments, original=ResponseCache.find):
        hits.append(original(cache, *arguments))
        return hits[-1]

    def alive_broker(_, image) -> int:
        """Replaces the random choice with one that is the same for both dispatchers."""
        alive = [broker.id for broker in image.brokers.values() if not broker.fenced]
        return alive[correlation_id % len(alive)]

    monkeypatch.setattr(ResponseCache, "find", find)
    monkeypatch.setattr(metadata, "advertised_controller", alive_broker)
    with closing(MemoryCluster(tmp_path, **SETTINGS, super_users="User:root")) as stand:
        twins = Twins(stand, random, monkeypatch)
        for correlation_id in range(1500):
            if random.random() < 0.015:
                twins.change()
            (request, version), (cached, plain) = random.choice(REQUESTS), random.choice(twins.sessions)
            frame, image = bytearray(), stand.image
            encode_request_header(frame, request.API_KEY, version, correlation_id, "client")
            request.encode_into(frame, version)
            response = response_of(cached, frame)
            if stand.image is image:  # otherwise the request has created a topic, which its repetition would find
                assert response == response_of(plain, frame), (request, version, cached.name)
                assert stand.image is image
    assert sum(hit is not None for hit in hits) > 400
