"""Backslashes in KAFKA_* values: Kafka's images read them as escapes, and literal values keep working."""

import pytest

from pykbroker.broker.config.parse import given, load
from pykbroker.broker.security.sasl.jaas import parse_jaas
from pykbroker.broker.security.tls.distinguished_names import principal_of

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
KEPT, REMOVED = "kept as written", "read as escapes, as in"


@pytest.fixture
def read(caplog):
    def value(name, text, warning=None):
        variable = "KAFKA_" + name.upper().replace(".", "_")
        result = load(None, {variable: text}, []).texts[name]
        warnings = [message for message in caplog.messages if "backslashes" in message]
        assert [warning in message and message.startswith(variable) for message in warnings] == [True] * bool(warning)
        assert not any(text in message for message in caplog.messages)
        return result

    return value


@pytest.mark.parametrize(
    ("options", "password", "warning"),
    [
        (' \\\n  username="a" \\\n  user_ann="tea";\n', "tea", None),
        (' \\\r\n\tuser_ann="t\\\r\n  ea"\\\r\n;', "tea", None),
        (' \\ username="a" \\ user_ann="tea"; \\', "tea", None),  # folded by YAML
        (' \\ \n user_ann="tea";', "tea", None),
        (" user_ann=tea \\\n user_bob=x;", "tea", None),
        (r" user_ann=\"tea\";", "tea", None),
        (r" user_ann=\"t\\\"a\";", 't"a', None),
        (r' user_ann\="tea";', "tea", None),
        (r'\nuser_ann="tea";', "tea", None),
        (r' user_ann="t\u00e9e";', "tée", None),
        (r' user_ann="t\\\\a";', "t\\a", REMOVED),
        (r' user_ann="t\\"a";', 't"a', REMOVED),
        (r' user_ann="t\"a";', 't"a', KEPT),
        (r' user_ann="\"t\"a";', '"t"a', KEPT),
        (r' user_ann="t\\b";', r"t\b", KEPT),
        (r' user_ann="t\\";', "t\\", KEPT),
        (r" user_ann=t\a;", r"t\a", KEPT),
        (r' user_ann="\\\\host\\new";', r"\\host\new", KEPT),
        ('\n  user_ann="tea"\n;', "tea", None),
    ],
)
def test_backslashes_in_jaas_config(read, options, password, warning):
    (module,) = parse_jaas(read("listener.name.a.plain.sasl.jaas.config", PLAIN + options, warning))
    assert module.options["user_ann"] == password


@pytest.mark.parametrize(
    ("rules", "name", "warning"),
    [
        (r"RULE:^CN=(\\w+),.*$/$1/", "CN=ann,O=x", None),
        ("RULE:^OU=(\\\\d+)$/$1/,\\\n  RULE:^CN=(\\\\w+)\\\\.x$/$1/", "CN=ann.x", None),
        (r"RULE:^CN=(\\w+)\.x$/$1/", "CN=ann.x", REMOVED),
        (r"RULE:^CN=(.*)\\.x$/$1/", "CN=ann.x", REMOVED),
        (r"RULE:^CN=(.*)\\\\, x$/$1/", r"CN=ann\, x", REMOVED),
        (r"RULE:^CN=(\w+),.*$/$1/", "CN=ann,O=x", KEPT),
        ("RULE:^OU=(\\d+)$/$1/,\\\n  RULE:^CN=(\\w+)$/$1/", "CN=ann", KEPT),
        (r"RULE:^CN=(.*)\\, x$/$1/", r"CN=ann\, x", KEPT),
        (r"RULE:^CN=([^\\]*).*$/$1/", r"CN=ann\, x", KEPT),
    ],
)
def test_backslashes_in_principal_mapping_rules(read, rules, name, warning):
    assert principal_of(name, read("ssl.principal.mapping.rules", rules, warning)) == "User:ann"


@pytest.mark.parametrize("name", ["log.dirs", "ssl.keystore.location"])
@pytest.mark.parametrize(
    "path", [r"C:\kafka\new", r"C:\users\u1234", "D:\\", r"\\host\share", r"\\host\\share", r"\\?\C:\x", r".\tmp"]
)
def test_windows_path_is_kept_as_written(read, name, path):
    assert read(name, path) == path


@pytest.mark.parametrize(
    ("name", "text", "value", "warning"),
    [
        ("log.dirs", r"C:\\kafka\\new", r"C:\kafka\new", None),
        ("log.dirs", r"\\\\host\\share", r"\\host\share", None),
        ("log.dirs", "C:\\new,\\\n  D:\\two", r"C:\new,D:\two", None),
        ("log.dirs", r"/m\u00fcller", "/müller", None),
        ("listeners", "PLAINTEXT\\://:1,\\\n  CONTROLLER://:2", "PLAINTEXT://:1,CONTROLLER://:2", None),
        ("broker.rack", r"z\u00fcrich \ud83d\ude00", "zürich 😀", None),
        ("broker.rack", r"east\unit", r"east\unit", None),
        ("ssl.truststore.certificates", "a\\nb\\\n c", "a\nbc", None),
        ("ssl.key.password", r"pa\ss", r"pa\ss", KEPT),
        ("ssl.key.password", r"pa\ts", r"pa\ts", KEPT),
        ("ssl.key.password", "pass\\", "pass\\", KEPT),
        ("ssl.key.password", r"pa\\ss", r"pa\ss", REMOVED),
        ("super.users", r"User:CN=a\\, b", r"User:CN=a\, b", None),
        ("super.users", r"User\:CN\=a", "User:CN=a", None),
        ("super.users", r"User:CN=a\, b", r"User:CN=a\, b", KEPT),
        ("super.users", r"User:CN=a\=b", r"User:CN=a\=b", KEPT),
        ("super.users", r"User:CN=corp\\ann", r"User:CN=corp\\ann", KEPT),
        ("super.users", r"User:corp\\ann", r"User:corp\ann", REMOVED),
        ("broker.rack", r"${file:C:\new\x:rack}", r"${file:C:\new\x:rack}", None),
        ("broker.rack", r"\u00fc${file:C:\new\x:rack}", r"ü${file:C:\new\x:rack}", None),
    ],
)
def test_backslashes_in_other_settings(read, name, text, value, warning):
    assert read(name, text, warning) == value


def test_a_directory_that_exists_as_written_stays_in_use(tmp_path):
    directory = tmp_path / r"m\u00fcller"
    directory.mkdir(parents=True)
    assert given(None, {"KAFKA_LOG_DIRS": str(directory)}, [])["log.dirs"].value == str(directory)


def test_the_command_line_has_no_escapes():
    assert given(None, {}, [r"broker.rack=a\\b"])["broker.rack"].value == r"a\\b"
