"""Repeats a request for only those topics or partitions that have failed, so that one of them stops no other."""

import time
from collections.abc import Callable, Iterable
from contextlib import suppress

from pykbroker.cli.client.clone.notes import Kind
from pykbroker.cli.client.connection import is_denial
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client import Client, ClientError, topic_watch
from pykbroker.workbench.client.errors import BrokerError


class _Incomplete(ClientError):
    is_retriable = True


def ask_each[K, V](
    kafka: Client, keys: Iterable[K], ask: Callable[[list[K]], Iterable[tuple[K, V | ClientError]]], timeout: float
) -> tuple[dict[K, V], dict[K, ClientError]]:
    """Returns the results, and the last error of each key that has none after `timeout` seconds.

    `ask` yields a result or an error for each key. It raises ClientError only if the source is gone as a whole.
    """
    results: dict[K, V] = {}
    failures: dict[K, ClientError] = {}
    failing_since: dict[K, float] = {}
    pending = list(keys)

    def attempt() -> None:
        outcomes, now = dict(ask(pending)), time.monotonic()
        for key in pending:
            outcome = outcomes.get(key, BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, "the response has no such entry"))
            if not isinstance(outcome, ClientError):
                results[key] = outcome
                failures.pop(key, None)
                continue
            if key not in failures or failures[key].code != outcome.code:
                failing_since[key] = now
            failures[key] = outcome
        pending[:] = [key for key in pending if key in failures and may_pass(failures[key], now - failing_since[key])]
        if pending:
            raise _Incomplete

    if pending:
        with suppress(_Incomplete):  # `failures` has the errors
            kafka.retry(attempt, timeout)
    return results, failures


def may_pass(error: ClientError, seconds: float) -> bool:
    """Returns whether an error that has lasted for `seconds` is worth another attempt."""
    if is_denial(error) or error.code == ErrorCode.UNSUPPORTED_VERSION:
        return False
    return is_temporary(error) or seconds < topic_watch.DELETED_AFTER_SECONDS


def is_temporary(error: ClientError) -> bool:
    """Returns whether a restart or a new leader can end the error. Neither brings back a deleted topic."""
    return error.is_retriable and error.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def kind_of(error: ClientError) -> Kind:
    return "not allowed" if is_denial(error) else "left out"


def cause_of(error: ClientError) -> str:
    return error.code.name if error.code else f"no connection to {error}"
