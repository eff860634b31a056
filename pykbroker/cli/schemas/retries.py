"""Decides whether a failed request to a registry is repeated, and after how many seconds. Sans-I/O."""

import re
from datetime import UTC
from email.message import Message
from email.utils import parsedate_to_datetime

MAX_WAIT_SECONDS = 120.0  # for all attempts of one request
MAX_RETRIES = 7  # with the backoff, these take 11 s
_MAX_THROTTLED_RETRIES = 20
_FIRST_BACKOFF_SECONDS, _MAX_BACKOFF_SECONDS = 0.1, 5.0
_RESET_HEADERS = ("RateLimit-Reset", "X-RateLimit-Reset")
_MIN_EPOCH_SECONDS = 10**9  # some gateways send the time of the reset instead of the seconds until then


class Retries:
    """The retries of one request. `max_retries` does not apply to a rate limit, which is sure to end."""

    def __init__(self, max_wait: float, max_retries: int) -> None:
        self._max_wait, self._max_retries = max_wait, max_retries
        self.attempts = 0
        self.waited = 0.0

    def next_wait(self, requested: float, *, is_throttled: bool) -> float | None:
        """Counts a failed attempt, and returns the seconds until the next, or None if there is to be none."""
        wait = max(requested, min(_FIRST_BACKOFF_SECONDS * 2.0**self.attempts, _MAX_BACKOFF_SECONDS))
        self.attempts += 1
        limit = _MAX_THROTTLED_RETRIES if is_throttled else self._max_retries
        if self.attempts > limit or self.waited + wait > self._max_wait:
            return None
        self.waited += wait
        return wait


def is_temporary(status: int) -> bool:
    return status in (408, 429) or (status >= 500 and status not in (501, 505))  # these two mean "not implemented"


def requested_wait(status: int, headers: Message, now: float) -> float:
    """Returns the seconds that a response asks the client to wait, or 0. `now` is in epoch seconds."""
    now = _date(headers.get("Date", "")) or now  # the registry's clock may differ from this machine's
    for name in ("Retry-After", *(_RESET_HEADERS if status == 429 else ())):
        text = str(headers.get(name, "")).strip()
        if re.fullmatch(r"[0-9]{1,12}(\.[0-9]+)?", text):
            return float(text) if float(text) < _MIN_EPOCH_SECONDS else max(float(text) - now, 0)
        if (date := _date(text)) is not None:
            return max(date - now, 0)
    return 0


def _date(text: str) -> float | None:
    try:
        date = parsedate_to_datetime(str(text))
        return date.replace(tzinfo=date.tzinfo or UTC).timestamp()
    except (ValueError, OverflowError):
        return None
