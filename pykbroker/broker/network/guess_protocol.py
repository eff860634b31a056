"""Recognizes other protocols (HTTP, TLS, SSH, …) from a client's first bytes, for a helpful log line."""

import struct

from pykbroker.events.connections import Caller, SentHttp, SentPlaintext, SentTls
from pykbroker.protocol.apis import API_TABLE

_HTTP = dict.fromkeys((b"GET ", b"POST", b"PUT ", b"HEAD", b"DELE", b"OPTI"), "HTTP")
_HTTP |= {b"PRI ": "HTTP/2", b"CONN": "HTTP (a proxy's CONNECT)"}
_TEXTS = _HTTP | {b"SSH-": "SSH", b"AMQP": "AMQP", b"EHLO": "SMTP"}
_TLS_HANDSHAKE = 0x16
_TLS_ALERT = 0x15
_REQUEST = struct.Struct(">ihhih")  # size, API key, version, correlation id, length of the client id


def _is_tls(start: bytes) -> bool:
    return len(start) >= 3 and start[0] in (_TLS_HANDSHAKE, _TLS_ALERT) and start[1] == 3 and start[2] <= 4


def guess_protocol(start: bytes) -> str | None:
    """Returns the name of the protocol that starts with these bytes, or None if it is unknown."""
    if _is_tls(start):
        return "TLS (this listener does not: set its security.protocol to PLAINTEXT or SASL_PLAINTEXT)"
    return _TEXTS.get(start[:4])


def guess_mistake(caller: Caller, start: bytes) -> SentHttp | SentTls | SentPlaintext | None:
    """Returns the diagnostic event for a client whose first bytes show the wrong protocol, or None."""
    if start[:4] in _HTTP:
        return SentHttp(caller)
    if not caller.security_protocol.endswith("SSL"):
        return SentTls(caller) if _is_tls(start) else None
    # A TLS record never begins with a zero byte, whereas every Kafka request below 16 MiB does.
    if len(start) < _REQUEST.size or start[0]:
        return None
    size, key, version, _, length = _REQUEST.unpack_from(start)
    if key not in API_TABLE or version < 0 or not -1 <= length <= size - 10:
        return None
    return SentPlaintext(caller._replace(client=str(start[_REQUEST.size : _REQUEST.size + length], "utf-8", "replace")))
