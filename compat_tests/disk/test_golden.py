"""Directories written by Kafka (stopped, killed, or killed and damaged) are served by pykbroker, then by Kafka.

The directories from 4.3.1 keep their feature levels.
"""

from pathlib import Path

import pytest

from compat_tests.disk.handover import asking, data_of, golden, kafka_on, ours_on
from pykbroker.broker.metadata.image import MetadataImage
from tests.broker.raft.test_golden_directories import image_of
from tests.support.disk.manifests import check, check_coordinators
from tests.support.metadata_logs import open_log

pytestmark = pytest.mark.own_broker


def entries_in(data: Path) -> tuple[object, ...]:
    image: MetadataImage = image_of(list(open_log(data).load()))
    return image.acls, image.scram, image.client_quotas, image.configs.broker(""), image.configs.broker(1)


@pytest.mark.full
@pytest.mark.parametrize("version", ["4.4.0", "4.3.1"])
@pytest.mark.parametrize("state", ["clean", "killed", "torn"])
def test_kafkas_directory_is_served_with_the_same_content(state: str, version: str, tmp_path: Path) -> None:
    manifest, settings = golden(state, tmp_path, version)
    kept = entries_in(data_of(tmp_path))
    assert all(kept[:3])
    with ours_on(tmp_path, settings) as broker:
        for rounds in (1, 2):
            with asking(broker.bootstrap) as asker:
                check(asker, manifest, rounds)
            if rounds == 1:
                broker.stop()
                assert entries_in(data_of(tmp_path)) == kept
                broker.start()


@pytest.mark.full
@pytest.mark.java
def test_kafka_serves_its_directory_again_after_pykbroker(tmp_path: Path) -> None:
    """pykbroker recovers the damaged directory and is killed before Kafka starts."""
    manifest, settings = golden("torn", tmp_path)
    with ours_on(tmp_path, settings) as broker, asking(broker.bootstrap) as asker:
        check_coordinators(asker, manifest)
        broker.kill()
    with kafka_on(tmp_path, settings) as kafka, asking(kafka.bootstrap) as asker:
        check(asker, manifest, 2)
