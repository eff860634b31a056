"""Writes JAAS settings. security/sasl/jaas.py parses them."""

import re
from collections.abc import Mapping
from typing import Final

# Kafka's login modules for the mechanisms that use a password.
CLASSES: Final = {
    "PLAIN": "org.apache.kafka.common.security.plain.PlainLoginModule",
    "SCRAM-SHA-256": "org.apache.kafka.common.security.scram.ScramLoginModule",
    "SCRAM-SHA-512": "org.apache.kafka.common.security.scram.ScramLoginModule",
}


def as_jaas(mechanism: str, options: Mapping[str, str]) -> str:
    """Returns a sasl.jaas.config value with `options` that both pykbroker and Java can parse."""
    written = " ".join(f"{_name(name)}={_quoted(value)}" for name, value in options.items())
    return f"{CLASSES[mechanism]} required {written};"


def _name(name: str) -> str:
    return name if re.fullmatch(r"\w+", name, re.ASCII) else _quoted(name)


def _quoted(text: str) -> str:
    """Quotes a JAAS value.

    Escapes braces so that config providers do not expand ${…}. Escapes newlines because Java ends a quoted string
    there.
    """
    return '"' + re.sub(r'(["\\{])', r"\\\1", text).replace("\n", "\\n").replace("\r", "\\r") + '"'
