"""The places that show diagnoses: `pykbroker why`, `pykbroker watch`, the HTTP port and the supervisor's log."""

import json
import os
import subprocess
import sys
import time
from contextlib import closing, contextmanager

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient

from pykbroker.cli.main import main
from pykbroker.text.advice import Target
from pykbroker.workbench.discovery.http_client import Client, RequestFailed
from pykbroker.workbench.discovery.running import running
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
SMALL = {"message.max.bytes": "1000", "num.partitions": "2", "offsets.topic.num.partitions": "1"}
TOO_LARGE = "which refuses more than 1,000"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "run"))
    return tmp_path / "run"


@pytest.fixture
def why(capsys):
    return lambda *arguments: (main(["why", *arguments]), "".join(capsys.readouterr()))


@contextmanager
def started(*arguments):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen([sys.executable, "-m", "pykbroker", *arguments], encoding="utf-8", **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.fixture
def serve(tmp_path):
    @contextmanager
    def serving(*arguments):
        settings = [f"--set={name}={value}" for name, value in SMALL.items()]
        data = tmp_path / os.urandom(4).hex()
        with started(f"--data-dir={data}", "--port=0", "--stop-with-stdin", *settings, *arguments) as process:
            yield process, last_word(process)

    return serving


def last_word(process):
    return process.stdout.readline().split()[-1]


def produce(address, size, partitions=(0,)):
    producer = Producer({"bootstrap.servers": address, "client.id": "shop"})
    for partition in partitions:
        producer.produce("orders", b"x" * size, partition=partition)
        assert producer.flush(30) == 0
    return producer


def test_why_and_watch_find_a_plain_broker(serve, why, folder):
    with serve() as (broker, address), started("watch", "-v") as watch:
        assert address in watch.stderr.readline()
        _connected = produce(address, 10, [0] * 20)
        assert why("shop")[1].startswith("Client shop is well: ")
        assert why()[0] == 0
        code, text = why(" orders ")
        assert (code, text.splitlines()[0]) == (
            0,
            "Topic orders: 2 partitions, 20 offsets, no group reads it now.",
        )
        code, text = why("Bestellungen & Größen")
        assert code == 1
        assert "'Bestellungen & Größen'" in text

        produce(address, 2000)
        for arguments in [], ["shop"], ["orders", "-b", address], ["--json", "--port", address.rpartition(":")[2]]:
            code, text = why(*arguments)
            assert (code, text.count(TOO_LARGE), "is well" in text) == (1, 1, False)
        assert json.loads(text)["events"][0]["rule"] == "too_large"

        lines = []
        while not all(any(word in line for line in lines) for word in (TOO_LARGE, "MESSAGE_TOO_LARGE")):
            lines.append(next(watch.stdout))
        assert sum("shop  Produce" in line and "topic orders" in line for line in lines) == 21

        [card] = running()
        with pytest.raises(RequestFailed, match="token"):
            Client(card.url, None).ask("/events")
        with pytest.raises(RequestFailed, match="there is no"):
            Client(card.url, card.token).ask("/create_topic", {"name": "more"})
        assert broker.communicate(timeout=60)[0] == ""
        assert "has stopped" in watch.communicate(timeout=60)[1]
    assert not os.listdir(folder)


@pytest.mark.parametrize("brokers", [[], ["--brokers=2"]])
def test_why_suggests_a_near_name_and_reports_a_recreated_topic(serve, why, brokers):
    with serve(*brokers) as (process, address):
        _connected = produce(address, 10)
        for typo, meant in ("order", "orders"), ("shoop", "shop"):
            code, text = why(typo)
            assert (code, text.endswith(f"client {typo}. Did you mean {meant}?\n")) == (1, True)
        assert json.loads(why("order", "--json")[1])["similar"] == ["orders"]
        assert "Check the name" in why("temperature")[1]

        admin = AdminClient({"bootstrap.servers": address})
        admin.delete_topics(["orders"])["orders"].result(30)
        deadline = time.monotonic() + 60
        while "Client shop created topic orders again" not in why()[1]:
            assert time.monotonic() < deadline
            _connected.list_topics("orders", 30)
        process.communicate(timeout=60)


def test_why_chooses_among_running_brokers_and_forgets_killed_ones(serve, why, folder):
    with serve() as (_, first):
        with serve() as (_, second):
            code, text = why()
            assert (code, first in text, second in text) == (2, True, True)
            assert f"diagnosis at {second}." in why("--bootstrap", second)[1]
        assert f"diagnosis at {first}." in why()[1]
        assert why("--bootstrap", second)[0] == 2
        assert "--http-port" in why("--url", first)[1]
    assert "`pykbroker` starts one" in why()[1]
    assert not os.listdir(folder)


def test_the_http_port_needs_no_runtime_folder_and_outlives_a_restart(serve, why, folder):
    folder.touch()
    with serve("--http-port=0", "--http-token=secret") as (broker, address):
        api = Client(url := last_word(broker), "secret")
        assert why()[0] == why("--url", url)[0] == 2
        assert why("--url", url, "--token", "secret")[0] == 0
        with closing(api.follow("/events/stream")) as stream:
            assert next(stream) == ("ready", {})
            for restarts in range(2):
                produce(address, 2000)
                *earlier, event = api.ask("/events")
                assert [(one["id"], one["ended"], one["resolved"]) for one in earlier] == [(1, True, False)] * restarts
                assert event["id"] == restarts + 1
                assert event.items() >= {"topic": "orders", "client": "shop", "group": None, "ended": False}.items()
                # `watch` adds its own options to the commands of a streamed text.
                assert Target(address).direct(next(stream)[1]["text"]) == event["text"]
                api.ask("/stop", {"id": None})
                assert next(stream)[1]["ended"]
                api.ask("/start", {"id": None})

        kit = api.ask("/kits", {"settings": SMALL})
        produce(kit["bootstrap_servers"], 2000)
        assert [one["rule"] for one in api.ask(f"/kits/{kit['id']}/events")] == ["too_large"]
        assert [event["ended"] for event in api.ask("/events")] == [True, True]
        assert {"get", "post"} <= api.ask("/openapi.json")["paths"]["/api/events"].keys()
        broker.communicate(timeout=60)


def test_a_failed_query_to_another_broker_gives_a_note(serve, why):
    authorizer = "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    denial = AclBinding("topic", "__consumer_offsets", "literal", "User:*", "*", "all", "deny")
    with serve("--brokers=2", authorizer, "--set=allow.everyone.if.no.acl.found=true") as (_, addresses):
        admin = AdminClient({"bootstrap.servers": addresses})
        admin.create_acls([denial])[denial].result(60)
        produce(addresses, 10, [0, 1])  # Each broker leads a partition, so one of them must ask for the group.
        settings = {"group.id": "billing", "auto.offset.reset": "earliest"}
        with closing(Consumer({"bootstrap.servers": addresses, **settings})) as consumer:
            consumer.subscribe(["orders"])
            assert len(consumer.consume(2, 60)) == 2
            code, text = eventually(lambda: why("billing"), lambda result: "may have missed a problem" in result[1])
    assert (code, "is well" in text, "The last error was TOPIC_AUTHORIZATION_FAILED" in text) == (0, False, True)


def test_group_that_misses_the_records_of_a_recreated_topic_is_well_only_after_a_restart(serve, why):
    @contextmanager
    def caught_up(address):
        settings = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        with closing(Consumer({"bootstrap.servers": address, **settings})) as consumer:
            consumer.subscribe(["orders"])
            assert len(consumer.consume(3, 60)) == 3
            consumer.commit(asynchronous=False)
            code, text = why("billing")
            assert (code, text.splitlines()[0]) == (
                0,
                "Group billing is well: 1 member, 2 partitions of orders, 0 behind.",
            )
            yield

    with serve() as (_, address):
        produce(address, 10, [0, 0, 0])
        with caught_up(address):
            assert main(["topics", "delete", "orders", "-y", "-b", address]) == 0
            assert main(["topics", "create", "orders", "-b", address]) == 0
            produce(address, 10, [0, 0, 0])
            code, text = why("billing")
            assert (code, "is well" in text, "restart its consumers" in text) == (0, False, True)
        with caught_up(address):
            assert why()[0] == 0


def test_group_whose_topic_does_not_exist_is_not_well(serve, why):
    settings = {"group.id": "billing", "group.protocol": "consumer"}
    with serve() as (_, address), closing(Consumer({"bootstrap.servers": address, **settings})) as consumer:
        consumer.subscribe(["ordres"])
        _, text = eventually(lambda: why("billing"), lambda result: "1 member" in result[1])
    assert ("is well" in text, "no topic named ordres" in text) == (False, True)


def test_cluster_reports_each_problem_once(serve, why):
    with serve("--brokers=2", "--http-port=0") as (console, addresses):
        api = Client(last_word(console), None)
        produce(addresses, 10, [0, 1, 0, 1, 1])
        settings = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        with closing(Consumer({"bootstrap.servers": addresses, **settings})) as consumer:
            consumer.subscribe(["orders"])
            assert len(consumer.consume(5, 60)) == 5
            consumer.commit(offsets=[TopicPartition("orders", one, 1) for one in (0, 1)], asynchronous=False)
            assert "member of billing" in why("rdkafka")[1]
            assert why("billing")[1].startswith("Group billing: 1 member, 2 partitions of orders, 3 behind.\n")

        produce(addresses, 2000, [0])
        produce(addresses, 3000, [1])
        assert [one["count"] for one in api.ask("/events") if one["rule"] == "too_large"] == [2]
        assert why()[1].count(TOO_LARGE) == 1
        api.ask("/kill", {"id": 2})
        text = why()[1]
        assert "Broker 2 is stopped" in text
        assert TOO_LARGE in text
        output, log = console.communicate(timeout=60)
    assert (output, log.count(TOO_LARGE), log.count("WARN  why: Client shop"), "token" in log) == ("", 1, 1, False)
