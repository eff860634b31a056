"""ConfigError: the broker cannot start as configured."""

from pykbroker.capture.redaction import redact_text


class ConfigError(Exception):
    """str() is one line for the person who starts the broker: where, what, why."""

    def __str__(self) -> str:
        return redact_text(super().__str__())
