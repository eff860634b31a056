"""The ACL authorizer: its decisions, compared with a naive implementation, and its log lines."""

import logging
import random
from types import SimpleNamespace

import pytest

from pykbroker.broker.metadata.image import AclImage
from pykbroker.broker.request import RequestContext
from pykbroker.broker.security.authorizer import StandardAuthorizer
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType

READ, WRITE, DESCRIBE = AclOperation.READ, AclOperation.WRITE, AclOperation.DESCRIBE
ALLOW, DENY = AclPermissionType.ALLOW, AclPermissionType.DENY
LITERAL, PREFIXED = PatternType.LITERAL, PatternType.PREFIXED
TOPIC, GROUP = ResourceType.TOPIC, ResourceType.GROUP


def acl(name, operation=READ, permission=ALLOW, *, pattern=LITERAL, principal="User:alice", host="*", kind=TOPIC):
    return AclImage(kind, name, pattern, principal, host, operation, permission)


def ask(principal="User:alice", host="10.0.0.1"):
    return RequestContext(3, 12, principal=principal, client_host=host)


def authorizer(*acls, super_users=(), everyone=False):
    by_id = {Uuid.random(): each for each in acls}
    return StandardAuthorizer(lambda: by_id, super_users, everyone)


@pytest.mark.parametrize(
    ("acls", "operation", "name", "allowed"),
    [
        ([acl("a")], READ, "a", True),
        ([acl("a")], READ, "b", False),
        ([acl("a")], WRITE, "a", False),
        ([acl("a")], DESCRIBE, "a", True),
        ([acl("a", AclOperation.ALL)], WRITE, "a", True),
        ([acl("*")], READ, "anything", True),
        ([acl("a", pattern=PREFIXED)], READ, "abc", True),
        ([acl("abc", pattern=PREFIXED)], READ, "ab", False),
        ([acl("*", pattern=PREFIXED)], READ, "abc", False),
        ([acl("a"), acl("a", READ, DENY)], READ, "a", False),
        ([acl("a"), acl("a", READ, DENY)], DESCRIBE, "a", True),
        ([acl("a", host="10.0.0.0/8")], READ, "a", True),
        ([acl("a", host="10.0.0.2")], READ, "a", False),
        ([acl("a", principal="User:*")], READ, "a", True),
        ([acl("a", principal="Group:*")], READ, "a", False),
        ([acl("a", AclOperation.ALTER_CONFIGS)], AclOperation.DESCRIBE_CONFIGS, "a", True),
        ([acl("a", kind=GROUP)], READ, "a", False),
    ],
)
def test_acls_match_by_resource_operation_principal_and_host(acls, operation, name, allowed):
    assert authorizer(*acls).authorize(ask(), operation, TOPIC, name) is allowed


def test_allow_everyone_applies_only_to_resources_without_acls():
    assert authorizer(everyone=True).authorize(ask(), READ, TOPIC, "a")
    # An ACL for another principal also counts as an ACL on the resource.
    assert not authorizer(acl("a", principal="User:bob"), everyone=True).authorize(ask(), READ, TOPIC, "a")


def test_nothing_is_denied_to_a_super_user():
    rules = authorizer(acl("a", READ, DENY, principal="User:*"), super_users=["User:root"])
    assert rules.authorize(ask("User:root"), READ, TOPIC, "a")


def test_acl_changes_apply_immediately():
    acls = {}
    rules = StandardAuthorizer(lambda: acls, (), False)
    assert not rules.authorize(ask(), READ, TOPIC, "a")
    acls = {Uuid.random(): acl("a")}
    assert rules.authorize(ask(), READ, TOPIC, "a")
    acls = {}
    assert not rules.authorize(ask(), READ, TOPIC, "a")


@pytest.mark.slow
def test_many_acl_changes_are_applied_in_steps_without_loss():
    """No change is lost even if the metadata publisher abandons the remaining steps."""
    old, other = ({Uuid.random(): acl(f"{kind}{number}") for number in range(2500)} for kind in "ab")
    image = SimpleNamespace(acls={})
    rules = StandardAuthorizer(lambda: image.acls, (), False)

    def allowed():
        return {kind: sum(rules.authorize(ask(), READ, TOPIC, f"{kind}{n}") for n in range(2500)) for kind in "ab"}

    image.acls = old
    steps = rules.on_metadata_update(None, image)
    seen = [allowed()["a"] for _ in steps]
    assert len(seen) > 1
    assert seen == sorted(set(seen))
    assert allowed() == {"a": 2500, "b": 0}
    assert rules.on_metadata_update(None, image) is None
    image.acls = other
    next(rules.on_metadata_update(None, image))
    assert allowed()["a"] == 2500
    image.acls = dict(list(other.items())[:10])
    assert allowed() == {"a": 0, "b": 10}


@pytest.mark.slow
def test_partly_applied_update_never_allows_a_denied_operation():
    names = [f"t{number}" for number in range(1500)]
    both = {Uuid.random(): acl(name, READ, permission) for permission in (ALLOW, DENY) for name in names}
    image = SimpleNamespace(acls={})
    rules = StandardAuthorizer(lambda: image.acls, (), False)
    for acls in (both, {}):
        image.acls = acls
        for _ in rules.on_metadata_update(None, image):
            assert not any(rules.authorize(ask(), READ, TOPIC, name) for name in names)


@pytest.mark.parametrize(
    ("acls", "allowed"),
    [
        ([], False),
        ([acl("a", WRITE)], True),
        ([acl("a", WRITE), acl("a", WRITE, DENY)], False),
        ([acl("ab", WRITE, pattern=PREFIXED), acl("a", WRITE, DENY, pattern=PREFIXED)], False),
        ([acl("a", WRITE, pattern=PREFIXED), acl("ab", WRITE, DENY, pattern=PREFIXED)], True),
        ([acl("*", WRITE), acl("a", WRITE, DENY)], True),
        ([acl("a", WRITE), acl("*", WRITE, DENY)], False),
        ([acl("a", WRITE, principal="User:bob")], False),
    ],
)
def test_authorize_by_resource_type(acls, allowed):
    assert authorizer(*acls).authorize_by_resource_type(ask(), WRITE, TOPIC) is allowed


def naive(acls, everyone, principal, host, operation, kind, name):
    """Decides by checking every ACL, exactly as Kafka's documentation describes it."""
    about = [
        rule
        for rule in acls
        if rule.resource_type == kind
        and (
            (rule.pattern_type == LITERAL and rule.resource_name in (name, "*"))
            or (rule.pattern_type == PREFIXED and name.startswith(rule.resource_name))
        )
    ]
    if not about:
        return everyone
    implied = {DESCRIBE: {READ, WRITE, AclOperation.DELETE, AclOperation.ALTER}}.get(operation, set())
    mine = [rule for rule in about if rule.principal in (principal, "User:*") and rule.host in (host, "*")]
    if any(rule.permission_type == DENY and rule.operation in (operation, AclOperation.ALL) for rule in mine):
        return False
    return any(
        rule.permission_type == ALLOW and rule.operation in {operation, AclOperation.ALL, *implied} for rule in mine
    )


@pytest.mark.parametrize("seed", range(20))
def test_random_acls_match_the_naive_implementation(seed):
    """In Kafka, a DENY rule was ignored after another rule was removed (CVE-2024-27309)."""
    rng = random.Random(seed)
    names = ["a", "ab", "abc", "abd", "b", "ba", "bca"]
    principals, hosts = ["User:alice", "User:bob", "User:*"], ["10.0.0.1", "10.0.0.2", "*"]
    operations = [READ, WRITE, DESCRIBE, AclOperation.DELETE, AclOperation.ALL]
    everyone = rng.random() < 0.5
    acls = {}
    rules = StandardAuthorizer(lambda: acls, (), everyone)
    for _ in range(12):
        acls = {key: value for key, value in acls.items() if rng.random() < 0.8}
        for _ in range(rng.randrange(4)):
            acls[Uuid.random()] = acl(
                rng.choice([*names, "*"]),
                rng.choice(operations),
                rng.choice([ALLOW, ALLOW, DENY]),
                pattern=rng.choice([LITERAL, PREFIXED]),
                principal=rng.choice(principals),
                host=rng.choice(hosts),
                kind=rng.choice([TOPIC, GROUP]),
            )
        for principal in principals[:2]:
            for host in hosts[:2]:
                for operation in operations[:4]:
                    for name in names:
                        expected = naive(acls.values(), everyone, principal, host, operation, TOPIC, name)
                        assert rules.authorize(ask(principal, host), operation, TOPIC, name) is expected


def test_denials_are_logged_in_kafkas_format(caplog):
    rules = authorizer(
        acl("orders"), acl("o", WRITE, DENY, pattern=PREFIXED), acl("ord", WRITE, DENY, pattern=PREFIXED)
    )
    with caplog.at_level(logging.INFO, "kafka.authorizer.logger"):
        rules.authorize(ask(), READ, TOPIC, "orders")
        rules.authorize(ask(), WRITE, TOPIC, "orders", is_requested=False)
        rules.authorize(ask(), WRITE, TOPIC, "orders")
        rules.authorize(ask(), AclOperation.DELETE, TOPIC, "orders")
    beginning = "Principal = User:alice is Denied operation = "
    end = (
        "from host = 10.0.0.1 on resource = Topic:LITERAL:orders for request = Metadata "
        "with resourceRefCount = 1 based on rule"
    )
    assert caplog.messages == [
        f"{beginning}WRITE {end} MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=ord, "
        "patternType=PREFIXED, principal=User:alice, host=*, operation=WRITE, permissionType=DENY])",
        f"{beginning}DELETE {end} DefaultDeny",
    ]
