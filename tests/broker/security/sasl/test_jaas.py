"""Parsing of JAAS settings, and the errors for malformed ones."""

import pytest

from pykbroker.broker.security.sasl.jaas import as_jaas, parse_jaas, parse_jaas_file

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"


@pytest.mark.parametrize(
    "text",
    [
        f'{PLAIN} required username="admin" password="a;b" user_alice="x=\\"1\\"";',
        f'{PLAIN} required\n  username="admin"\n  password="a;b" // ours\n  user_alice="x=\\"1\\"" ;',
        f"{PLAIN} REQUIRED username=admin password='a;b' user_alice='x=\"1\"';  ",
        f'/* copied */ {PLAIN} required username = "admin" password="a;b" user_alice="x=\\"1\\"";',
    ],
)
def test_login_module_is_parsed_in_every_spelling(text):
    (module,) = parse_jaas(text)
    assert module.kind == "PlainLoginModule"
    assert module.options == {"username": "admin", "password": "a;b", "user_alice": 'x="1"'}


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f'{PLAIN} required username="admin"', "the semicolon at the end is missing"),
        (f"{PLAIN};", "expected one of required.*, but found ;"),
        (f"{PLAIN} username=a;", "PlainLoginModule must be followed by one of required"),
        (f"{PLAIN} required username;", "= is missing after username"),
        (f"{PLAIN} required username=a b;", "= is missing after the value of username: does it need quotes"),
        (f"{PLAIN} required username=;", "expected the value of username, but found ;"),
        (f'{PLAIN} required username="admin;', "a quote is not closed"),
    ],
)
def test_syntax_error_names_what_is_missing(text, reason):
    with pytest.raises(ValueError, match=reason):
        parse_jaas(text)


def test_file_with_several_sections_is_parsed():
    text = f"""
    KafkaServer {{
       {PLAIN} required user_a="1";
       org.apache.kafka.common.security.scram.ScramLoginModule required;
    }};
    secure.KafkaServer {{ {PLAIN} required user_b="2"; }};
    """
    sections = parse_jaas_file(text)
    assert {name: [module.kind for module in modules] for name, modules in sections.items()} == {
        "KafkaServer": ["PlainLoginModule", "ScramLoginModule"],
        "secure.KafkaServer": ["PlainLoginModule"],
    }


@pytest.mark.parametrize("value", ['a"b', "a\\b", "\\n", "it's; = {x} ${env:Y}", " grüße "])
def test_written_options_round_trip(value):
    (module,) = parse_jaas(as_jaas("PLAIN", {"username": value, f"user_{value}": "x"}))
    assert module.name == PLAIN
    assert module.options == {"username": value, f"user_{value}": "x"}
    assert "${" not in as_jaas("PLAIN", {"username": value})


@pytest.mark.parametrize(
    ("written", "value"),
    [(r'"\101\7\b\q"', "A\a\bq"), (r"'it\'s \\'", "it's \\"), ("#a", "#a"), ("a{b}", "a{b}"), ('""', "")],
)
def test_values_are_read_as_in_java(written, value):
    assert parse_jaas(f"{PLAIN} required password={written};")[0].options == {"password": value}
