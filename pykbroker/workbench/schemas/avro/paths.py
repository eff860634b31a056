"""Builds the path of a DataError step by step, as the error propagates out of nested values."""

from pykbroker.workbench.schemas.avro.model import shorten
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, DataError


class LimitError(DataError):
    """A value exceeds a limit. It has no path, and the encoder tries no other branch of a union."""


def too_deep() -> LimitError:
    return LimitError(f"the value is nested more than {MAX_VALUE_DEPTH} levels deep")


def within(step: str | int, error: DataError) -> DataError:
    """Returns `error` with a field, a key or an index before its path."""
    if isinstance(error, LimitError):
        return error
    first = shorten(step) if isinstance(step, str) and step.isidentifier() else f"[{shorten(repr(step))}]"
    return DataError(error.problem, first + ("." if error.path[:1] not in ("", "[") else "") + error.path)
