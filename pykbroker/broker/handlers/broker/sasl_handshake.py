"""SaslHandshake (17) on a connection that is not authenticating. dispatch/sasl_session.py handles real logins."""

import logging

from pykbroker.broker.observability.repeats import once
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.events.connections import MAX_NAME_LENGTH, Caller, LoginMismatch
from pykbroker.events.journal import JOURNAL, note
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse

LOG = logging.getLogger("pykbroker.network")


def handle(broker: Services, ctx: RequestContext, request: SaslHandshakeRequest) -> SaslHandshakeResponse:
    if not ctx.security_protocol.startswith("SASL_"):
        reason = f"this listener has no SASL: set the client's security.protocol to {ctx.security_protocol}"
        connection = f"connection from {ctx.client_host}:{ctx.client_port} on {ctx.listener_name}"
        caller = Caller((ctx.client_id or "")[:MAX_NAME_LENGTH], ctx.client_host, ctx.local_port, ctx.security_protocol)
        note(LoginMismatch(caller, request.mechanism[:MAX_NAME_LENGTH], ()))
        # If diagnostics are running, a diagnostic rule reports this problem, so no warning is needed here.
        level = logging.WARNING if JOURNAL.get() is None else logging.DEBUG
        LOG.log(
            level, "Rejected SASL authentication of a %s: %s", connection, reason, extra=once(ctx.client_host, reason)
        )
    raise KafkaError(ErrorCode.ILLEGAL_SASL_STATE)
