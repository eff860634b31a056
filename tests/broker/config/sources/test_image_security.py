"""The variables for users and certificates that the images of Apache, Confluent and Bitnami have."""

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.parse import load
from pykbroker.broker.config.sources import image_security
from pykbroker.broker.security.sasl.listener import login_module

SASL = {
    "KAFKA_CFG_LISTENERS": "CLIENT://:1,INTERNAL://:2,CONTROLLER://:3",
    "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_SSL,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "INTERNAL",
    "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
    "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN",
    "KAFKA_CLIENT_USERS": "ann, bob",
    "KAFKA_CLIENT_PASSWORDS": 'tea;${c"\\}',
    "KAFKA_INTER_BROKER_USER": "broker",
    "KAFKA_INTER_BROKER_PASSWORD": "b",
    "KAFKA_CONTROLLER_PASSWORD": "c",
}
CLIENTS = {"user_ann": "tea", "user_bob": '${c"\\}'}
TLS = {"KAFKA_CFG_LISTENERS": "SSL://:1", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "SSL"}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    for name in ("SECRETS", "BITNAMI_MOUNTED", "BITNAMI_CONFIG"):
        monkeypatch.setattr(image_security, name, str(tmp_path))
    (tmp_path / "certs").mkdir()
    return tmp_path


def options(environ, listener, mechanism="PLAIN"):
    return login_module(ListenerConfig(load(None, environ, []), listener), mechanism).options


def ssl_settings(environ, *overrides):
    texts = load(None, {**TLS, **environ}, overrides).texts
    return {name.removeprefix("ssl."): text for name, text in texts.items() if "ssl." in name}


def test_each_listener_gets_its_users(caplog):
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        assert options(SASL, "CLIENT", mechanism) == CLIENTS
    assert options(SASL, "INTERNAL") == {**CLIENTS, "user_broker": "b", "username": "broker", "password": "b"}
    assert options(SASL, "CONTROLLER") == {"user_controller_user": "c", "username": "controller_user", "password": "c"}
    assert not caplog.messages


def test_passwords_from_a_file(folder):
    (folder / "passwords").write_text("1,2\n")
    environ = {**SASL, "KAFKA_CLIENT_PASSWORDS_FILE": str(folder / "passwords")}
    assert options(environ, "CLIENT") == {"user_ann": "1", "user_bob": "2"}


def test_a_jaas_setting_wins():
    variable = "KAFKA_CFG_LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG"
    assert options({**SASL, variable: "PlainLoginModule required user_eve=1;"}, "CLIENT") == {"user_eve": "1"}


def test_a_jaas_file_wins(caplog):
    config = load(None, {**SASL, "KAFKA_OPTS": "-Djava.security.auth.login.config=x"}, [])
    assert not [name for name in config.texts if "jaas" in name]
    assert "ignoring KAFKA_CLIENT_PASSWORDS, KAFKA_CLIENT_USERS" in caplog.text


def test_brokers_never_use_the_default_password(caplog):
    environ = {**SASL, "KAFKA_INTER_BROKER_PASSWORD": ""}
    assert options(environ, "INTERNAL") == {**CLIENTS, "username": "ann", "password": "tea"}
    assert "authenticate to each other as ann" in caplog.text


@pytest.mark.parametrize(
    ("environ", "cause"),
    [
        ({**SASL, "KAFKA_CLIENT_PASSWORDS": ""}, "KAFKA_CLIENT_PASSWORDS is not. Bitnami's default password"),
        ({**SASL, "KAFKA_CLIENT_PASSWORDS": "a b,c"}, "has 2 entries, but KAFKA_CLIENT_PASSWORDS has 3"),
        ({**SASL, "KAFKA_CONTROLLER_PASSWORD": ""}, "KAFKA_CONTROLLER_PASSWORD is not set"),
        ({**TLS, "KAFKA_CERTIFICATE_PASSWORD": "x"}, "kafka.keystore.jks is in neither .*KAFKA_MOUNTED_CONF_DIR"),
        ({**TLS, "KAFKA_TLS_TYPE": "DER"}, "must be JKS or PEM"),
        ({**TLS, "KAFKA_SSL_KEY_CREDENTIALS": "hunter2"}, "KAFKA_SSL_KEY_CREDENTIALS must name a file in"),
    ],
)
def test_an_error_names_the_cause(environ, cause):
    with pytest.raises(ConfigError, match=cause) as caught:
        load(None, environ, [])
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("variable", ["KAFKA_CLIENT_USERS", "KAFKA_TLS_TYPE", "KAFKA_SSL_KEY_CREDENTIALS"])
def test_a_variable_without_a_listener_for_it_is_reported(variable, caplog):
    load(None, {variable: "x"}, [])
    (warning,) = caplog.messages
    assert warning.startswith(f"ignoring {variable}: no listener uses")


def test_bitnami_jks_stores_are_configured(folder):
    (folder / "certs/kafka.keystore.jks").touch()
    with pytest.raises(ConfigError, match=r"kafka\.truststore\.jks is in neither"):
        ssl_settings({})
    (folder / "certs/kafka.truststore.jks").touch()
    assert ssl_settings({"KAFKA_CERTIFICATE_PASSWORD": "x", "KAFKA_CFG_SSL_KEY_PASSWORD": "y"}) == {
        "client.auth": "required",
        "key.password": "y",
        "keystore.location": f"{folder}/certs/kafka.keystore.jks",
        "keystore.password": "x",
        "keystore.type": "JKS",
        "truststore.location": f"{folder}/certs/kafka.truststore.jks",
        "truststore.password": "x",
        "truststore.type": "JKS",
    }


def test_bitnami_pem_files_are_configured(folder):
    for name in ("keystore.pem", "keystore.key", "truststore.pem"):
        (folder / f"certs/kafka.{name}").write_text(name)
    environ = {"KAFKA_TLS_TYPE": "PEM", "KAFKA_TLS_CLIENT_AUTH": "none", "KAFKA_TLS_SSL_CLIENT_AUTH": "requested"}
    assert ssl_settings({**environ, "KAFKA_CERTIFICATE_PASSWORD": "x"}) == {
        "client.auth": "none",
        "listener.name.ssl.ssl.client.auth": "requested",
        "key.password": "x",
        "keystore.certificate.chain": "keystore.pem",
        "keystore.key": "keystore.key",
        "keystore.type": "PEM",
        "truststore.location": f"{folder}/certs/kafka.truststore.pem",
        "truststore.type": "PEM",
    }


def test_store_files_and_passwords_are_read_from_the_secrets_directory(folder, tmp_path_factory):
    (folder / "password").write_text("a\\\\b\r\n")
    (folder / "empty").touch()
    elsewhere = tmp_path_factory.mktemp("elsewhere") / "trust.jks"
    elsewhere.touch()
    environ = {
        "KAFKA_SSL_KEYSTORE_FILENAME": "key.jks",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": "password",
        "KAFKA_SSL_KEYSTORE_PASSWORD": "replaced",
        "KAFKA_SSL_KEY_CREDENTIALS": "missing",
        "KAFKA_SSL_KEY_PASSWORD": "kept",
        "KAFKA_SSL_TRUSTSTORE_FILENAME": str(elsewhere),
        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": "empty",
    }
    assert ssl_settings(environ) == {
        "key.password": "kept",
        "keystore.location": f"{folder}/key.jks",
        "keystore.password": "a\\\\b",
        "truststore.location": str(elsewhere),
        "truststore.password": "",
    }
    assert ssl_settings(environ, "ssl.keystore.password=typed")["keystore.password"] == "typed"


def test_missing_files_do_not_stop_a_listener_from_the_command_line(caplog):
    assert (
        ssl_settings({"KAFKA_SSL_KEY_CREDENTIALS": "x"}, "listeners=SSL://:1", "inter.broker.listener.name=SSL") == {}
    )
    assert "must name a file" in caplog.text
