"""ConfigError: the broker cannot start as configured."""

from pykbroker.broker.config.redaction import redact_text

# The names of the test kit's arguments in errors.
KIT_SETTINGS, KIT_TOPICS = "KafkaBroker settings", "KafkaBroker topics"


class ConfigError(Exception):
    """An invalid configuration. str() is a one-line message for the user, with secrets redacted."""

    _parts: tuple[str, str | None, str] = ("", None, "")  # private, because this class is public

    def __str__(self) -> str:
        return redact_text(super().__str__())


def error_in(source: str, problem: str, *, value: str | None = None) -> ConfigError:
    """Returns an error about an argument or a file. A caller that has another name for `source` can use parts_of()."""
    error = ConfigError(f"{source}: {problem}" if value is None else f"{source}={value}: {problem}")
    error._parts = source, value, problem  # noqa: SLF001
    return error


def parts_of(error: BaseException) -> tuple[str, str | None, str]:
    """Returns the source, value and problem given to error_in(), unredacted. Other errors have an empty source."""
    return error._parts if isinstance(error, ConfigError) else ("", None, "")  # noqa: SLF001
