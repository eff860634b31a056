"""Which fields of a message are never shown."""

from typing import Any

from pykbroker.config.definitions import CLIENT_METRICS, GROUP, TOPIC
from pykbroker.config.known_names import row_of
from pykbroker.config.types import PASSWORD
from pykbroker.protocol.schema import FieldSchema

HIDDEN = "[hidden]"
# All other bytes are hidden, so that the secrets of a future API are too.
_HARMLESS_BYTES = frozenset(("metadata", "member_metadata", "assignment", "member_assignment", "user_data", "metrics"))


def is_secret(struct: Any, field: FieldSchema) -> bool:
    if field.type == "bytes":
        return field.attribute not in _HARMLESS_BYTES
    return field.attribute == "value" and hasattr(struct, "name") and _is_secret_setting(struct.name)


def may_quote_secret(api: str, request: Any) -> bool:
    """Whether an error message in the answer could repeat a password, or a part of one."""
    if not api.endswith("AlterConfigs"):
        return False
    return request is None or any(_is_secret_setting(row.name) for one in request.resources for row in one.configs)


def _is_secret_setting(name: str) -> bool:
    """As in Kafka an unknown setting counts as secret: it may be a plugin's password, or a misspelled one."""
    row = TOPIC.get(name) or GROUP.get(name) or CLIENT_METRICS.get(name) or row_of(name)
    return row is None or row[0] == PASSWORD
