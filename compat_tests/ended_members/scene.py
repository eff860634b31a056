"""A broker, and members and relays that each run in a process of their own."""

import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from compat_tests.ended_members.member import TOPIC, authenticate
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.share_group_describe import ShareGroupDescribeRequest
from pykbroker.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest
from pykbroker.system import socket_holders
from pykbroker.testing import KafkaBroker
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

ROOT = Path(__file__).resolve().parents[2]
SESSIONS = "pykbroker.kafka.sessions"
DESCRIBE = {
    "consumer": ConsumerGroupDescribeRequest,
    "share": ShareGroupDescribeRequest,
    "streams": StreamsGroupDescribeRequest,
}


class Member:
    def __init__(self, scene, group):
        self.scene, self.group, self.kind = scene, group, "classic"
        self.process = scene.start(sys.executable, "-m", "compat_tests.ended_members.member", group)

    def do(self, *words):
        print(*words, sep="\t", file=self.process.stdin, flush=True)
        self.port = int(self.process.stdout.readline())

    def join(self, kind="classic", *instance_id, through=None):
        self.kind = kind
        self.do("connect", through or self.scene.address, *self.scene.authority)
        self._authenticate()
        self.do("find")
        if through is None:
            self.do("follow", *self.scene.authority)
            self._authenticate()
        self.do(kind, *instance_id)
        return self

    def _authenticate(self):
        if self.scene.user:
            self.do("authenticate", self.scene.user)

    def found(self):
        eventually(lambda: self.scene.has_searched(self.port))
        return self

    def kill(self):
        self.process.kill()  # nothing waits for it, so it stays a zombie

    def listed(self):
        with self.scene.client(self.scene.plain) as client:
            found = client.ask(FindCoordinatorRequest(key=self.group), 3)
        with self.scene.client(f"{found.host}:{found.port}") as client:
            if self.kind == "classic":
                (group,) = client.ask(DescribeGroupsRequest(groups=[self.group]), 5).groups
            else:
                version = int(self.kind == "share")
                (group,) = client.ask(DESCRIBE[self.kind](group_ids=[self.group]), version).groups
        assert not group.error_code
        return group.members

    def is_listed(self):
        return bool(self.listed())

    def await_removal(self):
        eventually(lambda: not self.is_listed(), seconds=30)

    def is_kept(self):
        witness = self.scene.member("witness").join().found()
        witness.kill()
        witness.await_removal()
        return self.is_listed()


class Scene(ExitStack):
    authority = ()
    user = None

    def __init__(self, runtime_folder):
        super().__init__()
        self.searched = []
        self._runtime_folder = runtime_folder

    def kit(self, settings=(), **options):
        self.kafka = self.enter_context(KafkaBroker(settings={SESSIONS: "false", **dict(settings)}, **options))
        self.kafka.create_topic(TOPIC)
        self.plain = self.address = self.kafka.bootstrap_servers.split(",")[0]
        return self.kafka

    def client(self, address):
        client = RawClient(address)
        if self.user:
            authenticate(client, self.user)
        return client

    def has_searched(self, port):
        return port in self.searched

    def await_files(self, count):
        """Waits until the broker has stored the processes of that many members, and returns the files."""
        return eventually(
            lambda: [file for file in self._runtime_folder.glob("members/*") if file.read_bytes()],
            lambda files: len(files) == count,
            retry_on=(FileNotFoundError,),
        )

    @contextmanager
    def invisible_processes(self):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(socket_holders.Search, "held_by", lambda *_: set())
            yield

    def start(self, *command):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        process = self.enter_context(subprocess.Popen(command, cwd=ROOT, encoding="utf-8", **pipes))
        self.callback(process.kill)
        return process

    def member(self, group="billing"):
        return Member(self, group)

    def relay(self, *options, program=sys.executable):
        process = self.start(program, Path(__file__).with_name("relay.py"), self.address.rsplit(":", 1)[1], *options)
        return process, f"127.0.0.1:{int(process.stdout.readline())}"
