"""--config: the accepted file formats, and the warning when a file leaves the command on the local broker."""

from pathlib import Path

import pytest

from pykbroker.cli.client import client_config, config_file
from pykbroker.cli.client.screen import UsageError
from pykbroker.workbench.discovery import running as discovery


@pytest.fixture
def load(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(discovery, "running", list)

    def load_text(text, bootstrap=None, role="admin"):
        Path("c").write_bytes(text.encode())
        return client_config.load("c", bootstrap, role)

    return load_text


@pytest.mark.parametrize(
    "text",
    [
        "bootstrap.servers: a:1, b:2",
        "# ends with \\\rbootstrap.servers=a\\:1,\\\r  b:2\r",
        "KAFKA_BOOTSTRAP_SERVERS=a:1,b:2 # production",
        'OTHER=C:\\users\nexport KAFKA_BOOTSTRAP_SERVERS="a:1,b:2" # production\r\n',
        "$env:KAFKA_BROKERS = 'a:1,b:2'",
        "spring.kafka.bootstrap-servers=a:1,b:2",
        "bootstrap.servers=a:1,b:2\nkafka.bootstrap.servers=c:3",
        '{"Kafka": {"BootstrapServers": "a:1,b:2"}}',
        '{"brokers": ["a:1", "b:2"]}',
    ],
)
def test_bootstrap_servers_are_read_from_each_format(load, text, capsys):
    assert load(text)[1] == ["a:1", "b:2"]
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    "name", ["bootstrap.server", "boostrap.servers", "%prod.kafka.bootstrap.servers", "APP_KAFKA_BROKER"]
)
def test_a_misspelled_address_stops_the_command(load, name):
    with pytest.raises(UsageError, match=r"is not a known setting\. Write bootstrap\.servers"):
        load(f"client.id=c\n{name}=a:1")
    assert load(f"{name}=a:1", "b:2")[1] == ["b:2"]


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        (
            "",
            "has no setting that this command uses, such as bootstrap.servers=HOST:PORT. Connecting to localhost:9092",
        ),
        ("hosts=a:1", "has no setting that this command uses"),
        ('[{"bootstrap.servers": "a:1"}]', "has no setting that this command uses"),
        ("client.id=c\nhosts=a:1", "has no bootstrap.servers. Connecting to localhost:9092"),
        ("bootstrap.servers=a\nsecurity.protocl=SSL", "security.protocl is ignored. Did you mean security.protocol?"),
        ("[a]\nbootstrap.servers=a\n[b]\nbootstrap.servers=b", "more than once. The later value is used: b"),
        ("spring:\n  kafka:\n    bootstrap-servers: a:1\n", "looks like YAML"),
        ("kafka:\n  bootstrap-servers: a:1\n", "Copy its Kafka settings to a properties file"),
    ],
)
def test_unrecognized_content_causes_a_warning(load, text, warning, capsys):
    load(text)
    assert warning in capsys.readouterr().err


def test_a_file_for_kafkas_tools_gets_no_warning(load, capsys):
    load("security.protocol=SSL\nacks=all\nclient.rack=a\ngroup.id=g\nssl.protocol=TLS\nsasl.kerberos.keytab=k", "a:1")
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    ("text", "password"),
    [
        ('{"sasl.password": " a "}', " a "),
        ('{"sasl_plain_password": 1.10}', "1.10"),
        ("sasl.password = \xa0a\\n #b\u2028c\x85 \nclient.id=c", "\xa0a\\n #b\u2028c\x85"),
        ("sasl.password=a\\\nclient.id=c", "a\\"),
        ("KAFKA_SASL_PASSWORD=a\\b#c", "a\\b#c"),
        ("KAFKA_SASL_PASSWORD=' a\\\\ #\" '", ' a\\\\ #" '),
        ('export SASL_PASSWORD="a\\"\\\\\\n"', 'a"\\\\n'),
        ("spring.kafka.properties.sasl.password=\\u00e4\\\\ ", "ä\\"),
        ("sasl.password=a\nother=\\\n  sasl.password=b\\\n  SASL_PASSWORD=c", "a"),
    ],
)
def test_a_value_is_trimmed_and_unescaped_according_to_its_format(load, text, password):
    assert load(text, "a")[0]["sasl.password"] == password


def test_a_key_password_is_unescaped_only_in_a_java_config(load):
    assert load("ssl.key.password=a\\\\b\nssl.key.location=k", "a")[0]["ssl.key.password"] == "a\\\\b"
    assert load("ssl.key.password=a\\\\b\nssl.keystore.location=k", "a")[0]["ssl.key.password"] == "a\\b"


def test_json_that_cannot_be_read_is_rejected(load):
    with pytest.raises(UsageError, match="looks like JSON"):
        load('// production\n{\n  "bootstrap.servers": "a:1"\n}')
    with pytest.raises(UsageError, match="nested too deeply"):
        load('{"a":' * 100_000)


@pytest.mark.parametrize(
    "pattern",
    [
        "spring.kafka.producer.properties.{}",
        "spring.kafka.consumer.{}",
        "spring.kafka.properties[{}]",
        "spring.kafka.streams.properties.[{}]",
        "spring.cloud.stream.kafka.binder.configuration.{}",
        "spring.cloud.stream.kafka.bindings.orders-in-0.consumer.configuration.{}",
        "mp.messaging.connector.smallrye-kafka.{}",
        "mp.messaging.outgoing.new-orders.{}",
        "quarkus.kafka-streams.{}",
        "kafka.producers.default.{}",
        "consumer.override.{}",
    ],
)
def test_connection_settings_are_found_under_a_frameworks_prefix(load, pattern, capsys):
    expected = {
        "bootstrap.servers": "a:1",
        "sasl.jaas.config": "module",
        "schema.registry.url": "http://r",
        "schema.registry.ssl.truststore.location": "t",
        "basic.auth.user.info": "u:p",
    }
    assert load("\n".join(f"{pattern.format(name)}={value}" for name, value in expected.items())) == (expected, ["a:1"])
    assert not capsys.readouterr().err


def test_a_named_registry_needs_no_choice_between_clusters(tmp_path):
    file, clusters = tmp_path / "c", "consumer.bootstrap.servers=a:1\nproducer.bootstrap.servers=b:2\n"
    file.write_text(f"{clusters}schema.registry.url=http://r")
    assert client_config.read_for_registry(str(file), None, None)["schema.registry.url"] == "http://r"
    file.write_text(f"{clusters}basic.auth.user.info=u:p")
    assert client_config.read_for_registry(str(file), None, "http://r")["basic.auth.user.info"] == "u:p"
    with pytest.raises(UsageError, match="several clusters"):
        client_config.read_for_registry(str(file), None, None)


def test_the_commands_role_selects_the_cluster_and_its_credentials(load):
    text = "consumer.bootstrap.servers=a:1\nconsumer.sasl.password=p\nproducer.bootstrap.servers=b:2"
    assert load(text, role="producer")[0] == {"bootstrap.servers": "b:2"}
    assert load(text, role="consumer")[0] == {"bootstrap.servers": "a:1", "sasl.password": "p"}
    with pytest.raises(UsageError, match="several clusters: choose one of a:1 and b:2"):
        load(text)
    assert "sasl.password" not in load(text, "b:2")[0]


@pytest.mark.parametrize(
    ("text", "url", "warning"),
    [
        ("key.converter.schema.registry.url=k\nvalue.converter.schema.registry.url=v", "v", "key.converter.schema"),
        ("schema.registry.url=a\nproducer.schema.registry.url=b", "a", "another entry or --bootstrap takes precedence"),
        ("value.converter.schema.registry.url=${URL}", None, "Placeholders are not expanded"),
        ("%prod.kafka.schema.registry.url=a", None, "is ignored. Did you mean schema.registry.url?"),
        ("mp.messaging.connector.smallrye-kafka.apicurio.registry.url=a", None, "apicurio.registry.url is ignored"),
    ],
)
def test_an_ignored_registry_is_reported(load, text, url, warning, capsys):
    assert load(text, "a:1")[0].get("schema.registry.url") == url
    assert warning in capsys.readouterr().err


ENV_PROVIDER = (
    "config.providers=env,vault\nconfig.providers.vault.class=com.example.Vault\n"
    "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
)


def test_config_providers_give_the_address_and_the_credentials(load, monkeypatch, capsys):
    monkeypatch.setenv("HOST", "a")
    monkeypatch.setenv("SECRET", "s3cret")
    settings, addresses = load(ENV_PROVIDER + "bootstrap.servers=${env:HOST}:1\nsasl.password=${env:SECRET}")
    assert (settings["sasl.password"], addresses, capsys.readouterr().err) == ("s3cret", ["a:1"], "")
    clusters = "producer.bootstrap.servers=a:1\nconsumer.bootstrap.servers=b:1\n"
    Path("c").write_text(ENV_PROVIDER + clusters + "schema.registry.url=http://${env:HOST}")
    assert client_config.read_for_registry("c", None, None)["schema.registry.url"] == "http://a"


@pytest.mark.parametrize("value", ["${env:NO_SUCH_VARIABLE}", "${env:path:NAME}", "${vault:path:key}"])
def test_a_reference_without_a_value_is_kept_with_a_warning(load, value, capsys):
    settings, addresses = load(ENV_PROVIDER + f"bootstrap.servers=a:1\nssl.key.password={value}")
    assert (settings["ssl.key.password"], addresses) == (value, ["a:1"])
    assert "ssl.key.password keeps a placeholder" in capsys.readouterr().err


def test_security_settings_without_an_address_apply_only_to_their_own_client_and_broker(load, capsys):
    text = "spring.kafka.bootstrap-servers=a:1\nspring.kafka.consumer.security.protocol=SASL_SSL"
    assert load(text, role="consumer")[0]["security.protocol"] == "SASL_SSL"
    for role, bootstrap in (("producer", None), ("admin", None), ("consumer", "b:2")):
        assert "security.protocol" not in load(text, bootstrap, role)[0]
        assert "consumer.security.protocol is ignored" in capsys.readouterr().err


def test_the_address_of_a_profile_is_reported_if_it_differs(load, capsys):
    assert load("kafka.bootstrap.servers=a:1\n%dev.kafka.bootstrap.servers=b:2")[1] == ["a:1"]
    assert "%dev.kafka.bootstrap.servers is ignored" in capsys.readouterr().err


@pytest.mark.parametrize("text", ['"Module required \\\r\n id=\\"a\\";"', "'Module required\n id=\"a\";'"])
def test_a_jaas_variable_may_have_several_lines(text):
    assert config_file.parse(f"export SASL_JAAS_CONFIG={text}\nA=b") == [
        ("SASL_JAAS_CONFIG", 'Module required  id="a";'),
        ("A", "b"),
    ]
