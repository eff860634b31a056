"""The settings with which the supervisor starts the controller and the brokers."""

from pykbroker.broker.config.parse import load
from pykbroker.broker.node.plan import CONTROLLER_ID, Plan
from pykbroker.workbench.supervisor.command_line import CommandLine


def plan(**values: object) -> Plan:
    return Plan("/d", 3, "localhost", 9092)._replace(**values)


def command_line(*settings: str, config: str | None = None) -> CommandLine:
    return CommandLine(config, settings, "info", "text")


def settings(arguments: list[str]) -> list[str]:
    return [arguments[index + 1] for index, word in enumerate(arguments) if word == "--set"]


def test_the_controller_listens_on_loopback_only() -> None:
    config = load(None, {}, command_line("min.insync.replicas=2").controller(plan()))
    assert config.process_roles == ["controller"]
    assert (config.node_id, config.listeners) == (CONTROLLER_ID, ["CONTROLLER://127.0.0.1:0"])
    assert config.log_dirs == ["/d/controller"]
    assert config.min_insync_replicas == 2


def test_a_broker_is_configured_to_join_the_controller() -> None:
    arguments = command_line().broker(plan(), 2, 9093, 4711, {})
    assert arguments[:6] == ["serve", "--stop-with-stdin", "--log-level", "info", "--log-format", "text"]
    config = load(None, {}, settings(arguments))
    assert config.process_roles == ["broker"]
    assert (config.node_id, config.listeners) == (2, ["PLAINTEXT://localhost:9093"])
    assert config.controller_quorum_voters == ["100@127.0.0.1:4711"]
    assert config.log_dirs == ["/d/broker-2"]
    assert config.default_replication_factor == config.offsets_topic_replication_factor == 3
    assert config.transaction_state_log_min_isr == config.share_coordinator_state_topic_min_isr == 2


def test_the_host_is_advertised_unless_it_is_a_wildcard() -> None:
    assert "advertised.listeners=PLAINTEXT://localhost:9093" in settings(command_line().broker(plan(), 2, 9093, 1, {}))
    everywhere = settings(command_line().broker(plan(host="0.0.0.0"), 2, 9093, 1, {}))
    assert not any(text.startswith("advertised.listeners") for text in everywhere)


def test_replication_defaults_depend_on_the_number_of_brokers() -> None:
    for brokers, copies, acknowledged in ((1, "1", "1"), (2, "2", "1"), (3, "3", "2"), (5, "3", "2")):
        found = plan(brokers=brokers).defaults()
        assert found["offsets.topic.replication.factor"] == found["default.replication.factor"] == copies
        assert found["transaction.state.log.min.isr"] == acknowledged


def test_user_settings_override_the_defaults() -> None:
    chosen = {"default.replication.factor": "2"}
    arguments = command_line("default.replication.factor=2", config="f.properties").broker(plan(), 1, 0, 1, chosen)
    assert arguments[6:8] == ["--config", "f.properties"]
    assert [text for text in settings(arguments) if text.startswith("default.")] == ["default.replication.factor=2"]


def test_a_setting_reserved_for_the_supervisor_is_detected() -> None:
    assert command_line("num.partitions=3", "node.id=7").own_setting() == "node.id=7"
    assert command_line("num.partitions=3").own_setting() is None


def test_brokers_get_consecutive_ports() -> None:
    assert [plan().first_port(number) for number in (1, 2, 3)] == [9092, 9093, 9094]
    assert [plan(port=0).first_port(number) for number in (1, 2)] == [0, 0]
    assert "listeners=PLAINTEXT://[::1]:1" in command_line().broker(plan(host="::1"), 1, 1, 1, {})


def test_node_specific_environment_variables_are_overridden() -> None:
    environ = {
        "KAFKA_NODE_ID": "1",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka1:9093,2@kafka2:9093,3@kafka3:9093",
        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "kafka1:9093",
        "KAFKA_LISTENERS": "INTERNAL://kafka1:19092,CONTROLLER://kafka1:9093,EXTERNAL://0.0.0.0:9092",
        "KAFKA_ADVERTISED_LISTENERS": "INTERNAL://kafka1:19092,EXTERNAL://localhost:9092",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:SSL,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "INTERNAL",
        "KAFKA_NUM_PARTITIONS": "6",
    }
    controller = load(None, environ, command_line().controller(plan()))
    assert (controller.node_id, controller.listeners) == (CONTROLLER_ID, ["CONTROLLER://127.0.0.1:0"])
    broker = load(None, environ, settings(command_line().broker(plan(), 2, 9093, 4711, environ)))
    assert broker.node_id == 2
    assert broker.listeners == broker.advertised_listeners == ["PLAINTEXT://localhost:9093"]
    assert broker.controller_quorum_voters == ["100@127.0.0.1:4711"]
    assert broker.num_partitions == 6


def test_the_settings_of_a_listener_are_dropped_only_with_that_listener() -> None:
    names = [f"listener.name.{listener}.ssl.client.auth" for listener in ("ssl", "controller", "ssl2")]
    assert plan(protocol="SSL").dropped([*names, "num.partitions"]) == {names[2]: ("--tls", "--user")}
