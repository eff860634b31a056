"""Builds the DescribeUserScramCredentials response for brokers and controllers (ScramImage)."""

from collections import Counter
from functools import partial

from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import NowOrLater, compute_or_return
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_user_scram_credentials import (
    CredentialInfo,
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
)


def describe_credentials(
    image: MetadataImage, request: DescribeUserScramCredentialsRequest
) -> NowOrLater[DescribeUserScramCredentialsResponse]:
    """Describes the requested users, or all users if the request names none."""
    return compute_or_return(partial(_response, image, request), len(image.scram) + len(request.users or ()))


def _response(
    image: MetadataImage, request: DescribeUserScramCredentialsRequest
) -> DescribeUserScramCredentialsResponse:
    by_user: dict[str, list[CredentialInfo]] = {}
    for (mechanism, user), credential in sorted(image.scram.items()):
        by_user.setdefault(user, []).append(CredentialInfo(mechanism, credential.iterations))
    requested = Counter(each.name for each in request.users or ()) or Counter(by_user.keys())
    entries = [_response_entry(user, by_user.get(user), is_repeated=count > 1) for user, count in requested.items()]
    return DescribeUserScramCredentialsResponse(results=entries)


def error_response(
    request: DescribeUserScramCredentialsRequest, error: KafkaError, version: int
) -> DescribeUserScramCredentialsResponse:
    """Returns the error at the top level and in one unnamed result, as Kafka does."""
    entry = DescribeUserScramCredentialsResult(error_code=error.code, error_message=error.message)
    return DescribeUserScramCredentialsResponse(error_code=error.code, error_message=error.message, results=[entry])


def _response_entry(
    user: str, credentials: list[CredentialInfo] | None, *, is_repeated: bool
) -> DescribeUserScramCredentialsResult:
    if is_repeated:
        message = f"Cannot describe SCRAM credentials for the same user twice in a single request: {user}"
        return DescribeUserScramCredentialsResult(user, ErrorCode.DUPLICATE_RESOURCE, message)
    if credentials is None:
        message = f"Attempt to describe a user credential that does not exist: {user}"
        return DescribeUserScramCredentialsResult(user, ErrorCode.RESOURCE_NOT_FOUND, message)
    return DescribeUserScramCredentialsResult(user, error_message=None, credential_infos=credentials)
