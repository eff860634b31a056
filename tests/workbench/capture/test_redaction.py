"""The redaction rule, and each output that must follow it."""

import json
import logging
from types import SimpleNamespace

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.redaction import redact_setting, redact_text
from pykbroker.broker.log.inspection.decoding import decode_metadata
from pykbroker.broker.observability.log_setup import HumanFormatter, JsonFormatter
from pykbroker.cli.main import main
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from tests.support.http_broker import served
from tests.workbench.web.test_wire import connect

JWKS = "sasl.oauthbearer.jwks.endpoint.url"
URL = "https://me:sesame@localhost/keys"


@pytest.mark.parametrize(
    ("name", "value", "shown"),
    [
        ("my.plugin.api.token", "sesame", "[hidden]"),
        ("my.plugin.pin", "1234", "[hidden]"),
        ("listener.name.a.ssl.keystore.key", "sesame", "[hidden]"),
        ("delegation.token.max.lifetime.ms", "5", "5"),
        ("retention.ms", "5", "5"),
        ("pykbroker.kafka.sessions", "true", "true"),
        ("pykbroker.lost.directories", "id", "id"),
        ("pykbroker.reassigned.orders", "id", "id"),
        ("pykbroker.password", "sesame", "[hidden]"),
        ("super.users", "User:a@b", "User:a@b"),
        ("listeners", "A://:1,B://[::1]:2", "A://:1,B://[::1]:2"),
        (JWKS, URL, "https://[hidden]@localhost/keys"),
        (JWKS, "https://sesame@localhost", "https://[hidden]@localhost"),
        (JWKS, "https://me:s@e/s #ame@localhost:1/keys", "https://[hidden]@localhost:1/keys"),
        (JWKS, "https://me:ses?ame@localhost", "https://[hidden]"),
        (JWKS, "https://localhost/keys?user=a@b&key=sesame", "https://localhost/keys?[hidden]"),
        (JWKS, "file:///home/a@b/keys", "file:///home/a@b/keys"),
        ("ssl.keystore.location", URL, "https://[hidden]@localhost/keys"),
    ],
)
def test_secret_in_a_setting_is_hidden(name, value, shown):
    assert redact_setting(name, value) == shown


def test_a_message_keeps_all_but_the_secrets_of_its_urls():
    text = f"{URL}: no keys at 'http://h?key=sesame'. Ask a@b; did you mean A://h:1?"
    assert redact_text(text) == (
        "https://[hidden]@localhost/keys: no keys at 'http://h?[hidden]'. Ask a@b; did you mean A://h:1?"
    )


@pytest.mark.parametrize("formatter", [HumanFormatter(), JsonFormatter()])
def test_log_lines_and_tracebacks_hide_url_credentials(formatter):
    record = logging.LogRecord("a", logging.ERROR, "", 0, "at %s", (URL,), (ValueError, ValueError(URL), None))
    assert formatter.format(record).count("https://[hidden]@localhost/keys") == 2


def test_error_messages_hide_url_credentials(capsys):
    assert str(ConfigError(f"{URL} is not allowed")) == "https://[hidden]@localhost/keys is not allowed"
    assert main(["why", "--url", "ftp://me:sesame@localhost"]) == 2
    assert "ftp://[hidden]@localhost is not a URL" in capsys.readouterr().err


def test_dump_log_hides_secret_config_values():
    value = frame_record(ConfigRecord(4, "1", "ssl.key.password", "sesame"), 0)
    assert decode_metadata(SimpleNamespace(value=value))["data"]["value"] == "[hidden]"


@pytest.mark.slow
def test_no_route_shows_a_secret(capfd):
    secrets = {"my.plugin.api.token": "sesame", "my.plugin.pin": "sesame", JWKS: URL, "log.retention.ms": URL}
    with served("--log-level", "debug", "--set", f"{JWKS}={URL}") as kafka:
        kafka.call("wire/record")
        kafka.call("requests")  # starts recording requests
        with connect(kafka, "admin") as wire:
            for name, value in secrets.items():
                resource = AlterConfigsResource(4, "1", [AlterableConfig(name, 0, value)])
                wire.ask(IncrementalAlterConfigsRequest([resource]), 1)
            topic = CreatableTopic("t", 1, 1, configs=[CreatableTopicConfig("retention.ms", URL)])
            wire.ask(CreateTopicsRequest([topic]), 7)
            described = wire.ask(DescribeConfigsRequest([DescribeConfigsResource(4, "1", [JWKS])], True), 4)
        outputs = [kafka.call("requests"), kafka.get("wire/requests", decoded=True), kafka.get("settings", only="set")]
    assert described.results[0].configs[0].value == URL  # DescribeConfigs returns the value, as in Kafka
    for output in map(json.dumps, outputs):
        assert "my.plugin.api.token" in output
        assert "https://[hidden]@localhost/keys" in output
        assert "sesame" not in output
    assert "sesame" not in capfd.readouterr().err
