"""Kafka and pykbroker open each other's directory after a kill, although only Kafka preallocates its indexes."""

from pathlib import Path

import pytest

from compat_tests.disk.dumps import check_dir_complaints
from compat_tests.disk.handover import asking, data_of, kafka_on, ours_on
from compat_tests.disk.test_handover import check_same
from compat_tests.disk.workload import await_compaction, create_everything, everything, write_round

pytestmark = [pytest.mark.java, pytest.mark.own_broker]
PREALLOCATED_BYTES = 10**7


def largest_index(data: Path) -> int:
    return max(path.stat().st_size for path in data.glob("*/*index") if not path.parent.name.endswith("-delete"))


@pytest.mark.full
@pytest.mark.timeout(400)
def test_each_broker_opens_the_indexes_that_the_other_left_at_a_kill(tmp_path: Path) -> None:
    data = data_of(tmp_path)
    with ours_on(tmp_path) as broker:
        with asking(broker.bootstrap) as asker:
            create_everything(asker)
            write_round(asker, 1)
            await_compaction(asker)
            written = everything(asker)
        broker.kill()
        assert largest_index(data) < PREALLOCATED_BYTES
        assert any(not path.with_suffix(".index").exists() for path in data.glob("*/*.log") if path.stat().st_size)
        with kafka_on(tmp_path) as kafka, asking(kafka.bootstrap) as asker:
            check_same(asker, written)
            write_round(asker, 2)
            written = everything(asker)
            kafka.nodes[0].process.kill()
            kafka.nodes[0].process.wait()
        assert largest_index(data) > PREALLOCATED_BYTES
        broker.start()
        with asking(broker.bootstrap) as asker:
            check_same(asker, written)
        assert largest_index(data) < PREALLOCATED_BYTES
    assert not check_dir_complaints(data)
