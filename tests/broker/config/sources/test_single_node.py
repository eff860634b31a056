"""Settings written for a multi-node cluster, when the node runs alone."""

from pykbroker.broker.config.parse import load

THREE = {
    "KAFKA_DEFAULT_REPLICATION_FACTOR": "3",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "3",
    "KAFKA_MIN_INSYNC_REPLICAS": "2",
}


def load_with_messages(caplog, environ: dict[str, str], *overrides: str):
    config = load(None, environ, overrides)
    return config, [record.getMessage() for record in caplog.records]


def test_replication_is_reduced_to_one_for_a_single_broker(caplog) -> None:
    config, messages = load_with_messages(caplog, {**THREE, "KAFKA_ZOOKEEPER_CONNECT": "z:2181"})
    assert "runs alone" in messages.pop()
    assert (config.default_replication_factor, config.offsets_topic_replication_factor) == (1, 1)
    assert config.min_insync_replicas == 1
    assert messages == [
        "a single broker can have only one replica: using 1 instead of default.replication.factor=3, "
        "min.insync.replicas=2, offsets.topic.replication.factor=3"
    ]


def test_broker_that_others_can_join_keeps_its_replication_with_a_warning(caplog) -> None:
    config, messages = load_with_messages(caplog, {**THREE, "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093"})
    assert (config.default_replication_factor, config.min_insync_replicas) == (3, 2)
    assert messages == [
        "default.replication.factor=3, min.insync.replicas=2, offsets.topic.replication.factor=3: the affected topics "
        "are unavailable until enough brokers join; use 1 for a single broker"
    ]


def test_command_line_replication_factor_is_not_reduced(caplog) -> None:
    config, messages = load_with_messages(caplog, {"KAFKA_NUM_PARTITIONS": "2"}, "default.replication.factor=3")
    assert (config.default_replication_factor, messages) == (3, [])


def test_zookeeper_authorizer_name_is_accepted(caplog) -> None:
    config, messages = load_with_messages(
        caplog, {"KAFKA_AUTHORIZER_CLASS_NAME": "kafka.security.authorizer.AclAuthorizer"}
    )
    assert (config.authorizer_class_name, messages) == ("kafka.security.authorizer.AclAuthorizer", [])


def test_one_of_several_voters_keeps_its_replication_without_a_warning(caplog) -> None:
    node = {"KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:1,2@b:1"}
    config, messages = load_with_messages(caplog, {**THREE, **node})
    assert (config.default_replication_factor, messages) == (3, [])


def test_a_node_that_other_controllers_cannot_reach_warns_that_it_runs_alone(caplog) -> None:
    _, (warning,) = load_with_messages(caplog, {"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "a:1,b:1"})
    assert "runs alone, because it has no listener in controller.listener.names" in warning
