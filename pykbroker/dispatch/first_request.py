"""The first request of an API: a thread imports its code while the client waits, and nobody else does."""

from typing import TYPE_CHECKING

from pykbroker.pending import in_thread

if TYPE_CHECKING:
    from pykbroker.dispatch.dispatcher import Answer, ServedApi, Session
    from pykbroker.quota.quota_managers import Usage

_IMPORTED: set[tuple[str, str, str]] = set()  # by any broker of this process


class FirstRequest:
    """As dispatch's Suspended. Until the code is there nothing is known of the request, so its frame stays."""

    __slots__ = ("_api", "_frame", "_received_at", "_session", "_usage")

    keeps_frame = True
    throttle_time = 0.0

    def __init__(
        self, session: "Session", api: "ServedApi", frame: memoryview, received_at: float, usage: "Usage | None"
    ) -> None:
        self._session = session
        self._api = api
        self._frame = frame
        self._received_at = received_at
        self._usage = usage

    async def finish(self) -> "Answer":
        """Handles and answers. Raises MalformedFrame."""
        from pykbroker.dispatch.dispatcher import Session

        code = self._api.package, self._api.module, self._api.name
        if code in _IMPORTED:
            self._api.load()
        else:
            await in_thread(self._api.load)
            _IMPORTED.add(code)
        # Not the session's own: whoever has to log in has been asked already.
        answer = Session.begin(self._session, self._frame, self._received_at, self._usage)
        if answer is None or isinstance(answer, (bytearray, tuple)):
            return answer
        return await answer.finish()
