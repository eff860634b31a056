"""Unknown setting names, which Kafka ignores: those of applications, clients and old versions, and typos."""

import logging
from pathlib import Path

import pytest

from pykbroker.broker.config.parse import load
from pykbroker.broker.config.sources.setting import Setting
from pykbroker.broker.config.sources.unknown import near_miss


def warnings_of(caplog: pytest.LogCaptureFixture, path: Path | None, environ: dict[str, str]) -> list[str]:
    with caplog.at_level(logging.WARNING):
        load(None if path is None else str(path), environ, [])
    return [record.getMessage() for record in caplog.records]


def test_application_variables_are_ignored_with_one_warning(caplog: pytest.LogCaptureFixture) -> None:
    environ = {
        "KAFKA_TOPIC": "orders",
        "KAFKA_GROUP_ID": "billing",
        "KAFKA_CLIENT_ID": "a",
        "KAFKA_NUM_PARTITIONS": "3",
    }
    assert warnings_of(caplog, None, environ) == [
        "ignoring settings that Kafka 4.4 does not have: KAFKA_CLIENT_ID, KAFKA_GROUP_ID, KAFKA_TOPIC"
    ]


def test_unknown_names_in_a_file_are_one_warning_with_their_lines(
    caplog: pytest.LogCaptureFixture, tmp_path: Path
) -> None:
    file = tmp_path / "server.properties"
    file.write_text("compression.codec=none\nmy.company=x\n\nmax.request.size=9\n")
    assert warnings_of(caplog, file, {"KAFKA_TOPIC": "t"}) == [
        f"ignoring settings that Kafka 4.4 does not have: {file}: compression.codec (line 1), my.company (line 2), "
        "max.request.size (line 4); KAFKA_TOPIC"
    ]


def test_likely_typo_gets_its_own_warning(caplog: pytest.LogCaptureFixture, tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("\nlog.retention.m=1\nsecret.thing=hunter2\n")
    first, second = warnings_of(caplog, file, {})
    assert first == (
        f"{file}:2: Kafka has no setting log.retention.m, so it has no effect; did you mean log.retention.ms?"
    )
    assert "hunter2" not in second


@pytest.mark.parametrize(
    ("wrong", "meant"),
    [
        ("num.partition", "num.partitions"),
        ("num.replicas.fetchers", "num.replica.fetchers"),
        ("advertised.isteners", "advertised.listeners"),
        ("auto.create.topics", "auto.create.topics.enable"),
        ("KAFKA_LOG_DIRS", "log.dirs"),
        ("KAFKA_CFG_LOG_DIRS", "log.dirs"),
        ("LOG_SEGMENT_BYTES", "log.segment.bytes"),
        ("retention.ms", "log.retention.ms"),
        ("max.message.bytes", "message.max.bytes"),
        ("log.dirs\u00a0", "log.dirs"),
        ("log.retention", None),
        ("compression.codec", None),
        ("max.partition.fetch.bytes", None),
        ("topic.creation.enable", None),
        ("enable.auto.commit", None),
        ("", None),
    ],
)
def test_suggestion_for_a_name_in_a_file(wrong: str, meant: str | None) -> None:
    assert near_miss(Setting(wrong, "1", "server.properties:1")) == meant


@pytest.mark.parametrize(
    ("wrong", "meant"),
    [
        ("log.retention.hour", "log.retention.hours"),
        ("listener", "listeners"),
        ("adverised.listeners", "advertised.listeners"),
    ],
)
def test_suggestion_for_an_environment_variable(wrong: str, meant: str) -> None:
    assert near_miss(Setting(wrong, "1", "KAFKA_X")) == meant


PROGRAMS = """
topic topics topic.name group.id consumer.group client.id username password brokers.list bootstrap.servers ssl
security.protocol sasl.mechanism sasl.username sasl.password retries acks retention.ms partitions replication.factor
fetch.min.bytes max.poll.records session.timeout.ms heartbeat.interval.ms auto.offset.reset enable request.timeout
schema.registry.url consumer.topic log.level data.dir broker.host broker.port node.ip ui.port connect.url
ssl.ca.location transactional.id prefix environment
"""


@pytest.mark.parametrize("name", PROGRAMS.split())
def test_application_variables_are_not_taken_for_typos(name: str) -> None:
    assert near_miss(Setting(name, "1", "KAFKA_X")) is None
