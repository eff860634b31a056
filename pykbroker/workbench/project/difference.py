"""A difference between a running broker and its project. admin/project/ finds it, and `pykbroker status` shows it."""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

# The name of the SETTING that only --upgrade-features changes. Its values are Kafka releases.
FEATURE_LEVELS = "metadata.version"


class Kind(StrEnum):
    TOPIC = "missing_topic"
    PARTITIONS = "partitions"
    REPLICAS = "replicas"
    CONFIG = "config"
    OWN_RETENTION = "own_retention"  # a formerly declared config that protects records. Only `apply` mentions it
    UNDECLARED_TOPIC = "undeclared_topic"
    TYPES = "types"
    PARTITIONER = "partitioner"
    RECORDS = "missing_records"
    CHANGED_RECORDS = "changed_records"
    DELETED_RECORDS = "deleted_records"
    EXPIRING_RECORDS = "expiring_records"  # the load of the file would be rejected. `actual` names the config
    COMPATIBILITY = "compatibility"
    SCHEMA = "missing_schema"
    LATER_VERSIONS = "later_versions"
    UNDECLARED_SUBJECT = "undeclared_subject"
    SETTING = "setting"


class Obstacle(StrEnum):
    """Why `pykbroker apply` leaves a difference."""

    LOSES_DATA = "loses_data"
    NEEDS_RESTART = "needs_restart"
    OVERRIDDEN = "overridden"  # an option, a variable or --config replaces the project's setting
    INCOMPATIBLE = "incompatible"
    NEEDS_SCHEMA = "needs_schema"  # it depends on a subject that has an obstacle itself


class Difference(NamedTuple):
    """`name` is the topic, subject or setting. `key` is a topic config's name, or the file of records or a schema.

    Generated records have no file. A value is None if it is not set.
    For LATER_VERSIONS, `actual` has the versions, separated by commas.
    For TOPIC, it is the existing topic whose name collides with the declared one.
    `affected` has the topics from which a setting would delete records, or the subjects that refer to the schemas
    that must be deleted, in the order in which they can be deleted.
    `reasons` are the registry's for rejecting an incompatible schema.
    """

    kind: Kind
    name: str
    key: str | None = None
    actual: str | None = None
    declared: str | None = None
    obstacle: Obstacle | None = None
    affected: Sequence[str] = ()
    reasons: Sequence[str] = ()
