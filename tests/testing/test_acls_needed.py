"""acls_needed() and `pykbroker run --acls`. compat_tests/testing/test_acls_needed.py has real applications."""

import json
import subprocess
import sys

import pytest

from pykbroker.broker.request import RequestContext
from pykbroker.broker.security import access_log
from pykbroker.broker.security.access_log import Access, AccessLog
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.enums import AclOperation as Op
from pykbroker.protocol.enums import ResourceType
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.acls.least import least_acls
from tests.support.kit_client import Wire, produce
from tests.support.requests import group_requests
from tests.support.requests.asker import Topic

TOPIC, GROUP, CLUSTER = ResourceType.TOPIC, ResourceType.GROUP, ResourceType.CLUSTER


def access(operation, kind, name, principal="User:a"):
    return Access(principal, None, kind, name, operation)


def test_an_operation_is_implied_only_for_the_same_client_and_resource():
    needed = {
        access(operation, TOPIC, "t") for operation in (Op.READ, Op.DESCRIBE, Op.ALTER_CONFIGS, Op.DESCRIBE_CONFIGS)
    }
    needed |= {access(Op.DESCRIBE, GROUP, "t"), access(Op.DESCRIBE, TOPIC, "t", "User:b")}
    needed |= {access(Op.CREATE, TOPIC, "t", "User:b")}
    assert least_acls(needed, set()).table.splitlines() == [
        "CLIENT  RESOURCE  NAME  OPERATIONS",
        "User:a  Topic     t     Read, AlterConfigs",
        "User:a  Group     t     Describe",
        "User:b  Topic     t     Create, Describe",
    ]


def test_a_shell_passes_the_names_unchanged():
    name = """a 'b' "c" $(echo d) `echo e` \\ ; ü *"""
    [command] = least_acls({access(Op.READ, GROUP, name, f"User:{name}")}, set()).commands
    script = command.replace("kafka-acls.sh", "printf '%s\\n'")
    words = subprocess.check_output(["/bin/sh"], input=script.encode(), env={"KAFKA_BOOTSTRAP_SERVERS": "b:1"}).decode()
    expected = ["--bootstrap-server", "b:1", "--add", "--allow-principal", f"User:{name}", "--operation", "Read"]
    assert words.splitlines() == [*expected, "--group", name]


@pytest.mark.parametrize("name", ["*", "", " g", "g\n\x1b[2J"])
def test_a_name_that_kafka_acls_would_misread_gets_a_note_instead_of_a_command(name):
    for needed in (access(Op.READ, GROUP, name), access(Op.READ, GROUP, "g", f"User:{name}")):
        result = least_acls({needed}, set())
        assert (len(result.acls), result.commands) == (1, [])
        assert repr(name) in result.notes[0]
        assert "\x1b" not in str(result)


def test_optional_checks_get_a_note_only_if_the_acls_change_their_result():
    listed = {access(Op.DESCRIBE, TOPIC, name) for name in ("t", "other", "__consumer_offsets")}
    optional = listed | {access(Op.IDEMPOTENT_WRITE, CLUSTER, "kafka-cluster")}
    [note] = least_acls({access(Op.WRITE, TOPIC, "t")}, optional).notes
    assert note.startswith("When User:a lists topics, these ACLs hide other.")
    [note] = least_acls({access(Op.READ, TOPIC, name) for name in ("t", "other")}, optional).notes
    assert note.startswith("The idempotent producer of User:a has written nothing.")


@pytest.mark.parametrize(("limit", "value"), [("MAX_ENTRIES", 3), ("MAX_CHARACTERS", 21)])
def test_the_log_is_bounded_and_a_listing_displaces_nothing(monkeypatch, limit, value):
    monkeypatch.setattr(access_log, limit, value)
    log, ctx = AccessLog(), RequestContext(3, 12, principal="User:a")
    for name in "abcde":
        log.record(ctx, Op.DESCRIBE, TOPIC, name, is_needed=False)
    for name in "abcabc":
        log.record(ctx, Op.READ, TOPIC, name, is_needed=True)
    assert (len(log.optional.entries), len(log.needed.entries), log.needed.is_full) == (3, 3, False)
    log.record(ctx, Op.READ, TOPIC, "d", is_needed=True)
    assert (len(log.needed.entries), log.needed.is_full) == (3, True)


@pytest.mark.slow
def test_requests_without_an_earlier_metadata_request_list_their_topics():
    names = group_requests.Names("g", "", (Topic("in", ZERO_UUID),))
    with KafkaBroker(topics=["in", "out"]) as kit, Wire(kit) as wire:
        wire.ask(produce("out"), 9)
        wire.ask(group_requests.find_coordinator(names, 4), 4)
        assert wire.ask(group_requests.streams_group_heartbeat(names, 0), 0).error_code == 0
        assert [(acl.name, acl.operation) for acl in kit.acls_needed().acls] == [
            ("g-changelog", "Create"),
            ("g-changelog", "Describe"),
            ("in", "Describe"),
            ("out", "Write"),
            ("g", "Read"),
        ]


@pytest.mark.slow
def test_run_lists_the_acls_of_the_whole_command_even_if_it_clears_and_fails():
    script = """
import os, sys
from urllib.request import Request, urlopen
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "client.id": "app"})
producer.produce("t", b"1")
producer.flush(60)
for name in ("clear", "acls_needed"):
    request = Request(f"{os.environ['PYKBROKER_HTTP_URL']}/api/{name}", b"{}", {"Content-Type": "application/json"})
    response = urlopen(request).read()
print(response.decode())
sys.exit(3)
"""
    command = [sys.executable, "-m", "pykbroker", "run", "--acls", "--topic", "t", "--", sys.executable, "-c", script]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 3
    acl = {"principal": "User:app", "client_id": "app", "operation": "Write", "resource_type": "Topic", "name": "t"}
    assert json.loads(result.stdout)["acls"] == [acl]
    assert "the ACLs that the command needed before it failed" in result.stderr
    assert "--add --allow-principal User:app --operation Write --topic t\n" in result.stderr
