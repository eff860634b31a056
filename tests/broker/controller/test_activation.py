import pytest

from pykbroker.broker.controller.activation import abort_transaction, bootstrap_records, controller_registration
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.formatting import read_bootstrap
from pykbroker.ids import Endpoint
from pykbroker.protocol.persisted.metadata.abort_transaction_record import AbortTransactionRecord
from pykbroker.protocol.persisted.metadata.begin_transaction_record import BeginTransactionRecord
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from pykbroker.protocol.persisted.metadata.end_transaction_record import EndTransactionRecord
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from tests.broker.metadata.history import replay, uuid
from tests.support.metadata_logs import FRESH_LEVELS, SUPPORTED, open_log
from tests.support.topic_logs import golden_directory


def level(name, number):
    return FeatureLevelRecord(name=name, feature_level=number)


@pytest.mark.slow
@pytest.mark.parametrize("version", ["4.4.0", "4.3.1"])
def test_bootstrap_records_match_those_written_by_kafka(tmp_path, version):
    data, _ = golden_directory("clean", tmp_path, version)
    written = read_bootstrap(str(data))
    for path in (data / "__cluster_metadata-0").glob("*.checkpoint"):
        path.unlink()
    batches = list(open_log(data).load())
    assert bootstrap_records(written, 1) == batches[1].records


def test_missing_bootstrap_file_sets_only_the_latest_metadata_version():
    assert bootstrap_records(None, 2) == [
        BeginTransactionRecord(name="Bootstrap records"),
        level("metadata.version", 33),
        EndTransactionRecord(),
    ]


def test_bootstrap_with_elr_sets_a_cluster_wide_min_insync_replicas():
    features = [level(name, number) for name, number in FRESH_LEVELS.items()]
    assert bootstrap_records(features, 2) == [
        BeginTransactionRecord(name="Bootstrap records"),
        *features,
        ConfigRecord(resource_type=4, resource_name="", name="min.insync.replicas", value="2"),
        EndTransactionRecord(),
    ]


def test_bootstrap_without_elr_sets_no_cluster_wide_min_insync_replicas():
    features = [level("metadata.version", 30), level("eligible.leader.replicas.version", 0)]
    assert bootstrap_records(features, 2) == [
        BeginTransactionRecord(name="Bootstrap records"),
        *features,
        EndTransactionRecord(),
    ]


def test_old_metadata_version_bootstraps_without_a_transaction():
    assert bootstrap_records([level("metadata.version", 12)], 1) == [level("metadata.version", 12)]


def test_other_bootstrap_records_are_kept():
    other = ConfigRecord(resource_type=4, resource_name="", name="x", value="1")
    assert other in bootstrap_records([level("metadata.version", 30), other], 1)


def test_an_open_transaction_is_aborted_with_the_reason():
    assert abort_transaction() == AbortTransactionRecord(reason="Controller failover")


def test_controller_registration_has_its_endpoints_and_features():
    endpoint = Endpoint("CONTROLLER", "SASL_SSL", "h", 9093)
    image = replay(
        MetadataImage.empty("c"), [controller_registration(3, uuid(1), [("CONTROLLER", "h", 9093, 3)], SUPPORTED)]
    )
    controller = image.controllers[3]
    assert controller.incarnation_id == uuid(1)
    assert controller.endpoints == (endpoint,)
    assert controller.features == SUPPORTED
    assert not controller.zk_migration_ready
