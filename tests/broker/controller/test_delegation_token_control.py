"""Tests creation, renewal and expiry of delegation tokens."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.delegation_token_control import create_token, expire_token, remove_expired, renew_token
from pykbroker.broker.metadata.features import METADATA_VERSION
from pykbroker.broker.metadata.image import DelegationTokenImage, FeaturesImage, MetadataImage
from pykbroker.broker.security.delegation_tokens import token_hmac
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

DAY = 86_400_000
NOW = 1_700_000_000_000
ALICE, BOB, CAROL = "User:alice", "User:bob", "User:carol"
TOKEN = DelegationTokenImage("t", ALICE, ALICE, (BOB,), NOW, NOW + 7 * DAY, NOW + DAY)
SECRET = token_hmac("hush", "t")


def config(secret="hush"):
    return BrokerConfig({"delegation.token.secret.key": secret} if secret else {})


def image(*tokens, level=33):
    features = FeaturesImage({METADATA_VERSION: level})
    return MetadataImage.empty()._replace(
        features=features, delegation_tokens={token.token_id: token for token in tokens}
    )


def create(max_lifetime, **changes):
    options = {"image": image(), "config": config(), **changes}
    return create_token(**options, now=NOW, owner=ALICE, requester=CAROL, renewers=[BOB], max_lifetime=max_lifetime)


@pytest.mark.parametrize(
    ("asked", "ends", "expires"),
    [(-1, 7 * DAY, DAY), (0, 7 * DAY, DAY), (1000, 1000, 1000), (3 * DAY, 3 * DAY, DAY), (9 * DAY, 7 * DAY, DAY)],
)
def test_token_lifetime_is_capped_by_the_broker_settings(asked, ends, expires):
    (record,), token = create(asked)
    assert (token.issue_timestamp, token.max_timestamp, token.expiration_timestamp) == (NOW, NOW + ends, NOW + expires)
    assert (record.owner, record.requester, record.renewers) == (ALICE, CAROL, [BOB])


def test_huge_lifetimes_do_not_overflow():
    longest = str(2**63 - 1)
    names = ("delegation.token.secret.key", "delegation.token.max.lifetime.ms", "delegation.token.expiry.time.ms")
    token = create(-1, config=BrokerConfig(dict.fromkeys(names, longest))).response
    assert token.max_timestamp == token.expiration_timestamp == 2**63 - 1


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"config": config(secret=None)}, ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED),
        ({"image": image(level=13)}, ErrorCode.UNSUPPORTED_VERSION),
    ],
)
def test_token_creation_requires_a_secret_and_a_recent_metadata_version(changes, code):
    with pytest.raises(KafkaError) as rejected:
        create(-1, **changes)
    assert rejected.value.code == code


@pytest.mark.parametrize(
    ("change", "period", "later"),
    [
        (renew_token, 1000, 1000),
        (renew_token, -1, DAY),
        (renew_token, 9 * DAY, DAY),
        (expire_token, 0, 0),
        (expire_token, 9 * DAY, 7 * DAY),
    ],
)
def test_owner_and_renewer_can_change_the_expiry_time(change, period, later):
    for principal in (ALICE, BOB):
        (record,), end = change(image(TOKEN), config(), NOW, principal=principal, secret=SECRET, period=period)
        assert record.expiration_timestamp == end == NOW + later
        assert (record.token_id, record.max_timestamp) == ("t", TOKEN.max_timestamp)


def test_a_token_is_removed_even_when_it_has_expired():
    result = expire_token(image(TOKEN), config(), NOW + 2 * DAY, principal=ALICE, secret=SECRET, period=-1)
    assert [type(record).__name__ for record in result.records] == ["RemoveDelegationTokenRecord"]


@pytest.mark.parametrize("change", [renew_token, expire_token])
@pytest.mark.parametrize(
    ("asked", "code"),
    [
        ({"secret": b"guessed"}, ErrorCode.DELEGATION_TOKEN_NOT_FOUND),
        ({"now": NOW + 2 * DAY}, ErrorCode.DELEGATION_TOKEN_EXPIRED),
        ({"principal": CAROL}, ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH),
        ({"config": config(secret=None)}, ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED),
    ],
)
def test_invalid_renew_or_expire_request_is_rejected(change, asked, code):
    usual = {"config": config(), "now": NOW, "principal": ALICE, "secret": SECRET}
    with pytest.raises(KafkaError) as rejected:
        change(image(TOKEN), **{**usual, **asked}, period=5)
    assert rejected.value.code == code


def test_only_expired_tokens_are_swept():
    other = TOKEN._replace(token_id="other", expiration_timestamp=NOW)
    assert [record.token_id for record in remove_expired(image(TOKEN, other), NOW + 1).records] == ["other"]
