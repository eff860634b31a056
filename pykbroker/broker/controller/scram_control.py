"""Validates changes to SCRAM credentials and builds their records. Kafka: ScramControlManager."""

from typing import TYPE_CHECKING

from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.features import allows_scram
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.security.scram import MECHANISMS
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from pykbroker.protocol.persisted.metadata.remove_user_scram_credential_record import RemoveUserScramCredentialRecord
from pykbroker.protocol.persisted.metadata.user_scram_credential_record import UserScramCredentialRecord

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

_BY_TYPE = {mechanism.type: mechanism for mechanism in MECHANISMS.values()}
_Change = ScramCredentialDeletion | ScramCredentialUpsertion


def alter_credentials(
    image: MetadataImage, request: AlterUserScramCredentialsRequest
) -> ControllerResult[dict[str, KafkaError | None]]:
    """Returns an error for each user, or None if the credential was changed."""
    changes: dict[str, _Change] = {}
    results: dict[str, KafkaError | None] = {}
    requested: list[_Change] = [*request.deletions, *request.upsertions]
    for change in requested:
        if change.name in results and results[change.name] is not None:
            continue
        if change.name in changes:
            del changes[change.name]
            message = "A user credential cannot be altered twice in the same request"
            results[change.name] = KafkaError(ErrorCode.DUPLICATE_RESOURCE, message)
            continue
        error = results[change.name] = _validation_error(image, change)
        if error is None:
            changes[change.name] = change
    return ControllerResult([_record(change) for change in changes.values()], results)


def _validation_error(image: MetadataImage, change: _Change) -> KafkaError | None:
    if not allows_scram(image.features.metadata_version):
        return KafkaError(ErrorCode.UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM")
    if not change.name:
        return KafkaError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Username must not be empty")
    mechanism = _BY_TYPE.get(change.mechanism)
    if mechanism is None:
        return KafkaError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism")
    if isinstance(change, ScramCredentialDeletion):
        if (change.mechanism, change.name) in image.scram:
            return None
        message = "Attempt to delete a user credential that does not exist"
        return KafkaError(ErrorCode.RESOURCE_NOT_FOUND, message)
    if change.iterations < mechanism.min_iterations:
        return KafkaError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too few iterations")
    if change.iterations > mechanism.max_iterations:
        return KafkaError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too many iterations")
    return None


def _record(change: _Change) -> Message:
    if isinstance(change, ScramCredentialDeletion):
        return RemoveUserScramCredentialRecord(name=change.name, mechanism=change.mechanism)
    mechanism, salted_password = _BY_TYPE[change.mechanism], bytes(change.salted_password)
    return UserScramCredentialRecord(
        name=change.name,
        mechanism=change.mechanism,
        salt=change.salt,
        stored_key=mechanism.stored_key(salted_password),
        server_key=mechanism.server_key(salted_password),
        iterations=change.iterations,
    )
