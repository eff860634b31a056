"""Setting: a raw config name and value, with its source."""

from typing import NamedTuple

from pykbroker.broker.config.redaction import redact_setting

COMMAND_LINE = "--set"


class Setting(NamedTuple):
    """A raw setting. `source` is shown in messages: file:line, an environment variable, or --set."""

    name: str
    value: str
    source: str

    def __str__(self) -> str:
        return f"{self.source}: {self.name}={shown(self.name, self.value)}"

    def __repr__(self) -> str:
        return f"<Setting {self}>"


def is_variable(setting: Setting) -> bool:
    """Returns whether the setting comes from an environment variable."""
    return setting.source.startswith("KAFKA_")


def shown(name: str, value: str) -> str:
    """Returns the value for use in a message: on one line, and with secrets redacted."""
    return on_one_line(redact_setting(name, value))


def on_one_line(text: str) -> str:
    return text if text.isprintable() else repr(text)


def escaped(message: str) -> str:
    """Escapes control characters, so that user input in a message cannot break the line or move the cursor."""
    if message.isprintable():
        return message
    return "".join(sign if sign.isprintable() else sign.encode("unicode_escape").decode() for sign in message)
