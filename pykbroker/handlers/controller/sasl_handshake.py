"""SaslHandshake (17) on a controller connection that is not authenticating. See also sasl_session.py."""

from pykbroker.controller.controller import Controller
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pykbroker.request import RequestContext


def handle(controller: Controller, ctx: RequestContext, request: SaslHandshakeRequest) -> SaslHandshakeResponse:
    raise KafkaError(ErrorCode.ILLEGAL_SASL_STATE)
