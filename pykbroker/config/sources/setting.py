"""Setting: a name and a value, as somebody wrote them, and where."""

from typing import NamedTuple

from pykbroker.capture.redaction import redact_setting

COMMAND_LINE = "--set"


class Setting(NamedTuple):
    """`source` tells a person where it stands: file:line, a variable, --set."""

    name: str
    value: str
    source: str

    def __str__(self) -> str:
        return f"{self.source}: {self.name}={shown(self.name, self.value)}"

    def __repr__(self) -> str:
        return f"<Setting {self}>"


def is_variable(setting: Setting) -> bool:
    """It stands in the environment."""
    return setting.source.startswith("KAFKA_")


def shown(name: str, value: str) -> str:
    """On one line; what may be a secret is not shown."""
    return on_one_line(redact_setting(name, value))


def on_one_line(text: str) -> str:
    return text if text.isprintable() else repr(text)


def escaped(message: str) -> str:
    """What somebody wrote is part of it: that stays on the line, and moves no cursor."""
    if message.isprintable():
        return message
    return "".join(sign if sign.isprintable() else sign.encode("unicode_escape").decode() for sign in message)
