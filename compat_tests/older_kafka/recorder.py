"""A pytest plugin that uses the wire tests as a source of requests, and saves the responses of each test.

The tests expect Kafka 4.4, so their outcomes mean nothing here. Their assertions are evaluated but not enforced, and
requests are lowered to the broker's highest version. A test ends at a request that the release cannot express.
"""

import ast
import json
import random
import sys
import uuid
from functools import cache
from importlib.machinery import PathFinder, SourceFileLoader
from pathlib import Path

import pytest

from compat_tests.older_kafka.transcript import Transcript, offered_versions
from pykbroker.protocol.enums import ResourceType
from tests.support import raw_client, waiting

TEST_MODULES = ("tests.broker.handlers.", "compat_tests.wire.test_", "tests.support.requests.")
WAIT_SECONDS = 2  # many tests wait for a state that an older release never reaches
MAX_PARTITIONS = 200  # Kafka with ZooKeeper has no limit, and would run out of memory

current = Transcript()
transcripts = {}
versions_of = cache(offered_versions)


class RecordingClient(raw_client.RawClient):
    def __init__(self, bootstrap, *arguments, **options):
        super().__init__(bootstrap, *arguments, **options)
        self.socket.settimeout(12)
        self.versions = versions_of(bootstrap)

    def send(self, request, version):
        if request.API_KEY not in self.versions:
            pytest.skip("the release lacks this API")
        for topic in getattr(request, "topics", None) or ():
            counts = [getattr(topic, name, 0) for name in ("num_partitions", "count")]
            if max(*counts, len(getattr(topic, "assignments", None) or ())) > MAX_PARTITIONS:
                pytest.skip("too many partitions")
        super().send(request, min(version, self.versions[request.API_KEY][-1]))

    def receive(self, api_key, version):
        return current.receive(self, api_key, min(version, self.versions[api_key][-1]))


class WithoutAssertions(ast.NodeTransformer):
    def visit_Assert(self, node):
        return ast.copy_location(ast.Expr(node.test), node)  # `python -O` would also drop the requests in it


class LenientLoader(SourceFileLoader):
    @classmethod
    def find_spec(cls, name, path=None, target=None):
        spec = PathFinder.find_spec(name, path) if name.startswith(TEST_MODULES) else None
        if spec and spec.origin:
            spec.loader = cls(name, spec.origin)
        return spec

    def get_code(self, fullname):
        return compile(WithoutAssertions().visit(ast.parse(self.get_source(fullname))), self.path, "exec")


def wait_briefly(*arguments, **options):
    return current.eventually(*arguments, **options | {"seconds": WAIT_SECONDS})


def pytest_addoption(parser):
    parser.addoption("--transcripts", type=Path, help="save the responses in this file")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests():
    sys.meta_path.insert(0, LenientLoader)
    raw_client.RawClient = RecordingClient
    waiting.eventually = wait_briefly


@pytest.fixture(autouse=True)
def record(request, monkeypatch):
    from tests.support.requests import restricted  # only after the replacements above

    # Kafka 2.8 has no ACLs for users.
    monkeypatch.setattr(restricted, "EVERYTHING", [acl for acl in restricted.EVERYTHING if acl[0] != ResourceType.USER])
    names = random.Random(request.node.nodeid)  # both brokers get the same names
    monkeypatch.setattr(uuid, "uuid4", lambda: uuid.UUID(bytes=names.randbytes(16), version=4))
    current.clear()
    yield
    transcripts[request.node.nodeid.removeprefix("compat_tests/wire/")] = list(current)


def pytest_sessionfinish(session):
    session.config.getoption("--transcripts").write_text(json.dumps(transcripts))
