"""`pykbroker why` reports planted exceptions, and the replicas that they keep out of sync."""

import subprocess
import sys
from contextlib import ExitStack

import pytest

from pykbroker.broker.replica.fetcher import follower
from pykbroker.cli.main import main
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.diagnostics.rules.cluster import out_of_sync
from tests.support import http_broker
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tools.oracle.cluster import free_ports

pytestmark = pytest.mark.slow

# Both caches fail as they do if UnifiedLog allows no weak reference.
NO_WEAK_LOGS = """
import weakref
from pykbroker.broker.replica.fetcher import stuck_follower
from pykbroker.workbench.state import topics
class Cache:
    def __getattr__(self, name):
        weakref.ref(type("UnifiedLog", (), {"__slots__": ()})())
stuck_follower._CHECKED = topics._TALLIES = Cache()
"""
TYPE_ERROR = "(TypeError: cannot create weak reference to 'UnifiedLog' object)"
BROKEN_CREATE_TOPICS = """
from pykbroker.broker.handlers.controller import create_topics
create_topics.handle = lambda *_: 1 / 0
"""
CATCHING_UP = """
from pykbroker.workbench.diagnostics import replication
from pykbroker.ids import TopicPartition
replication.out_of_sync_replicas = lambda image: {(2, 0): [TopicPartition("orders", 0)]}
"""
FAILED_IMPORT = """
import random
from pykbroker.broker.handlers.controller import create_topics
def fail(*_):
    raise ImportError(random.Random())
create_topics.handle = fail
"""
SHORT_WAITS = """
from pykbroker.workbench.diagnostics.remote import facts
from pykbroker.workbench.diagnostics.rules.cluster import out_of_sync
facts.POLL_INTERVAL = out_of_sync._QUERY_AFTER = out_of_sync._MAX_STALL = 0.2
"""


def command(planted):
    return [sys.executable, "-c", f"{planted}\nimport runpy\nrunpy.run_module('pykbroker', run_name='__main__')"]


@pytest.fixture
def plant(monkeypatch):
    return lambda code: monkeypatch.setattr(http_broker, "COMMAND", [*command(code), *http_broker.COMMAND[3:]])


@pytest.fixture
def why(capsys):
    def run(api, *name):
        capsys.readouterr()
        code = main(["why", "--url", api.url, *name])
        output = capsys.readouterr().out
        assert code == (
            0 if output.startswith("No rule has a diagnosis") or "may still be catching up" in output else 1
        )
        return output

    return run


@pytest.mark.parametrize("arguments", [[], ["--brokers=2"]])
def test_a_failed_request_to_the_controller_is_named(plant, why, arguments):
    plant(BROKEN_CREATE_TOPICS)
    with http_broker.served(*arguments) as api:
        assert f"No rule has a diagnosis at {api.url}. No client has sent a request" in why(api)
        for topic in ("orders", "payments"):
            assert main(["topics", "create", topic, "-b", api.bootstrap]) == 1
        assert why(api).count("CreateTopics failed (ZeroDivisionError: division by zero)") == 1


def test_a_failed_route_and_a_failed_check_are_named_also_after_a_restart(plant, why):
    plant(NO_WEAK_LOGS)
    with http_broker.served("--topic=orders") as api:
        api.call("produce", topic="orders", value="a")
        for _ in range(2):
            assert api.ask("/api/topics/list", method="GET")[0] == 500
            assert "GET /api/topics/list failed (" in why(api)
            assert f"orders for the command why failed {TYPE_ERROR}" in why(api, "orders")
            api.call("stop")
            api.call("start")


def test_every_separate_node_reports_a_replica_that_cannot_catch_up(tmp_path, why):
    ports = free_ports(4)

    def start(number):
        """Starts a node. Node 0 is the controller."""
        settings = {
            "node.id": number,
            "process.roles": "broker" if number else "controller",
            "listeners": f"{'PLAINTEXT' if number else 'CONTROLLER'}://127.0.0.1:{ports[number]}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"0@127.0.0.1:{ports[0]}",
            "log.dirs": tmp_path / str(number),
        }
        arguments = ["serve", "--stop-with-stdin", *(f"--set={name}={value}" for name, value in settings.items())]
        arguments = [*command(NO_WEAK_LOGS + SHORT_WAITS), *arguments, *(["--http-port=0"] if number else [])]
        process = subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
        stack.callback(stack.enter_context(process).kill)
        return process

    with ExitStack() as stack:
        processes = [start(number) for number in range(4)]
        nodes = {number: http_broker.Served(processes[number]) for number in (1, 2, 3)}
        assert "Errors inside the other nodes are not visible from here." in why(nodes[3])
        assert "separate controller 0" in nodes[3].get("why")["partial"]
        topic = CreatableTopic("orders", -1, -1, [CreatableReplicaAssignment(0, [1, 2])])
        with RawClient(nodes[1].bootstrap) as client:
            assert client.ask(CreateTopicsRequest([topic]), 5).topics[0].error_code == 0
        nodes[1].call("produce", topic="orders", value="a")
        nodes[2].call("stop")
        nodes[1].call("produce", topic="orders", value="b")
        nodes[2].call("start")

        stuck = "Broker 2 is running, but stays out of sync in 1 partition (orders-0) and makes no progress."
        stuck += f" It fetches from broker 1 at 127.0.0.1:{ports[1]}. Check advertised.listeners"
        for node in nodes.values():
            eventually(lambda node=node: why(node), lambda output: stuck in output)
        assert f"Unexpected exception on broker 1: Fetch failed {TYPE_ERROR}" in why(nodes[1])


def test_a_replica_that_is_out_of_sync_is_named_before_the_rule_confirms_it(why):
    with http_broker.served("--brokers=2") as api:
        api.call("create_topic", name="orders", replicas=2, settings={"min.insync.replicas": 2})
        api.call("below_min_isr", topic="orders")  # the rule pauses during a fault
        assert "is out of sync in 1 partition (orders-0), and may still be catching up." in why(api)


def test_a_replica_that_is_catching_up_is_only_a_note(plant, why):
    plant(CATCHING_UP)
    with http_broker.served() as api:
        assert why(api).startswith("No rule has a diagnosis")
        assert "may still be catching up" in str(api.get("why")["notes"])


def test_an_import_error_advises_a_restart_and_objects_have_plain_names(plant, why):
    plant(FAILED_IMPORT)
    with http_broker.served() as api:
        assert main(["topics", "create", "orders", "-b", api.bootstrap]) == 1
        assert "(ImportError: Random). The installed files may have changed since the start. Restart" in why(api)


def test_a_kit_reports_the_exception_of_a_fetcher_and_other_kits_do_not(monkeypatch):
    monkeypatch.setattr(follower.Follower, "_store", lambda *_: 1 / 0)
    with KafkaBroker() as healthy, KafkaBroker(brokers=2, settings={"replica.lag.time.max.ms": 500}) as broken:
        broken.create_topic("orders", replicas=2)
        broken.produce("orders", "a")
        event = broken.wait_for_event("unexpected_exception")
        assert "Cannot replicate orders-0 from offset 0 (ZeroDivisionError" in event.text
        assert healthy.events() == []


def test_replicas_that_a_fault_holds_back_are_not_reported(monkeypatch):
    monkeypatch.setattr(out_of_sync, "_QUERY_AFTER", 0)
    monkeypatch.setattr(out_of_sync, "_MAX_STALL", 0)
    with KafkaBroker(brokers=2) as kit:
        kit.create_topic("orders", replicas=2, settings={"min.insync.replicas": 2})
        with kit.below_min_isr("orders") as fault:
            assert kit.events() == []
            assert not fault.fired


def test_a_program_without_log_handlers_still_prints_warnings_once():
    program = """
import logging
from pykbroker.workbench.diagnostics.bugs_loop import collect_bugs
collect_bugs()
logging.getLogger("pykbroker.why").warning("first")
logging.basicConfig(format="%(message)s")
logging.getLogger("pykbroker.why").warning("second")
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, encoding="utf-8", check=True)
    assert result.stderr == "first\nsecond\n"
