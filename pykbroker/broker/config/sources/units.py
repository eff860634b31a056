"""Units in config values, which `pykbroker topics`, pykbroker.toml and the page accept, although Kafka does not."""

import re

from pykbroker.text.duration import milliseconds


def without_unit(name: str, value: str) -> str:
    """Converts a value such as 1d for *.ms, or 10MB or 1GiB for *.bytes. Returns any other value unchanged."""
    if name.endswith(".ms") and (span := milliseconds(value)) is not None:
        return str(span)
    if name.endswith(".bytes") and (size := re.fullmatch(r"(\d{1,15}(?:\.\d+)?) ?([kmgt])(i?)b?", value.lower())):
        return str(round(float(size[1]) * (1024 if size[3] else 1000) ** " kmgt".index(size[2])))
    return value


def unit_notice(name: str, value: str) -> str | None:
    """Says how without_unit() reads a value that has a second common reading. Returns None for any other value."""
    if (number := without_unit(name, value)) == value:
        return None
    text, is_time = value.strip(), name.endswith(".ms")
    reading = f"{text!r:.40} is read as {int(number):,} {'ms' if is_time else 'bytes'}"
    if re.match(r"[1-9]\d{0,2}\.\d{3}(?!\d)", text):
        return f"{reading}, because the point is a decimal point. For thousands, leave it out"
    if is_time and re.match(r"[\d.]+ ?M(?![A-Za-z])", text):
        return f"{reading}, because M means minutes. Write min for minutes, or 30d for a month"
    if not is_time and (unit := re.search(r"([KMGTkmgt])$|([KMGT])b$", text)):
        letter = (unit[1] or unit[2]).upper()
        return f"{reading}. Write {letter}B for bytes in powers of 1,000, or {letter}iB for powers of 1,024"
    return None
