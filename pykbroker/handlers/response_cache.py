"""Whole answers that hang on the metadata image alone: whoever asks the same gets the same bytes, encoded once.

Clients ask ApiVersions and Metadata again and again, and with the same words. A handler module takes part with

    def basis(broker: Services) -> object

everything that its answers hang on besides the question and who asks. Where chance has a part in them, it draws which
of several answers a request gets, and tells which one a response is, with

    def variant(broker: Services, response: Response | None) -> object

An answer that had to be waited for is not kept.
"""

from typing import Final

MAX_CACHED_REQUEST_BYTES: Final = 1024  # bytes
_MAX_RESPONSE_BYTES: Final = 64 * 1024  # bytes of an answer
_MAX_CACHE_BYTES: Final = 1024 * 1024  # bytes of all questions and answers of one API
_LASTS: Final = 1.0  # seconds; what else may change, as the addresses of this machine, shows that soon


class PreparedAnswers:
    """Of one API."""

    __slots__ = ("_answers", "_basis", "_expires", "_size")

    def __init__(self) -> None:
        self._answers: dict[object, bytearray] = {}
        self._basis: object = None
        self._expires = 0.0
        self._size = 0

    def find(self, basis: object, question: object, now: float) -> bytearray | None:
        """A copy for the caller."""
        if now >= self._expires or basis != self._basis:
            self._answers.clear()
            self._size = 0
            self._basis = basis
            self._expires = now + _LASTS
            return None
        answer = self._answers.get(question)
        return None if answer is None else answer[:]

    def keep(self, question: object, answer: bytearray) -> None:
        """For the basis that find() was told last."""
        if len(answer) > _MAX_RESPONSE_BYTES:
            return
        self._size += len(answer) + MAX_CACHED_REQUEST_BYTES
        if self._size > _MAX_CACHE_BYTES:
            self._answers.clear()
            self._size = len(answer) + MAX_CACHED_REQUEST_BYTES
        self._answers[question] = answer[:]
