"""Feature levels: the ranges that this node supports, and what each metadata.version enables.

Kafka: QuorumFeatures, BrokerFeatures, MetadataVersion.
"""

from typing import TYPE_CHECKING

from pykbroker.broker.metadata.image import METADATA_VERSION
from pykbroker.protocol.feature_levels import (
    FEATURES,
    LATEST_METADATA_VERSION,
    LATEST_PRODUCTION_METADATA_VERSION,
    METADATA_VERSIONS,
    MINIMUM_METADATA_VERSION,
    MetadataVersion,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from pykbroker.protocol.message import Message

ELR_VERSION = "eligible.leader.replicas.version"
GROUP_VERSION = "group.version"
# kraft.version is stored in control records of the metadata log. FeaturesImage never contains it.
KRAFT_VERSION = "kraft.version"
SHARE_VERSION = "share.version"
STREAMS_VERSION = "streams.version"
TRANSACTION_VERSION = "transaction.version"


def highest_metadata_version(*, unstable: bool) -> int:
    """Returns the default metadata.version of a new cluster. `unstable` is unstable.feature.versions.enable."""
    return LATEST_METADATA_VERSION if unstable else LATEST_PRODUCTION_METADATA_VERSION


_ACL_HOST_RANGES = 32


def supported_features(*, unstable: bool) -> dict[str, tuple[int, int]]:
    """Returns each feature's supported (lowest, highest) level, as advertised to clients."""
    ranges = {METADATA_VERSION: (MINIMUM_METADATA_VERSION, highest_metadata_version(unstable=unstable))}
    for name, feature in FEATURES.items():
        ranges[name] = (feature.minimum, feature.latest_testing if unstable else feature.latest_production)
    return ranges


def default_levels(metadata_version: int) -> dict[str, int]:
    """Returns a new cluster's feature levels, except kraft.version, in the order in which Kafka writes them."""
    others = sorted(name for name in FEATURES if name != KRAFT_VERSION)
    return {METADATA_VERSION: metadata_version} | {
        name: FEATURES[name].default_level(metadata_version) for name in others
    }


def _at(metadata_version: int) -> MetadataVersion:
    """Returns the MetadataVersion for a level. Level 0 (not yet known) maps to the minimum version."""
    return METADATA_VERSIONS[metadata_version or MINIMUM_METADATA_VERSION]


def allows_elr_records(metadata_version: int) -> bool:
    """Returns whether ELR records are supported (KIP-966, from 4.0-IV1)."""
    return _at(metadata_version).is_elr_supported


def allows_directories(metadata_version: int) -> bool:
    """Returns whether directory assignment is supported (KIP-858, from 3.7-IV2)."""
    return _at(metadata_version).is_directory_assignment_supported


def allows_transactions(metadata_version: int) -> bool:
    """Returns whether metadata transactions are supported (KIP-868, from 3.6-IV1)."""
    return _at(metadata_version).is_metadata_transaction_supported


def allows_controller_registration(metadata_version: int) -> bool:
    """Returns whether controllers can register (KIP-919, from 3.7-IV0)."""
    return _at(metadata_version).is_controller_registration_supported


def allows_scram(metadata_version: int) -> bool:
    """Returns whether SCRAM records are supported (KIP-900, from 3.5-IV2)."""
    return _at(metadata_version).is_scram_supported


def allows_delegation_tokens(metadata_version: int) -> bool:
    """Returns whether delegation token records are supported (KIP-900, from 3.6-IV2)."""
    return _at(metadata_version).is_delegation_token_supported


def allows_controller_unregistration(metadata_version: int) -> bool:
    """Returns whether controllers can be unregistered (KIP-1312, from 4.4-IV2)."""
    return _at(metadata_version).is_controller_unregistration_supported


def allows_cordoned_directories(metadata_version: int) -> bool:
    """Returns whether log directories can be cordoned (KIP-1066, from 4.3-IV0)."""
    return _at(metadata_version).is_cordoned_log_dirs_supported


def allows_acl_host_ranges(metadata_version: int) -> bool:
    """Returns whether an ACL's host can be an address range (KIP-1276, from 4.4-IV1)."""
    return metadata_version >= _ACL_HOST_RANGES


def bumps_epoch_on_isr_shrink(metadata_version: int) -> bool:
    """Returns whether an ISR shrink needs a new leader epoch (below 3.6-IV0, KAFKA-15021)."""
    return _at(metadata_version).is_leader_epoch_bump_required_on_isr_shrink


def fetch_request_version(metadata_version: int) -> int:
    """Returns the Fetch version that followers use. They do not negotiate it with the leader."""
    return _at(metadata_version).fetch_request_version


def list_offsets_request_version(metadata_version: int) -> int:
    """Returns the ListOffsets version that followers use."""
    return _at(metadata_version).list_offset_request_version


def record_version(record: Message, metadata_version: int) -> int:
    """Returns the version in which Kafka writes this record at this metadata.version."""
    rule = _RULES.get(type(record).__name__)
    return rule(record, _at(metadata_version)) if rule else 0


def _registration_change(record: Message, _level: MetadataVersion) -> int:
    """Returns the lowest record version that can carry the fields that are set."""
    if getattr(record, "cordoned_log_dirs", None) is not None:
        return 3
    if getattr(record, "log_dirs", None):
        return 2
    return 1 if getattr(record, "in_controlled_shutdown", 0) else 0


_RULES: dict[str, Callable[[Message, MetadataVersion], int]] = {
    "PartitionRecord": lambda _record, level: level.partition_record_version,
    "PartitionChangeRecord": lambda _record, level: level.partition_change_record_version,
    "RegisterBrokerRecord": lambda _record, level: level.register_broker_record_version,
    "BrokerRegistrationChangeRecord": _registration_change,
}
