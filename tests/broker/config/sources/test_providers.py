"""config.providers substitutes values as Kafka 4.4 does. Every expectation was checked against its KafkaConfig."""

from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.parse import ConfigError, load

PACKAGE = "org.apache.kafka.common.config.provider"
ENV = f"config.providers=env\nconfig.providers.env.class={PACKAGE}.EnvVarConfigProvider\n"
FILE = f"config.providers=file\nconfig.providers.file.class={PACKAGE}.FileConfigProvider\n"
DIRECTORY = f"config.providers=dir\nconfig.providers.dir.class={PACKAGE}.DirectoryConfigProvider\n"
ENVIRON = {"DATA": "/data", "NESTED": "${env:DATA}", "EMPTY": ""}


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "server.properties"


def rack(file: Path, text: str) -> str | None:
    file.write_text(text, encoding="utf-8")
    return load(str(file), ENVIRON, []).broker_rack


def load_error(file: Path, text: str) -> str:
    file.write_text(text, encoding="utf-8")
    with pytest.raises(ConfigError) as caught:
        load(str(file), ENVIRON, [])
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_env_provider_fills_in_log_dirs(file: Path, caplog: pytest.LogCaptureFixture) -> None:
    file.write_text(ENV + "log.dirs=${env:DATA}/kafka,${env:DATA}/more\n")
    assert load(str(file), ENVIRON, []).log_dirs == ["/data/kafka", "/data/more"]
    assert not caplog.records


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("x${env:EMPTY}y", "xy"),
        ("${env:NESTED}", "${env:DATA}"),
        ("${env:MISSING}", "${env:MISSING}"),
        ("${vault:DATA}", "${vault:DATA}"),
        ("${ env:DATA}${env: DATA}", "${ env:DATA}${env: DATA}"),
        ("${DATA}", "${DATA}"),
    ],
)
def test_only_valid_references_are_replaced_and_only_once(file: Path, value: str, expected: str) -> None:
    assert rack(file, f"{ENV}broker.rack={value}\n") == expected


def test_allowlist_pattern_limits_the_variables(file: Path) -> None:
    allow = "config.providers.env.param.allowlist.pattern"
    assert rack(file, f"{ENV}{allow}=D.*\nbroker.rack=${{env:DATA}}\n") == "/data"
    assert rack(file, f"{ENV}{allow}=AT\nbroker.rack=${{env:DATA}}\n") == "${env:DATA}"
    assert f"{allow}=(: invalid regular expression" in load_error(file, f"{ENV}{allow}=(\nbroker.rack=${{env:DATA}}\n")


def test_env_reference_with_a_path_is_rejected(file: Path) -> None:
    assert load_error(file, ENV + "broker.rack=${env:some:DATA}\n").endswith(
        "a reference to an environment variable must not have a path: write ${env:DATA}"
    )


def test_file_provider_reads_a_key_of_a_properties_file(file: Path, tmp_path: Path) -> None:
    secrets = tmp_path / "secrets.properties"
    secrets.write_text("rack = r1\n")
    assert rack(file, f"{FILE}broker.rack=${{file:{secrets}:rack}}-a\n") == "r1-a"
    assert rack(file, f"{FILE}broker.rack=${{file:{secrets}:none}}\n") == f"${{file:{secrets}:none}}"
    assert rack(file, FILE + "broker.rack=${file:rack}\n") == "${file:rack}"
    error = load_error(file, f"{FILE}broker.rack=${{file:{tmp_path}/none:rack}}\n")
    assert error.endswith(f": cannot read {tmp_path}/none: No such file or directory")


def test_directory_provider_reads_a_file_like_a_kubernetes_secret(file: Path, tmp_path: Path) -> None:
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets" / "rack").write_text("r1\n")
    (tmp_path / "secrets" / "folder").mkdir()
    at = f"{tmp_path}/secrets"
    assert rack(file, f"{DIRECTORY}broker.rack=${{dir:{at}:rack}}\n") == "r1"
    for key in ("none", "folder", "../server.properties", ""):
        assert rack(file, f"{DIRECTORY}broker.rack=${{dir:{at}:{key}}}\n") == f"${{dir:{at}:{key}}}"
    assert rack(file, f"{DIRECTORY}broker.rack=${{dir:{at}/none:rack}}\n") == f"${{dir:{at}/none:rack}}"


def test_allowed_paths_limit_the_file_provider(file: Path, tmp_path: Path) -> None:
    for name in ("open", "openly"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "s.properties").write_text("rack=r1\n")
    allow = f"{FILE}config.providers.file.param.allowed.paths"
    text = f"{allow}={tmp_path}/open\nbroker.rack=${{file:{tmp_path}/%s/s.properties:rack}}\n"
    assert rack(file, text % "open") == "r1"
    for elsewhere in ("openly", "open/../openly"):
        assert rack(file, text % elsewhere) == f"${{file:{tmp_path}/{elsewhere}/s.properties:rack}}"
    assert load_error(file, f"{allow}=open\nbroker.rack=${{file:/a:b}}\n").endswith(
        "=open: open is not an absolute path"
    )
    assert load_error(file, f"{allow}=/no/such\nbroker.rack=${{file:/a:b}}\n").endswith("/no/such does not exist")


def test_custom_provider_class_is_rejected(file: Path) -> None:
    error = load_error(file, "config.providers=v\nconfig.providers.v.class=a.Vault\nbroker.rack=${v:a}\n")
    assert error.startswith(f"{file}:2: config.providers.v.class=a.Vault: unsupported config provider")


def test_without_the_class_nothing_is_filled_in(file: Path) -> None:
    assert rack(file, "config.providers=env\nbroker.rack=${env:DATA}\n") == "${env:DATA}"


def test_dynamic_config_values_are_not_substituted(file: Path) -> None:
    file.write_text(ENV)
    config = load(str(file), ENVIRON, [])
    assert config.with_overrides({"broker.rack": "${env:DATA}"}).broker_rack == "${env:DATA}"
    assert BrokerConfig({**config.texts, "broker.rack": "${env:DATA}"}).broker_rack == "${env:DATA}"
