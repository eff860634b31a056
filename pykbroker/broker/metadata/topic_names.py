"""Topic name validation, name collisions and the internal topic names (org.apache.kafka.common.internals.Topic)."""

from pykbroker.ids import TopicPartition

GROUP_METADATA_TOPIC = "__consumer_offsets"
TRANSACTION_STATE_TOPIC = "__transaction_state"
SHARE_GROUP_STATE_TOPIC = "__share_group_state"
CLUSTER_METADATA_TOPIC = "__cluster_metadata"
INTERNAL_TOPICS = frozenset((GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, SHARE_GROUP_STATE_TOPIC))
SCHEMAS_TOPIC = "_schemas"  # the schema registry's, which is an ordinary topic for Kafka
SCHEMAS_PARTITION = TopicPartition(SCHEMAS_TOPIC, 0)
PROJECT_TOPIC = "__pykbroker_project"  # lists the records files that were loaded; also an ordinary topic

MAX_NAME_LENGTH = 249
_LEGAL = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-")


def why_invalid(name: str) -> str | None:
    """Returns Kafka's error message for an illegal name, or None for a legal one."""
    reason = _reason(name)
    return None if reason is None else f"Topic name is invalid: {reason}"


def is_internal(name: str) -> bool:
    return name in INTERNAL_TOPICS


def is_hidden(name: str) -> bool:
    """Returns whether front ends leave the topic out unless the user names it. The protocol uses is_internal()."""
    return name in INTERNAL_TOPICS or name == PROJECT_TOPIC


def loss_warning(name: str) -> str | None:
    """Returns what else is damaged if the topic's records are deleted, for a front end to show as a warning."""
    if name != SCHEMAS_TOPIC:
        return None
    return (
        f"{name} holds the schemas of the schema registry. If its records are deleted, schema ids will be reused "
        "for new schemas, and old records in other topics will be decoded with another schema, or not at all."
    )


def why_undeletable(name: str) -> str | None:
    """Returns why pykbroker's own commands do not delete or empty the topic, or None. Kafka's protocol allows it."""
    if name != SCHEMAS_TOPIC:
        return None
    return (
        f"{name} cannot be deleted or emptied, because the schema registry would give the ids in existing records to "
        "new schemas. To delete schemas, use `pykbroker schemas delete SUBJECT`"
    )


def why_unalterable(name: str, changes: dict[str, str | None]) -> str | None:
    """Returns why pykbroker's own commands do not change the topic's configs in this way, or None."""
    policy = changes.get("cleanup.policy", "compact")
    if name != SCHEMAS_TOPIC or (policy or "").strip() == "compact":
        return None
    return (
        f"{name} must keep cleanup.policy=compact, because retention would delete the schemas that existing records "
        "need. To delete schemas, use `pykbroker schemas delete SUBJECT`"
    )


def has_collision_characters(name: str) -> bool:
    return "." in name or "_" in name


def unify_collision_characters(name: str) -> str:
    """Replaces "." with "_". Topics whose names are then equal would collide in metric names."""
    return name.replace(".", "_")


def _reason(name: str) -> str | None:
    if not name:
        return "the empty string is not allowed"
    if name in (".", ".."):
        return f"'{name}' is not allowed"
    if len(name) > MAX_NAME_LENGTH:
        return f"the length of '{name}' is longer than the max allowed length {MAX_NAME_LENGTH}"
    if not _LEGAL.issuperset(name):
        return f"'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
    return None
