import pytest

from pykbroker.broker.metadata import features
from pykbroker.protocol.feature_levels import METADATA_VERSIONS
from pykbroker.protocol.persisted.metadata.broker_registration_change_record import BrokerRegistrationChangeRecord
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.protocol.persisted.metadata.register_broker_record import RegisterBrokerRecord
from tests.broker.metadata.history import uuid

# The level of each MetadataVersion name.
LEVELS = {
    "3.5-IV2": 11, "3.6-IV1": 13, "3.6-IV2": 14, "3.7-IV0": 15, "3.7-IV2": 17, "4.0-IV0": 22, "4.0-IV1": 23,
    "4.3-IV0": 30, "4.4-IV2": 33,
}  # fmt: skip


@pytest.mark.parametrize(
    ("rule", "name"),
    [
        (features.allows_scram, "3.5-IV2"),
        (features.allows_transactions, "3.6-IV1"),
        (features.allows_delegation_tokens, "3.6-IV2"),
        (features.allows_controller_registration, "3.7-IV0"),
        (features.allows_directories, "3.7-IV2"),
        (features.allows_elr_records, "4.0-IV1"),
        (features.allows_cordoned_directories, "4.3-IV0"),
        (features.allows_controller_unregistration, "4.4-IV2"),
    ],
)
def test_each_level_allows_what_it_introduced(rule, name):
    assert rule(LEVELS[name])
    assert not rule(LEVELS[name] - 1)
    assert not rule(0)  # level 0: no metadata.version is known yet


def test_an_isr_shrink_bumped_the_epoch_before_3_6():
    assert features.bumps_epoch_on_isr_shrink(11)
    assert not features.bumps_epoch_on_isr_shrink(12)


@pytest.mark.parametrize(
    ("record", "level", "version"),
    [
        (PartitionRecord(), 16, 0),
        (PartitionRecord(), 17, 1),
        (PartitionRecord(), 23, 2),
        (PartitionChangeRecord(), 16, 0),
        (PartitionChangeRecord(), 30, 2),
        (RegisterBrokerRecord(), 7, 1),
        (RegisterBrokerRecord(), 8, 2),
        (RegisterBrokerRecord(), 17, 3),
        (RegisterBrokerRecord(), 30, 4),
        (RegisterBrokerRecord(), 33, 4),
        (BrokerRegistrationChangeRecord(fenced=1), 30, 0),
        (BrokerRegistrationChangeRecord(in_controlled_shutdown=1), 30, 1),
        (BrokerRegistrationChangeRecord(log_dirs=[uuid(1)]), 30, 2),
        (BrokerRegistrationChangeRecord(cordoned_log_dirs=[]), 30, 3),
        (ConfigRecord(), 30, 0),
    ],
)
def test_records_are_written_in_kafkas_versions(record, level, version):
    assert features.record_version(record, level) == version


@pytest.mark.parametrize(("unstable", "highest"), [(False, 33), (True, 34)])
def test_supported_and_default_feature_levels_match_kafka(unstable, highest):
    """The expected values are from ApiVersions and kafka-storage of Kafka 4.4.0.

    `unstable` stands for unstable.feature.versions.enable.
    """
    supported = features.supported_features(unstable=unstable)
    assert supported == {
        "metadata.version": (7, highest),
        "kraft.version": (0, 1),
        "eligible.leader.replicas.version": (0, 1),
        "group.version": (0, 1),
        "share.version": (0, 2),
        "streams.version": (0, 1),
        "transaction.version": (0, 2),
    }
    level = features.highest_metadata_version(unstable=unstable)
    assert list(features.default_levels(level).items()) == [
        ("metadata.version", highest),
        ("eligible.leader.replicas.version", 1),
        ("group.version", 1),
        ("share.version", 2),
        ("streams.version", 1),
        ("transaction.version", 2),
    ]


@pytest.mark.parametrize(
    ("name", "fetch", "list_offsets"),
    [
        ("3.3-IV3", 13, 7),
        ("3.4-IV0", 13, 7),
        ("3.5-IV0", 14, 8),
        ("3.5-IV1", 15, 8),
        ("3.7-IV3", 15, 8),
        ("3.7-IV4", 16, 8),
        ("3.9-IV0", 17, 9),
        ("4.0-IV2", 17, 9),
        ("4.0-IV3", 17, 10),
        ("4.1-IV0", 17, 10),
        ("4.1-IV1", 18, 10),
        ("4.2-IV0", 18, 10),
        ("4.2-IV1", 18, 11),
        ("4.3-IV0", 18, 11),
        ("4.4-IV2", 18, 11),
    ],
)
def test_follower_request_versions_depend_on_the_metadata_version(name, fetch, list_offsets):
    (level,) = (row.level for row in METADATA_VERSIONS.values() if row.version == name)
    assert features.fetch_request_version(level) == fetch
    assert features.list_offsets_request_version(level) == list_offsets
