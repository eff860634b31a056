"""Validation errors of the share coordinator. Unlike log errors, they are returned to the client unchanged."""

from pykbroker.errors import KafkaError


class ShareStateRejected(KafkaError):
    """A rejected request: FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, INVALID_REQUEST or UNKNOWN_TOPIC_OR_PARTITION."""
