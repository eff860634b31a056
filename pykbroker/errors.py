"""The exceptions that cross layers: Kafka's own errors, frames that are not Kafka's, nodes that do not answer."""


class KafkaError(Exception):
    """Kafka says no. `code` is an ErrorCode (int); `message` is told to the client where the API has room for it."""

    def __init__(self, code: int, message: str | None = None) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        name = getattr(self.code, "name", str(self.code))
        return f"{name}: {self.message}" if self.message else name


class MalformedFrame(Exception):
    """Bytes from the wire or from disk that do not follow the schema. `position`: the offset, -1 if unknown."""

    def __init__(self, message: str, position: int = -1) -> None:
        super().__init__(message if position < 0 else f"{message} at byte {position}")
        self.position = position


class FrameTooLarge(MalformedFrame):
    """A length prefix that is negative or above socket.request.max.bytes. `size` is what it says."""

    def __init__(self, size: int, limit: int) -> None:
        super().__init__(f"frame of {size} bytes (socket.request.max.bytes={limit})")
        self.size = size


class VersionRemoved(MalformedFrame):
    """A request in a version that Kafka 4 no longer takes (KIP-896)."""


class AuthenticationFailed(Exception):
    """A client did not prove who it is. The text is for the log: what it did, and what to do.

    `answer`: a frame that it still gets, after `delay` seconds, so that nobody can try many passwords."""

    def __init__(self, reason: str, answer: bytearray | None = None, delay: float = 0.0) -> None:
        super().__init__(reason)
        self.answer = answer
        self.delay = delay


class TlsHandshakeFailed(AuthenticationFailed):
    """`start`: the first bytes from the client, which may be no TLS at all."""

    def __init__(self, reason: str, start: bytes) -> None:
        super().__init__(reason)
        self.start = start


class NodeUnreachable(Exception):
    """Another node cannot be connected to, has closed the connection, or did not answer in time; whether it has
    executed the request is not known. The text names the node and what happened."""


def drop_traceback(error: BaseException | None) -> None:
    """Detaches a handled error, and the errors that led to it, from their frames.

    A frame that refers to its own error is a reference cycle. Its buffers would stay until the next garbage
    collection, and an idle broker has none.
    """
    while error is not None:
        error.__traceback__ = None
        error = error.__context__
