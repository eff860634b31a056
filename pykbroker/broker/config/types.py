"""Parses, validates and formats config values, with Kafka's error messages (ConfigDef)."""

import re
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from pykbroker.broker.config.definitions import BROKER, TOPIC, TOPIC_SYNONYMS, Row
from pykbroker.text.iso_duration import parse_duration

BOOLEAN, STRING, INT, SHORT, LONG, DOUBLE, LIST, CLASS, PASSWORD = range(1, 10)
TYPE_NAMES = ("UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD")
READ_ONLY, CLUSTER_WIDE, PER_BROKER = range(3)
REQUIRED, INTERNAL, INERT = 1, 2, 4

_KEEP_DUPLICATES = ("throttled-replicas", "voters", "servers")
_BITS = {SHORT: 16, INT: 32, LONG: 64}
# Regular expressions are stored as text and compiled on first use, because most broker starts need none of them.
_INTEGER = r"[+-]?[0-9]+"
_DOUBLE = r"([+-]?(?:NaN|Infinity|(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?))[dDfF]?"
_KAFKA_VERSION = r"(0\.(8\.[0-2]|9\.0|10\.[0-2]|11\.0)|1\.[01]|2\.[0-8]|3\.[0-9]|4\.0)(-IV[0-4])?(\..*)?"
_THROTTLED = r"([0-9]+:[0-9]+)?"
_THROTTLED_REASON = (
    "must be the literal '*' or a list of replicas in the following format: "
    "[partitionId]:[brokerId],[partitionId]:[brokerId],..."
)


class Definitions(NamedTuple):
    """The broker and topic configs of one Kafka release. `broker_defaults` replace the defaults of BrokerConfig."""

    broker: Mapping[str, Row]
    topic: Mapping[str, Row]
    topic_synonyms: Mapping[str, tuple[str, ...]]
    broker_defaults: Mapping[str, Any]


LATEST = Definitions(BROKER, TOPIC, TOPIC_SYNONYMS, {})


class InvalidValue(ValueError):
    """An invalid config value. str() is Kafka's ConfigException message, and `reason` is its last part."""

    def __init__(self, name: str, value: object, reason: str) -> None:
        super().__init__(f"Invalid value {value} for configuration {name}: {reason}")
        self.name = name
        self.reason = reason


class InvalidList(InvalidValue):
    """An invalid list value. As in Kafka, the message has only the reason, without the name (ConfigDef.ValidList)."""

    def __init__(self, name: str, value: list[str], reason: str) -> None:
        super().__init__(name, value, reason)
        self.args = (reason,)


def parse(name: str, text: str, kind: int) -> Any:
    """Parses `text` as a value of the config type `kind`. Raises InvalidValue."""
    text = text.strip()
    if kind in (STRING, PASSWORD, CLASS):
        return text
    if kind == LIST:
        return re.split(r"\s*,\s*", text) if text else []
    if kind == BOOLEAN:
        lowered = text.lower()
        if lowered not in ("true", "false"):
            raise InvalidValue(name, text, "Expected value to be either true or false")
        return lowered == "true"
    if kind == DOUBLE:
        if match := re.fullmatch(_DOUBLE, text):
            return float(match[1])
    elif re.fullmatch(_INTEGER, text):
        # Enforce Java's integer range. The length is checked first, so that int() never parses a huge string.
        limit = 1 << _BITS[kind] - 1
        if len(text) < 40 and -limit <= (number := int(text)) < limit:
            return number
    raise InvalidValue(name, text, f"Not a number of type {TYPE_NAMES[kind]}")


def parse_valid(name: str, text: str, definition: Row) -> Any:
    """Parses and validates `text`. Removes duplicates from most lists. Raises InvalidValue."""
    value = parse(name, text, definition[0])
    if (validator := definition[2]) is not None or definition[0] == LIST:
        check(name, value, validator)
    if isinstance(value, list) and (validator is None or validator[0] not in _KEEP_DUPLICATES):
        return list(dict.fromkeys(value))  # duplicates are ignored (KIP-1161)
    return value


def is_valid(name: str, text: str, definition: Row) -> bool:
    try:
        parse_valid(name, text, definition)
    except InvalidValue:
        return False
    return True


def check(name: str, value: Any, validator: tuple[Any, ...] | None) -> None:
    """Raises InvalidValue unless the validator accepts the typed value."""
    if isinstance(value, list):
        _check_list(name, value, validator)
    elif validator is not None and (inspect := _CHECKS.get(validator[0])):
        inspect(name, value, validator)


def _check_range(name: str, value: Any, validator: tuple[Any, ...]) -> None:
    _, low, high = validator
    if value < low:
        raise InvalidValue(name, to_text(value), f"Value must be at least {low}")
    if high is not None and value > high:
        raise InvalidValue(name, to_text(value), f"Value must be no more than {high}")


def _check_in(name: str, value: str, validator: tuple[Any, ...]) -> None:
    if value not in validator[1:]:
        raise InvalidValue(name, value, f"String must be one of: {', '.join(validator[1:])}")


def _check_in_any_case(name: str, value: str, validator: tuple[Any, ...]) -> None:
    if value.upper() not in validator[1:]:
        raise InvalidValue(name, value, f"String must be one of (case insensitive): {', '.join(validator[1:])}")


def _check_nonempty(name: str, value: str, validator: tuple[Any, ...]) -> None:
    if not value:
        raise InvalidValue(name, value, "String must be non-empty")


def _check_gzip_level(name: str, value: int, validator: tuple[Any, ...]) -> None:
    if value != -1 and not 1 <= value <= 9:
        raise InvalidValue(name, value, "Value must be between 1 and 9 or equal to -1")


def _check_kafka_version(name: str, value: str, validator: tuple[Any, ...]) -> None:
    if not re.fullmatch(_KAFKA_VERSION, value):
        raise InvalidValue(name, value, f"Version {value} is not a valid version")


def _check_auto_offset_reset(name: str, value: str, validator: tuple[Any, ...]) -> None:
    kind, _, duration = value.partition(":")
    if value in ("latest", "earliest"):
        return
    if kind != "by_duration" or not _is_duration(duration):
        raise InvalidValue(
            name,
            value,
            f"Invalid value `{value}` for configuration {name}. "
            "The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.",
        )


def _is_duration(text: str) -> bool:
    try:
        return parse_duration(text) >= 0
    except ValueError:
        return False


_CHECKS: dict[str, Callable[[str, Any, tuple[Any, ...]], None]] = {
    "range": _check_range,
    "in": _check_in,
    "in_any_case": _check_in_any_case,
    "nonempty": _check_nonempty,
    "kafka-version": _check_kafka_version,
    "gzip-level": _check_gzip_level,
    "auto-offset-reset": _check_auto_offset_reset,
}


def _check_list(name: str, value: list[str], validator: tuple[Any, ...] | None) -> None:
    how = validator[0] if validator else ""
    if how == "throttled-replicas":
        if "".join(value) != "*" and not all(re.fullmatch(_THROTTLED, element) for element in value):
            raise InvalidValue(name, f"[{', '.join(value)}]", f"{name} {_THROTTLED_REASON}")
        return
    if how in ("voters", "servers"):
        return
    if not value and how in ("nonempty", "in_nonempty"):
        raise InvalidList(
            name, value, f"Configuration '{name}' must not be empty. Valid values include: any non-empty value"
        )
    if any(not element for element in value):
        raise InvalidList(name, value, f"Configuration '{name}' values must not be empty.")
    if validator and how.startswith("in"):
        for element in value:
            _check_in(name, element, validator)


def to_text(value: Any) -> str:
    """Formats a value as ConfigDef.convertToString does. The caller must handle None."""
    if value is True or value is False:
        return "true" if value else "false"
    if isinstance(value, (list, tuple)):
        return ",".join(value)
    if isinstance(value, float):
        return java_double(value)
    return str(value)


def java_double(value: float) -> str:
    """Formats like Java's Double.toString: decimal from 1e-3 up to 1e7, and scientific notation otherwise."""
    if value != value or value in (float("inf"), float("-inf")):
        return "NaN" if value != value else "Infinity" if value > 0 else "-Infinity"
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return repr(value)
    mantissa, _, exponent = f"{value:.17e}".partition("e")
    for digits in range(17):
        mantissa, _, exponent = f"{value:.{digits}e}".partition("e")
        if float(f"{mantissa}e{exponent}") == value:
            break
    return f"{mantissa if '.' in mantissa else mantissa + '.0'}E{int(exponent)}"
