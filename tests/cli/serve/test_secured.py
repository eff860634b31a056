"""--tls and --user: the settings that they imply, their precedence over a config file, and the client files."""

import json
import re
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.properties import parse_properties
from pykbroker.broker.log.directory.log_dir import FOR_CLIENTS
from pykbroker.broker.metadata.image import ScramCredential
from pykbroker.broker.node import client_files
from pykbroker.broker.node.client_files import write_client_files
from pykbroker.broker.node.secured import Secured
from pykbroker.broker.security.sasl.client import log_in
from pykbroker.broker.security.sasl.conversation import Identity, Refused
from pykbroker.broker.security.sasl.jaas import LoginModule, parse_jaas
from pykbroker.broker.security.sasl.listener import SaslSettings
from pykbroker.broker.security.tls.context import client_context, server_context
from pykbroker.cli.serve import main as serve
from pykbroker.cli.serve.config import load_config
from pykbroker.cli.serve.directories import remove_client_files, wipe_command
from pykbroker.cli.serve.main import parser
from pykbroker.cli.serve.run_broker import secured_by

UNUSUAL_USERS = {"alice": "a:b=\"c\\d'", "mr. x=y,z": "${env:HOME} {", "jörg": "größe; 😀"}
MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")


def configured(*arguments: str) -> tuple[Secured, BrokerConfig]:
    """Parses the arguments as `serve` does. Returns the security options and the resulting broker config."""
    options = parser().parse_args(arguments)
    secured = secured_by(options)
    assert secured is not None
    return secured, secured.prepare(load_config(options, {}, secured.protocol))


# The listener


@pytest.mark.parametrize(
    ("arguments", "listener"),
    [
        (["--tls"], "SSL://localhost:9092"),
        (["--user", "a:b"], "SASL_PLAINTEXT://localhost:9092"),
        (["--tls", "--user", "a:b", "--port", "0", "--host", "127.0.0.1"], "SASL_SSL://127.0.0.1:0"),
    ],
)
def test_options_choose_the_security_protocol(arguments: list[str], listener: str, tmp_path: Path) -> None:
    assert configured(*arguments, "--data-dir", str(tmp_path))[1].listeners == [listener]


def test_options_replace_the_listeners_and_keystores_of_a_config_file(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "server.properties"
    file.write_text(
        "listeners=PLAINTEXT://:25092,OTHER://:25093\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:SSL\n"
        "inter.broker.listener.name=OTHER\nadvertised.listeners=PLAINTEXT://kafka:25092,OTHER://kafka:25093\n"
        "ssl.keystore.location=/no/such.jks\nssl.keystore.password=x\nssl.key.password=y\nssl.truststore.password=z\n"
    )
    _, config = configured("--tls", "--user", "a:b", "-c", str(file), "--data-dir", str(tmp_path / "d"))
    assert config.listeners == ["SASL_SSL://localhost:25092"]
    assert caplog.messages[0] == (
        "listeners=PLAINTEXT://:25092,OTHER://:25093 is ignored with --tls and --user, which open only "
        "SASL_SSL://localhost:25092; change it with --host and --port"
    )
    listener = ListenerConfig(config, "SASL_SSL")
    assert server_context(listener)
    assert client_context(listener)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--tls", "--set", "listeners=SSL://:1"], "--set listeners: --tls already sets this: remove one of them"),
        (["--user", "a:b", "--set", "listeners=X://:1"], "--set listeners: --user already sets this"),
        (["--tls", "--set", "ssl.keystore.location=x"], "--set ssl.keystore.location: --tls already sets this"),
        (["--user", "a:b", "--user", "a:c"], "--user a is given twice: leave one of them out"),
    ],
)
def test_conflicting_options_are_rejected(arguments: list[str], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        secured_by(parser().parse_args(arguments))


def test_an_unusable_data_directory_is_reported_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(ConfigError, match=f"^the data directory {re.escape(str(tmp_path))}/file cannot be created"):
        configured("--tls", "--data-dir", str(tmp_path / "file"))


def test_the_certificate_covers_local_and_advertised_host_names(tmp_path: Path) -> None:
    from cryptography import x509

    advertised = "advertised.listeners=SSL://kafka.test:9092"
    configured("--tls", "--host", "0.0.0.0", "--data-dir", str(tmp_path), "--set", advertised)
    certificate = x509.load_pem_x509_certificate((tmp_path / "server.pem").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert {str(name.value) for name in names} >= {
        "localhost", "127.0.0.1", "::1", socket.gethostname(), "kafka.test",
    }  # fmt: skip


# Users


def sasl_settings(config: BrokerConfig, **credentials: ScramCredential) -> SaslSettings:
    image = SimpleNamespace(scram={(1, name): one for name, one in credentials.items()})
    return SaslSettings(ListenerConfig(config, "SASL_PLAINTEXT"), lambda: image)


def identity(settings: SaslSettings, mechanism: str, name: str, password: str) -> Identity | None:
    server = settings.start_conversation(mechanism)
    client = log_in(mechanism, LoginModule("", {"username": name, "password": password}))
    message = next(client)
    while True:
        answer = server.respond(message)
        try:
            message = client.send(answer)
        except StopIteration:
            return server.identity


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_all_mechanisms_accept_the_same_users(mechanism: str, tmp_path: Path) -> None:
    users = [part for name, password in UNUSUAL_USERS.items() for part in ("--user", f"{name}:{password}")]
    settings = sasl_settings(configured(*users, "--data-dir", str(tmp_path))[1])
    for name, password in UNUSUAL_USERS.items():
        assert identity(settings, mechanism, name, password) == Identity(f"User:{name}")
        with pytest.raises(Refused):
            identity(settings, mechanism, name, "wrong")
    with pytest.raises(Refused):
        identity(settings, mechanism, "nobody", "x")


def test_a_password_change_recomputes_only_that_users_credential(tmp_path: Path) -> None:
    def config(password: str) -> ListenerConfig:
        made = configured("--user", "alice:x", "--user", f"bob:{password}", "--data-dir", str(tmp_path))[1]
        return ListenerConfig(made, "SASL_PLAINTEXT")

    def salt(name: str) -> str:
        return settings.start_conversation("SCRAM-SHA-256").respond(f"n,,n={name},r=x".encode()).decode().split(",")[1]

    settings = SaslSettings(config("old"), lambda: SimpleNamespace(scram={}))
    before = salt("alice"), salt("bob")
    settings.reconfigure(config("new"))
    assert salt("alice") == before[0]
    assert salt("bob") != before[1]
    assert identity(settings, "SCRAM-SHA-256", "bob", "new") == Identity("User:bob")


def test_a_credential_in_the_metadata_log_overrides_the_option(tmp_path: Path) -> None:
    config = configured("--user", "alice:old", "--data-dir", str(tmp_path))[1]
    known = sasl_settings(config, alice=ScramCredential(b"salt", b"x" * 32, b"y" * 32, 4096))
    with pytest.raises(Refused, match="the password of alice is wrong"):
        identity(known, "SCRAM-SHA-256", "alice", "old")


def test_with_an_authorizer_the_first_user_is_a_super_user(tmp_path: Path) -> None:
    users = ["--user", "alice:x", "--user", "bob:y", "--data-dir", str(tmp_path)]
    assert "super.users" not in configured(*users)[1].texts
    authorizer = ["--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
    assert configured(*users, *authorizer)[1].texts["super.users"] == "User:alice"
    more = configured(*users, *authorizer, "--set", "super.users=User:eve")[1]
    assert more.texts["super.users"] == "User:eve;User:alice"
    with pytest.raises(ConfigError, match="the first user, a;b, cannot be in super"):
        configured("--user", "a;b:x", *users, *authorizer)


# Client configuration files


def test_special_characters_in_passwords_are_escaped_in_client_files(tmp_path: Path) -> None:
    for name, password in UNUSUAL_USERS.items():
        secured = Secured(has_tls=False, users={name: password})
        secured.provide(str(tmp_path), [])
        write_client_files(secured, "localhost:1")
        text = (tmp_path / client_files.JAVA).read_text(encoding="ascii")
        found = {entry.name: entry.value for entry in parse_properties(text)}
        (module,) = parse_jaas(found["sasl.jaas.config"])
        assert module.options == {"username": name, "password": password}
        assert json.loads((tmp_path / client_files.KAFKA_PYTHON).read_text())["sasl_plain_password"] == password


def test_passwords_are_only_in_owner_readable_files_and_never_printed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("DEBUG")
    secured, _ = configured("--tls", "--user", "alice:hidden", "--data-dir", str(tmp_path))
    lines = write_client_files(secured, "localhost:1")
    assert len(lines) == 5
    assert "hidden" not in "".join([*lines, caplog.text, *capsys.readouterr()])
    holders = [path for path in tmp_path.iterdir() if b"hidden" in path.read_bytes()]
    assert len(holders) == 4
    assert {path.stat().st_mode & 0o777 for path in holders} == {0o600}


def test_generated_files_do_not_prevent_the_wipe_command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    secured, _ = configured("--tls", "--user", "alice:x", "--data-dir", str(tmp_path / "d"))
    write_client_files(secured, "localhost:1")
    assert {path.name for path in (tmp_path / "d").iterdir() if path.is_file()} == FOR_CLIENTS
    assert wipe_command([str(tmp_path / "d")]) == "rm -r ~/d"


def test_client_files_of_an_earlier_start_are_rewritten_or_removed(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    secured, config = configured("--tls", "--user", "alice:old", "--data-dir", str(tmp_path))
    write_client_files(secured, "localhost:1")
    write_client_files(configured("--user", "alice:new", "--data-dir", str(tmp_path))[0], "localhost:2")
    found = json.loads((tmp_path / client_files.KAFKA_PYTHON).read_text())
    assert (found["sasl_plain_password"], found["bootstrap_servers"]) == ("new", "localhost:2")
    assert not caplog.records
    serve._announce(config, "localhost", 3, is_ephemeral=True)
    assert (tmp_path / client_files.KAFKA_PYTHON).exists()
    serve._announce(config, "localhost", 3)
    assert {path.name for path in tmp_path.iterdir()} == {"ca.pem", "ca-key.pem", "server.pem"}


@pytest.mark.parametrize("password", ["a\\=b", "a\\:b", "a ", pytest.param("x" * 497, id="long")])
def test_no_file_is_written_that_kcat_would_misread(password, tmp_path, caplog):
    write_client_files(configured("--user", "alice:old", "--data-dir", str(tmp_path))[0], "localhost:1")
    lines = write_client_files(configured("--user", f"alice:{password}", "--data-dir", str(tmp_path))[0], "localhost:1")
    assert not (tmp_path / client_files.LIBRDKAFKA).exists()
    assert not [line for line in lines if line.startswith("kcat")]
    assert "librdkafka.conf was not written" in caplog.text


def test_a_password_that_starts_with_a_space_is_written_only_for_clients_that_keep_it(tmp_path, caplog):
    write_client_files(configured("--user", "alice:old", "--data-dir", str(tmp_path))[0], "localhost:1")
    lines = write_client_files(configured("--user", "alice: new ", "--data-dir", str(tmp_path))[0], "localhost:1")
    assert json.loads((tmp_path / client_files.KAFKA_PYTHON).read_text())["sasl_plain_password"] == " new "
    assert 'password=" new "' in (tmp_path / client_files.JAVA).read_text()
    assert not (tmp_path / client_files.CONFLUENT).exists()
    assert not [line for line in lines if line.startswith(("kcat", "confluent-kafka"))]
    assert "librdkafka removes the space" in caplog.text


def test_the_fallback_to_plain_is_reported(tmp_path, caplog):
    write_client_files(configured("--user", "cn=a:x", "--data-dir", str(tmp_path))[0], "localhost:1")
    assert "kafka-python.json uses PLAIN, which sends the password unencrypted" in caplog.text
    assert json.loads((tmp_path / client_files.CONFLUENT).read_text())["sasl.mechanism"] == "SCRAM-SHA-256"


def test_a_client_file_edited_by_hand_is_kept(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    def start(password: str) -> None:
        write_client_files(configured("--user", f"alice:{password}", "--data-dir", str(tmp_path))[0], "localhost:1")

    start("old")
    theirs = tmp_path / client_files.JAVA
    with theirs.open("a") as file:
        file.write("acks=all\n")
    changed = theirs.read_bytes()
    start("new")
    assert theirs.read_bytes() == changed
    assert caplog.messages == [
        f"{tmp_path}: client.properties: edited by hand, so not overwritten; delete a file to regenerate it"
    ]
    start("newer")
    remove_client_files(str(tmp_path))
    assert [path.name for path in tmp_path.iterdir()] == ["client.properties"]
    assert theirs.read_bytes() == changed
    start("newest")
    assert theirs.read_bytes() == changed
    theirs.unlink()
    start("last")
    assert b"last" in theirs.read_bytes()
