"""Units in config values, which `pykbroker topics` and pykbroker.toml accept, although Kafka does not."""

import re

from pykbroker.serde.position import milliseconds


def without_unit(name: str, value: str) -> str:
    """Converts a value such as 1d for *.ms, or 10MB or 1GiB for *.bytes. Returns any other value unchanged."""
    if name.endswith(".ms") and (span := milliseconds(value)) is not None:
        return str(span)
    if name.endswith(".bytes") and (size := re.fullmatch(r"(\d{1,15}(?:\.\d+)?) ?([kmgt])(i?)b?", value.lower())):
        return str(round(float(size[1]) * (1024 if size[3] else 1000) ** " kmgt".index(size[2])))
    return value
