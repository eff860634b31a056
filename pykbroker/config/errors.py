"""ConfigError: the broker cannot start as configured."""

from pykbroker.config.redaction import redact_text


class ConfigError(Exception):
    """An invalid configuration. str() is a one-line message for the user, with secrets redacted."""

    def __str__(self) -> str:
        return redact_text(super().__str__())
