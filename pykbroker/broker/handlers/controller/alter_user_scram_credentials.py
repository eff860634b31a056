"""AlterUserScramCredentials (51): sets or deletes the SCRAM credentials of users (KIP-554)."""

from functools import partial

from pykbroker.broker.controller import scram_control
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.pending import compute
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
)

CLUSTER_OPERATION = "ALTER"


async def handle(
    controller: Controller, ctx: RequestContext, request: AlterUserScramCredentialsRequest
) -> AlterUserScramCredentialsResponse:
    count = len(request.deletions) + len(request.upsertions)
    results = await controller.execute_many(lambda image: scram_control.alter_credentials(image, request), count)
    return await compute(partial(_response, results), count)


def _response(results: dict[str, KafkaError | None]) -> AlterUserScramCredentialsResponse:
    return AlterUserScramCredentialsResponse(results=[_response_entry(user, error) for user, error in results.items()])


def error_response(
    request: AlterUserScramCredentialsRequest, error: KafkaError, version: int
) -> AlterUserScramCredentialsResponse:
    """Sets the error on every user, because the response has no top-level error."""
    users = dict.fromkeys([each.name for each in request.deletions] + [each.name for each in request.upsertions])
    return AlterUserScramCredentialsResponse(results=[_response_entry(user, error) for user in users])


def _response_entry(user: str, error: KafkaError | None) -> AlterUserScramCredentialsResult:
    return AlterUserScramCredentialsResult(
        user=user, error_code=0 if error is None else error.code, error_message=None if error is None else error.message
    )
