"""Stopping, starting and killing the kit's brokers, broker failures, and invalid options."""

import socket

import pytest
import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from tools.oracle.cluster import free_ports


def test_too_many_replicas_name_the_option_for_more_brokers():
    with KafkaBroker() as kafka, pytest.raises(KafkaError, match=r"^INVALID_REPLICATION_FACTOR.+\(brokers=3\)"):
        kafka.create_topic("orders", replicas=3)


def test_a_stopped_kit_says_how_to_start_it():
    with KafkaBroker() as kafka:
        kafka.stop()
        with pytest.raises(BrokerUnavailable, match=r"is running: call start\(\) first"):
            kafka.topics()
        assert kafka.start().topics() == []


@pytest.mark.slow
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("end", [KafkaBroker.stop, KafkaBroker.kill])
def test_data_and_ports_survive_a_restart_of_all_brokers(brokers, end):
    with KafkaBroker(brokers=brokers) as kafka:
        address = kafka.bootstrap_servers
        kafka.produce("orders", "before")
        end(kafka)
        end(kafka)
        assert kafka.leader("orders") is None
        kafka.start().start()
        kafka.produce("orders", "after")
        assert [record.text for record in kafka.records("orders")] == ["before", "after"]
        assert kafka.bootstrap_servers == address


@pytest.mark.slow
def test_a_restarted_broker_can_become_leader_immediately():
    with KafkaBroker(brokers=2) as kafka:
        for count in range(1, 4):
            kafka.produce("orders", count)
            old = kafka.leader("orders")
            kafka.kill(old)
            assert kafka.leader("orders") == 3 - old
            assert len(kafka.records("orders")) == count
            kafka.start(old)


def test_a_restart_reports_a_port_that_is_now_in_use():
    with KafkaBroker() as kafka:
        port = int(kafka.bootstrap_servers.rpartition(":")[2])
        kafka.kill()
        with socket.create_server(("127.0.0.1", port)), pytest.raises(StartError, match=str(port)):
            kafka.start()
        assert kafka.start().produce("orders").offset == 0


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"settings": {"num.partition": 3}}, "^KafkaBroker settings: unknown .* did you mean num.partitions"),
        ({"settings": {"num.partitions": "many"}, "brokers": 2}, "^KafkaBroker settings: num.partitions=many"),
        ({"settings": {"log.dirs": "data"}, "brokers": 2}, "sets log.dirs for each broker itself"),
        ({"brokers": 0}, "from 1 to 99"),
    ],
)
def test_invalid_options_are_rejected_with_the_cause(options, message):
    with pytest.raises(ConfigError, match=message):
        KafkaBroker(**options).start()


def test_an_impossible_leader_move_is_rejected_with_the_cause():
    with KafkaBroker() as kafka, pytest.raises(ValueError, match="needs a cluster"):
        kafka.move_leader("orders")
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("orders", replicas=2)
        kafka.kill(2)
        for arguments, message in [
            (["order"], "no topic 'order'"),
            (["orders", 1], "no partition 1"),
            (["orders", 0, 7], "the ids are 1, 2"),
            (["orders", 0, 2], "broker 2 is down"),
            (["orders"], "only broker 1 is running"),
        ]:
            with pytest.raises(ValueError, match=message):
                kafka.move_leader(*arguments)


def bug(*_):
    raise ZeroDivisionError("planted")


def plant_bug(kit):
    async def task():
        bug()

    kit.nodes.all[1].broker._data.start_soon(task)


def test_a_bug_in_a_broker_fails_a_pending_wait():
    async def wait_for_nothing(kit):
        plant_bug(kit)
        await kit.wait(lambda: None, lambda: "nothing", 30)

    with KafkaBroker() as kafka:
        with pytest.raises(BrokerFailure, match="broker 1 has failed: ZeroDivisionError: planted"):
            kafka._call(wait_for_nothing)
        with pytest.raises(BrokerFailure):
            kafka.produce("orders")


def test_a_bug_that_no_call_has_reported_is_raised_by_close():
    async def fail_unseen(kit):
        failed = trio.Event()
        kit.nodes.on_failure = lambda _: failed.set()
        plant_bug(kit)
        await failed.wait()

    kafka = KafkaBroker().start()
    kafka._call(fail_unseen)
    with pytest.raises(BrokerFailure, match="planted"):
        kafka.close()


def test_a_bug_in_the_controller_fails_a_pending_request(monkeypatch):
    with KafkaBroker(brokers=2) as kafka:
        monkeypatch.setattr(Controller, "is_snapshot_due", bug)
        with pytest.raises(BrokerFailure, match="the controller has failed"):
            kafka.wait_for_records(kafka.create_topic())


@pytest.mark.slow
def test_a_partition_stays_below_min_isr_when_a_follower_restarts():
    with KafkaBroker(brokers=2) as kafka:
        with pytest.raises(ValueError, match="replicas is effectively 1"):
            kafka.below_min_isr(kafka.create_topic(replicas=2))
        kafka.create_topic("orders", replicas=2, settings={"min.insync.replicas": 2})
        with kafka.below_min_isr("orders"):
            kafka.below_min_isr("orders").lift()
            kafka.kill(3 - kafka.leader("orders"))
            kafka.start()
            with pytest.raises(KafkaError, match="NOT_ENOUGH_REPLICAS"):
                kafka.produce("orders")
        assert kafka.produce("orders").offset == 0


@pytest.mark.slow
@pytest.mark.parametrize("brokers", [1, 2])
def test_a_broker_does_not_start_on_a_full_disk(brokers):
    with KafkaBroker(brokers=brokers) as kafka:
        kafka.produce("orders")
        with kafka.full_disk(1):
            kafka.stop(1)
            with pytest.raises(StartError):
                kafka.start(1)
        assert kafka.produce("orders").offset == 1


def test_a_write_to_a_slow_disk_completes_after_the_delay():
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("orders", replicas=2)
        with kafka.slow_disk(0.01) as fault:
            assert kafka.produce("orders").offset == 0
            assert fault.fired


@pytest.mark.slow
@pytest.mark.parametrize("process", [False, True])
def test_a_second_kit_on_a_port_names_the_first_until_that_is_closed(process):
    [port] = free_ports(1)
    second = KafkaBroker(port=port, process=process)
    with KafkaBroker(port=port), pytest.raises(StartError, match=f"^port {port} belongs to an earlier KafkaBroker"):
        second.start()
    with socket.create_server(("127.0.0.1", port)), pytest.raises(StartError, match="another program"):
        second.start()


def test_a_second_kit_on_a_port_keeps_another_start_error():
    [port] = free_ports(1)
    second = KafkaBroker(settings={"listeners": f"PLAINTEXT://192.0.2.1:{port}"})
    with KafkaBroker(port=port), pytest.raises(StartError, match=r"192\.0\.2\.1"):
        second.start()
