"""Tests AlterUserScramCredentials in the controller."""

import pytest

from pykbroker.broker.controller.scram_control import alter_credentials
from pykbroker.broker.metadata.features import METADATA_VERSION
from pykbroker.broker.metadata.image import FeaturesImage, MetadataImage, ScramCredential
from pykbroker.broker.security.scram import MECHANISMS
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)

SHA_256 = 1


def upsertion(name="alice", mechanism=SHA_256, iterations=4096):
    return ScramCredentialUpsertion(name, mechanism, iterations, salt=b"salt", salted_password=b"salted")


def alter(*changes, level=33, users=()):
    request = AlterUserScramCredentialsRequest(
        deletions=[change for change in changes if isinstance(change, ScramCredentialDeletion)],
        upsertions=[change for change in changes if isinstance(change, ScramCredentialUpsertion)],
    )
    scram = {(SHA_256, name): ScramCredential(b"", b"", b"", 4096) for name in users}
    features = FeaturesImage({METADATA_VERSION: level})
    result = alter_credentials(MetadataImage.empty()._replace(features=features, scram=scram), request)
    return result.records, {name: error and error.code for name, error in result.response.items()}


def test_credential_is_stored_as_stored_key_and_server_key():
    (record,), results = alter(upsertion())
    assert results == {"alice": None}
    mechanism = MECHANISMS["SCRAM-SHA-256"]
    assert (record.stored_key, record.server_key) == (mechanism.stored_key(b"salted"), mechanism.server_key(b"salted"))


def test_existing_credential_is_deleted():
    records, results = alter(ScramCredentialDeletion("alice", SHA_256), users=["alice"])
    assert (len(records), results) == (1, {"alice": None})


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ([upsertion(name="")], ErrorCode.UNACCEPTABLE_CREDENTIAL),
        ([upsertion(mechanism=9)], ErrorCode.UNSUPPORTED_SASL_MECHANISM),
        ([upsertion(iterations=4095)], ErrorCode.UNACCEPTABLE_CREDENTIAL),
        ([upsertion(iterations=16385)], ErrorCode.UNACCEPTABLE_CREDENTIAL),
        ([ScramCredentialDeletion("bob", SHA_256)], ErrorCode.RESOURCE_NOT_FOUND),
        ([upsertion(), upsertion()], ErrorCode.DUPLICATE_RESOURCE),
        ([upsertion(), upsertion(), upsertion()], ErrorCode.DUPLICATE_RESOURCE),
    ],
)
def test_invalid_change_is_rejected_without_affecting_other_users(changes, code):
    records, results = alter(*changes, upsertion("carol"))
    assert results == {changes[0].name: code, "carol": None}
    assert [record.name for record in records] == ["carol"]


def test_scram_requires_a_newer_metadata_version():
    assert alter(upsertion(), level=10) == ([], {"alice": ErrorCode.UNSUPPORTED_VERSION})
