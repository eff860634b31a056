"""Errors for invalid values include a hint at what was probably meant."""

from pathlib import Path

import pytest

from pykbroker.broker.config.parse import ConfigError, load


def load_error(text: str, path: Path) -> str:
    path.write_text(text)
    with pytest.raises(ConfigError) as caught:
        load(str(path), {}, [])
    message = str(caught.value)
    assert message.startswith(f"{path}:1: ")
    assert "\n" not in message
    return message.removeprefix(f"{path}:1: ")


@pytest.mark.parametrize(
    ("text", "end"),
    [
        ("auto.create.topics.enable=yes", "Expected value to be either true or false; write true"),
        ('auto.create.topics.enable="true"', "; leave out the quotes"),
        ("num.partitions='3'", "; leave out the quotes"),
        ("num.partitions=", "num.partitions is empty: give it a value, or leave it out"),
        ("num.partitions={{ partitions }}", "; the placeholder {{ partitions }} was not replaced"),
        ("num.partitions=%PARTITIONS%", "; the placeholder %PARTITIONS% was not replaced"),
        ("num.partitions=${PARTITIONS}", "; the placeholder ${PARTITIONS} was not replaced"),
        ("num.partitions=${own:N}\nconfig.providers=own", "is filled in only with config.providers.own.class"),
        ("num.partitions=${N:-3}", "; the placeholder ${N:-3} was not replaced"),
        (
            "num.partitions=${env:N}",
            "; ${env:N} is filled in only with config.providers=env and "
            "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        ),
        (
            "num.partitions=${env:N}\nconfig.providers=env",
            "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        ),
        (
            "num.partitions=${env:N}\nconfig.providers=env\n"
            "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
            "; ${env:N}: env has no such value, or is not allowed to read it",
        ),
        ("num.partitions=3 # one a room", "; a comment needs a line of its own: move # one a room"),
        ("log.segment.bytes=1GB", "; write 1073741824"),
        ("log.segment.bytes=1,073,741,824", "; write 1073741824"),
        ("log.retention.hours=7d", "; write the number alone, in the unit that the setting's name specifies"),
        ("log.retention.minutes=5m", "; write the number alone, in the unit that the setting's name specifies"),
        ("listeners=PLAINTEXT://{{ HOST }}:9092", "; the placeholder {{ HOST }} was not replaced"),
        ('listeners="PLAINTEXT://:9092"', "; leave out the quotes"),
        ("advertised.listeners=127.0.0.1", "must be LISTENER://HOST:PORT, e.g. PLAINTEXT://localhost:9092"),
        ("advertised.listeners=PLAINTEXT://<your-host>:9092", "; the placeholder <your-host> was not replaced"),
        ("listeners=", "listeners is empty: give it a value, or leave it out"),
        ("listeners=PLAINTEXT://:1;CONTROLLER://:2", "; separate listeners with commas"),
        ("listeners=PLAINTEXT://:1,", "; remove the extra comma"),
        ("listeners=PLAINTEXT://:", "; a port is missing"),
        ("num.partitions=three", "Not a number of type INT"),
    ],
)
def test_error_ends_with_a_hint(text: str, end: str, tmp_path: Path) -> None:
    assert load_error(text, tmp_path / "server.properties").endswith(end)


def test_booleans_ignore_case_and_values_ignore_surrounding_spaces(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("auto.create.topics.enable = False \nlisteners = A://:1 , B://:2\n"
                    "listener.security.protocol.map=A:PLAINTEXT, B:PLAINTEXT")  # fmt: skip
    config = load(str(file), {"KAFKA_DELETE_TOPIC_ENABLE": "True"}, [])
    assert (config.auto_create_topics_enable, config.delete_topic_enable) == (False, True)
    assert config.listeners == ["A://:1", "B://:2"]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (
            "log.dirs=${env:DATA}/kafka",
            "${env:DATA} is filled in only with config.providers=env and "
            "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        ),
        ("log.dirs=${DATA}/kafka", "the placeholder ${DATA} is not replaced: write the actual directory"),
        ("log.dirs=$HOME/kafka", "the placeholder $HOME is not replaced: write the actual directory"),
        ("log.dirs=%APPDATA%/kafka", "the placeholder %APPDATA% is not replaced: write the actual directory"),
        ('log.dirs="/data"', "leave out the quotes"),
        ("log.dirs=/data # mine", "a comment needs a line of its own: move # mine"),
        (
            "log.dirs=C:\\kafka\\logs",
            "a backslash begins an escape in a properties file: write / instead, as in C:/kafka",
        ),
    ],
)
def test_obviously_wrong_log_dir_is_rejected_unless_it_exists(
    text: str, reason: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.chdir(tmp_path)
    assert load_error(text, tmp_path / "server.properties").endswith(f": {reason}")
    name = load(None, {}, [text.replace("\\k", "k").replace("\\l", "l").replace("log.dirs", "broker.rack")]).broker_rack
    assert name is not None
    if not name.startswith(('"', "/")):
        (tmp_path / name).mkdir(parents=True)
        load(str(tmp_path / "server.properties"), {}, [])
        assert reason in caplog.text


def test_hints_never_show_a_possible_secret(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("listener.name.a.ssl.keystore.password=<hunter2>\nsasl.jaas.config=<hunter2>\nnum.partitions=x\n")
    with pytest.raises(ConfigError) as caught:
        load(str(file), {}, [])
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("KAFKA_LISTENERS", "PLAINTEXT://:9092\n\x1b[2J"),
        ("KAFKA_NUM_PARTITIONS", "${a\nb}"),
        ("KAFKA_LOG_DIRS", "/data #\x1b[2J"),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", "a\nb"),
    ],
)
def test_control_characters_in_a_value_are_escaped_in_the_error(name: str, value: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load(None, {name: value}, [])
    assert str(caught.value).isprintable()
