"""SaslHandshake (17) on a controller connection that is not authenticating. See also sasl_session.py."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse


def handle(controller: Controller, ctx: RequestContext, request: SaslHandshakeRequest) -> SaslHandshakeResponse:
    raise KafkaError(ErrorCode.ILLEGAL_SASL_STATE)
