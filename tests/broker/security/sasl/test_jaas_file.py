"""The JAAS file set by -Djava.security.auth.login.config."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.security.sasl.listener import SaslSettings

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


@pytest.fixture
def file(tmp_path, monkeypatch):
    path = tmp_path / "a b.conf"
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", f'-Ddir="{tmp_path}" -Djava.security.auth.login.config="${{dir}}/a b.conf"')
    monkeypatch.setenv("KAFKA_OPTS", "-Dann.pw=tea -Dempty=")
    return path


def options(**settings):
    config = ListenerConfig(BrokerConfig({"sasl.enabled.mechanisms": "PLAIN", **settings}), "A")
    return SaslSettings(config, MetadataImage.empty).mechanisms["PLAIN"].options


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "latin-1"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_system_properties_are_replaced(file, encoding, end):
    lines = ["KafkaServer { // für", f'{PLAIN} user_ann="${{ann.pw}}";', "};", 'Client { X required a="${b}"; };']
    file.write_bytes(end.join(lines).encode(encoding))
    assert options() == {"user_ann": "tea"}


def test_location_may_be_a_file_url(file, monkeypatch):
    file.write_text(f'KafkaServer {{ {PLAIN} user_ann="1"; }};')
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config=={file.as_uri()}")
    assert options() == {"user_ann": "1"}


def test_users_come_from_every_module(file):
    file.write_text(f'KafkaServer {{ {PLAIN} user_ann="1"; {PLAIN} user_ann="2" user_bob="3"; }};')
    assert options() == {"user_ann": "1", "user_bob": "3"}


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (f'KafkaServer {{ {PLAIN} user_ann="${{bob.pw}}"; }};', "user_ann: .*'bob.pw' is not defined: add -Dbob.pw="),
        (f'KafkaServer {{ {PLAIN} user_ann="${{empty}}"; }};', "user_ann: .* is empty"),
        (f"KafkaClient {{ {PLAIN}; }};", "it has no section KafkaServer"),
    ],
)
def test_an_error_names_the_file_and_the_cause(file, text, cause):
    file.write_text(text)
    with pytest.raises(ConfigError, match=f"a b.conf.*: {cause}"):
        options()


def test_jaas_setting_does_not_expand_placeholders_and_warns(file, caplog):
    assert options(**{"plain.sasl.jaas.config": f'{PLAIN} user_ann="${{ann.pw}}";'}) == {"user_ann": "${ann.pw}"}
    assert "replaced only in a JAAS file" in caplog.text
