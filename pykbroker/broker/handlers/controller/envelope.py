"""Envelope (58): a client request forwarded by a broker, with the client's principal (KIP-590).

Kafka: EnvelopeUtils.
"""

import ipaddress

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import TokenPrincipal
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.embedded.default_principal import DefaultPrincipalData
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header, decode_response_header
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.envelope import EnvelopeRequest, EnvelopeResponse
from pykbroker.protocol.response_errors import errors_in

CLUSTER_OPERATION = "CLUSTER_ACTION"

_VERSION = 2  # bytes of the version prefix of a serialized principal
_LENGTH = 4


async def handle(controller: Controller, ctx: RequestContext, request: EnvelopeRequest) -> EnvelopeResponse:
    """Executes the forwarded request. That request's errors go into the inner response. Envelope errors are raised."""
    principal = _principal(request.request_principal)
    host = _host(request.client_host_address)
    frame = memoryview(bytes(request.request_data))
    _check_forwardable(controller, frame)
    controller.check_is_active()
    epoch = controller.leader_state.epoch
    session = controller.open_forwarded(ctx, host, principal)
    try:
        response = await _inner_response(session, frame, ctx.received_at)
    except MalformedFrame as error:
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"Failed to parse forwarded request: {error}") from None
    has_resigned = not controller.is_active or controller.leader_state.epoch != epoch
    if has_resigned and _has_not_controller(frame, response):
        # The broker repeats the request at the new controller only if the envelope itself has this error.
        raise KafkaError(ErrorCode.NOT_CONTROLLER)
    return EnvelopeResponse(response_data=response)


async def _inner_response(session: Session, frame: memoryview, received_at: float) -> bytes:
    """Returns the inner response's frame without its length prefix."""
    response = session.begin(frame, received_at)
    if response is not None and not isinstance(response, (bytearray, tuple)):
        response = await response.finish()
    assert isinstance(response, bytearray)  # only Fetch and Produce return other types, and neither is forwardable
    return bytes(memoryview(response)[_LENGTH:])


def _has_not_controller(request: memoryview, response: bytes) -> bool:
    """Returns whether the inner response has that error. It has none if the request was committed in time."""
    header = decode_request_header(request)
    _, position = decode_response_header(response, header.api_key, header.api_version)
    decoded, _ = response_class(header.api_key).decode(response, header.api_version, position)
    return any(code == ErrorCode.NOT_CONTROLLER for code, _ in errors_in(decoded))


def _check_forwardable(controller: Controller, frame: memoryview) -> None:
    try:
        key = decode_request_header(frame).api_key
    except MalformedFrame as error:
        raise KafkaError(
            ErrorCode.UNSUPPORTED_VERSION, f"Failed to parse request header from envelope: {error}"
        ) from None
    info = API_TABLE.get(key)
    if info is None:
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"Failed to parse request header from envelope: API {key}")
    if not info.forwardable:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"API {info.name} is not enabled or is not eligible for forwarding")


def _principal(data: bytes | memoryview | None) -> str:
    """Decodes DefaultKafkaPrincipalBuilder data to Type:name. Raises KafkaError(PRINCIPAL_DESERIALIZATION_FAILURE)."""
    try:
        raw = bytes(data or b"")
        version = int.from_bytes(raw[:_VERSION], "big", signed=True)
        decoded, _ = DefaultPrincipalData.decode(raw, version, _VERSION)
    except (MalformedFrame, KafkaError, ValueError) as error:
        raise KafkaError(
            ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE,
            f"Failed to deserialize client principal from envelope: {error}",
        ) from None
    principal = f"{decoded.type}:{decoded.name}"
    return TokenPrincipal(principal) if decoded.token_authenticated else principal


def _host(address: bytes | memoryview) -> str:
    try:
        return str(ipaddress.ip_address(bytes(address)))
    except ValueError:
        raise KafkaError(ErrorCode.INVALID_REQUEST, "Failed to parse client address from envelope") from None
