"""An ssl.SSLContext whose handshakes also apply trust.PeerRules, on sockets and on memory buffers."""

import datetime
import ssl
from typing import cast

from pykbroker.broker.security.tls.trust import PeerRules


class _CheckedObject(ssl.SSLObject):
    def do_handshake(self) -> None:
        super().do_handshake()
        _check_peer(self)


class _CheckedSocket(ssl.SSLSocket):
    def do_handshake(self, block: bool = False) -> None:
        super().do_handshake(block)
        _check_peer(self)


class CheckedContext(ssl.SSLContext):
    """A context that checks `rules` in do_handshake() and connect().

    A connection must call one of these methods, because the implicit handshake of a first read skips the check.
    """

    sslobject_class = _CheckedObject
    sslsocket_class = _CheckedSocket
    rules: PeerRules


def _check_peer(connection: ssl.SSLObject | ssl.SSLSocket) -> None:
    context = cast("CheckedContext", connection.context)
    own = connection.getpeercert(binary_form=True)
    if own is None or context.verify_mode == ssl.CERT_NONE:
        return
    try:
        context.rules.check(own, connection.get_verified_chain(), datetime.datetime.now(datetime.UTC))
    except ValueError as reason:
        error = ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, f"certificate verify failed: {reason}")
        error.library, error.reason, error.verify_message = "SSL", "CERTIFICATE_VERIFY_FAILED", str(reason)
        error.verify_code = 50  # X509_V_ERR_APPLICATION_VERIFICATION
        raise error from None
