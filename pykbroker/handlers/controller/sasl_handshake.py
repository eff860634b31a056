"""SaslHandshake (17) on the controller's listener outside authentication, which sasl_session.py handles."""

from pykbroker.controller.controller import Controller
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pykbroker.request import RequestContext


def handle(controller: Controller, ctx: RequestContext, request: SaslHandshakeRequest) -> SaslHandshakeResponse:
    raise KafkaError(ErrorCode.ILLEGAL_SASL_STATE)
