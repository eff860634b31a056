"""Distinguished names in Java's format, and the rules that map them to principals."""

import pytest
from cryptography import x509
from cryptography.x509.oid import NameOID

from pykbroker.broker.security.tls.distinguished_names import parse_rules, principal_of, rfc2253
from tests.broker.security.tls.rule_cases import RULES, class_rules
from tests.support.certificates import name

BOB = "CN=bob,OU=Works,O=Org,C=DE"


@pytest.mark.parametrize(
    ("more", "expected"),
    [
        ([], "CN=bob"),
        ([(NameOID.ORGANIZATION_NAME, "Works, and Co")], "O=Works\\, and Co,CN=bob"),
        ([(NameOID.EMAIL_ADDRESS, "a@b.c")], "1.2.840.113549.1.9.1=#16056140622e63,CN=bob"),
        ([(NameOID.ORGANIZATION_NAME, " a+b ")], "O=\\ a\\+b\\ ,CN=bob"),
        ([(NameOID.LOCALITY_NAME, "Köln"), (NameOID.USER_ID, "7")], "UID=7,L=Köln,CN=bob"),
    ],
)
def test_names_are_formatted_as_in_java(more, expected):
    assert rfc2253(name("bob", *more).public_bytes()) == expected


def test_multi_valued_rdn_is_joined_with_a_plus():
    part = x509.RelativeDistinguishedName(
        [x509.NameAttribute(NameOID.COMMON_NAME, "bob"), x509.NameAttribute(NameOID.USER_ID, "7")]
    )
    assert sorted(rfc2253(x509.Name([part]).public_bytes()).split("+")) == ["CN=bob", "UID=7"]


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ("DEFAULT", f"User:{BOB}"),
        ("", f"User:{BOB}"),
        ("RULE:^CN=(.*?),.*$/$1/", "User:bob"),
        ("RULE:^CN=(.*?),.*$/$1/U", "User:BOB"),
        ("RULE:^CN=alice,.*$/alice/, RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L,DEFAULT", "User:bob@works"),
        ("RULE:^CN=alice,.*$/alice/,DEFAULT", f"User:{BOB}"),
        ("RULE:^CN=(.*?),.*$/$1@$4/", "User:bob@$4"),
        ("RULE:^CN=(.*?),.*$/$12/", "User:bob2"),
    ],
)
def test_rules_map_the_subject_to_a_principal(rules, expected):
    assert principal_of(BOB, rules) == expected


def test_subject_that_matches_no_rule_is_rejected():
    with pytest.raises(ValueError, match=r"no rule of ssl\.principal\.mapping\.rules applies to CN=bob"):
        principal_of(BOB, "RULE:^CN=alice$/alice/")


@pytest.mark.parametrize("rules", ["RULE:^CN=(.*?)/", "DEFAULT/L", "RULE:(/a/", "default"])
def test_malformed_rule_is_rejected(rules):
    with pytest.raises(ValueError, match=r"neither DEFAULT nor RULE|cannot use the regular expression"):
        parse_rules(rules)


def mapped(rules, subject):
    try:
        return principal_of(subject, rules).removeprefix("User:")
    except ValueError:
        return None


@pytest.mark.slow
def test_rules_have_javas_syntax_and_meaning():
    assert [case for case in (*RULES, *class_rules()) if mapped(*case[:2]) != case[2]] == []


@pytest.mark.parametrize(
    ("pattern", "cause"),
    [
        (r"\p{Nothing}", "is unknown"),
        ("a{99999999999}", "too large"),
        (r"a{999999}\p{IsNothing}", "unknown property"),
        ("(?R)", "nothing to repeat"),
        (r"\X", r"\\X is not supported"),
        ("[" * 5000, "too deeply"),
    ],
    ids=["class", "counts", "script", "recursion", "escape", "nesting"],
)
def test_unsupported_syntax_is_named(pattern, cause):
    with pytest.raises(ValueError, match=cause):
        parse_rules(f"RULE:{pattern}/x/")


def test_a_rule_has_a_timeout_only_if_a_valid_one_is_set(monkeypatch):
    assert parse_rules("RULE:unlimited/x/")[0].timeout is None
    monkeypatch.setenv("PYKBROKER_PRINCIPAL_RULE_SECONDS", "2s")
    with pytest.raises(ValueError, match="must be a positive number"):
        parse_rules("RULE:limited/x/")


def test_a_rule_that_times_out_does_not_pass_the_subject_to_the_next(monkeypatch):
    monkeypatch.setenv("PYKBROKER_PRINCIPAL_RULE_SECONDS", "0.01")
    with pytest.raises(ValueError, match=r"rule 1 of ssl\.principal\.mapping\.rules timed out on CN=a"):
        principal_of(f"CN={'a' * 100}!", r"RULE:CN=(a|aa)+\1/x/,DEFAULT")


@pytest.mark.parametrize(
    ("pattern", "good", "bad"),
    [
        ("(a{999}){999}", "a" * 999**2, "a" * 999),
        (r"(?iu)a{2000000000}|ö\p{L}", "Öλ", "Ö1"),
        ("(" * 20 + "a" + ")+" * 20, "aa", "b"),
    ],
    ids=["counts", "classes", "nesting"],
)
def test_a_rule_may_be_too_large_to_write_out(pattern, good, bad):
    assert [principal_of(name, f"RULE:{pattern}/x/,DEFAULT") for name in (good, bad)] == ["User:x", f"User:{bad}"]
