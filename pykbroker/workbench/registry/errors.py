"""Confluent's error codes. The first three digits of a code are its HTTP status."""

from enum import IntEnum
from typing import Any, Final

OVERTAKEN: Final = "another client wrote to it at the same time. Repeat the call"
LOST_SCHEMAS_ADVICE: Final = (
    "The registry accepts no changes while the file exists, because it lacks the schemas in that file. "
    "Restore the schemas with `pykbroker load FILE`, while the broker runs without a project and --schemas, and then "
    "delete the file. To accept the loss, only delete it. No id is reused"
)


class Code(IntEnum):
    BAD_REQUEST = 400
    NOT_FOUND = 404
    METHOD_NOT_ALLOWED = 405
    BODY_TOO_LARGE = 413
    UNPROCESSABLE = 422
    FORBIDDEN = 40301
    SUBJECT_NOT_FOUND = 40401
    VERSION_NOT_FOUND = 40402
    SCHEMA_NOT_FOUND = 40403
    SUBJECT_SOFT_DELETED = 40404
    SUBJECT_NOT_SOFT_DELETED = 40405
    VERSION_SOFT_DELETED = 40406
    VERSION_NOT_SOFT_DELETED = 40407
    NO_CONFIG = 40408
    NO_MODE = 40409
    INCOMPATIBLE = 40901
    INVALID_SCHEMA = 42201
    INVALID_VERSION = 42202
    INVALID_LEVEL = 42203
    INVALID_MODE = 42204
    NOT_PERMITTED = 42205
    REFERENCED = 42206
    INVALID_SUBJECT = 42208
    SCHEMA_TOO_LARGE = 42209
    INVALID_RULE_SET = 42210
    CONTEXT_NOT_EMPTY = 42211
    STORE_FAILED = 50001
    STORE_TIMED_OUT = 50002


class RegistryError(ValueError):
    """The registry rejects a call, or cannot reach its topic."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(code, message)  # both, so that the error can be copied and pickled
        self.code = int(code)
        self.message = message

    def __str__(self) -> str:
        return self.message

    @property
    def status(self) -> int:
        return int(str(self.code)[:3])

    @property
    def body(self) -> dict[str, Any]:
        return {"error_code": self.code, "message": self.message}


def subject_not_found(subject: str) -> RegistryError:
    return RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")


def version_not_found(version: int) -> RegistryError:
    return RegistryError(Code.VERSION_NOT_FOUND, f"Version {version} not found.")
