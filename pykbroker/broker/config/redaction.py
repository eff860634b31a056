"""Hides secrets in all outputs: logs, error messages, the commands, the web page, the HTTP API and the test kit.

These count as secrets: the values of password settings and of unknown settings, the credentials and the query of a URL,
and the bytes fields of messages. Kafka protocol responses follow Kafka's own rule, in config/describe.py.
"""

import re
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.schema import FieldSchema

HIDDEN = "[hidden]"
# Kafka has no definition of these settings, but they are known to be harmless.
_HARMLESS_SETTINGS = frozenset(("super.users", "allow.everyone.if.no.acl.found", "config.providers"))
_HARMLESS_OF_PROVIDERS = r"config\.providers\.[^.]+\.(class|param\.allowed\.paths|param\.allowlist\.pattern)"
# The bytes fields that may be shown. All other bytes fields are hidden, so a future API cannot leak secrets.
_HARMLESS_BYTES = frozenset(("metadata", "member_metadata", "assignment", "member_assignment", "user_data", "metrics"))
_PUNCTUATION = "'\"`:;,.)"


def is_secret_setting(name: str) -> bool:
    """Returns whether a setting's value must be hidden. As in Kafka, an unknown setting may be a password too."""
    # Imported here, because loading the config definitions would slow down --help.
    from pykbroker.broker.config.definitions import CLIENT_METRICS, GROUP, TOPIC
    from pykbroker.broker.config.known_names import definition_of, is_own
    from pykbroker.broker.config.types import PASSWORD

    definition = TOPIC.get(name) or GROUP.get(name) or CLIENT_METRICS.get(name) or definition_of(name)
    if definition:
        return definition[0] == PASSWORD
    from pykbroker.protocol.releases.configs import REMOVED_SYNONYMS

    if name in REMOVED_SYNONYMS:  # the topic configs of earlier releases
        return False
    return not (is_own(name) or name in _HARMLESS_SETTINGS or re.fullmatch(_HARMLESS_OF_PROVIDERS, name))


def redact_setting(name: str, value: str) -> str:
    """Returns the value of a setting as it may be shown."""
    if is_secret_setting(name):
        return HIDDEN
    # The URL extends to the end of the value, so even a password that contains spaces is hidden.
    start, separator, rest = value.partition("://")
    return start + separator + _redact_url(rest)


def redact_text(text: str) -> str:
    """Hides the credentials and the query of each URL in a message."""
    if "://" not in text:
        return text

    def redact(match: re.Match[str]) -> str:
        url = match[0].rstrip(_PUNCTUATION)
        return _redact_url(url) + match[0][len(url) :]

    return re.sub(r"(?<=://)\S+", redact, text)


def _redact_url(url: str) -> str:
    """Redacts the part of a URL after "://". A password may contain any character, because people rarely encode it."""
    address, _, query = url.partition("?")
    if "@" in query and ":" in address:  # The question mark may be part of a password, so hide the whole URL.
        return HIDDEN
    if "@" in address and not address.startswith("/"):
        address = HIDDEN + address[address.rindex("@") :]
    return f"{address}?{HIDDEN}" if query else address + "?" * url.endswith("?")


def redact_field(field: FieldSchema, value: Any, name: object) -> Any:
    """Returns a message field's value with secrets hidden. `name` is the value of the sibling field "name", if any."""
    if value is None:
        return None
    if field.type == "bytes":
        return value if field.attribute in _HARMLESS_BYTES else HIDDEN
    if field.attribute == "value" and isinstance(name, str):
        return redact_setting(name, value)
    return redact_text(value) if field.attribute == "error_message" else value


def redacted_json(message: Message, version: int) -> dict[str, Any]:
    """Returns the JSON form of a message without its secrets."""
    # Imported here, because loading these modules would slow down startup.
    from pykbroker.protocol.json_form import to_json
    from pykbroker.protocol.schema import schemas

    schema = schemas()[type(message).__name__]

    def redact(struct: str, body: dict[str, Any]) -> dict[str, Any]:
        for field in schema.structs[struct]:
            if (value := body.get(field.json_name)) is None:
                continue
            if field.struct is None:
                body[field.json_name] = redact_field(field, value, body.get("name"))
            else:
                for entry in value if field.array else [value]:
                    redact(field.struct, entry)
        return body

    return redact(schema.name, to_json(message, version))


def may_quote_secret(api: str, request: Any) -> bool:
    """Returns whether an error message in the response could repeat a secret of the request, or a part of one."""
    if not (api.endswith("AlterConfigs") or api == "CreateTopics"):
        return False
    if request is None:
        return True
    resources = request.topics if api == "CreateTopics" else request.resources
    return any(
        entry.value and redact_setting(entry.name, entry.value) != entry.value
        for resource in resources
        for entry in resource.configs
    )
