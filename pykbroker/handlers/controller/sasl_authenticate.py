"""SaslAuthenticate (36) on the controller's listener outside authentication, which sasl_session.py handles."""

from pykbroker.controller.controller import Controller
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest, SaslAuthenticateResponse
from pykbroker.request import RequestContext


def handle(controller: Controller, ctx: RequestContext, request: SaslAuthenticateRequest) -> SaslAuthenticateResponse:
    raise KafkaError(ErrorCode.ILLEGAL_SASL_STATE, "SaslAuthenticate request received after successful authentication")
