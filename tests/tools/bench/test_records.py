"""The suite `records` counts only stored records, and --builds measures only the build that it names."""

from pathlib import Path

import pytest

from tools.bench import builds, loads, records
from tools.bench.processes import ROOT, Pykbroker
from tools.bench.wire import Wire, alter_config_frame

pytestmark = [pytest.mark.linux, pytest.mark.slow]


def test_a_row_fails_if_the_broker_rejects_records(tmp_path: Path) -> None:
    broker = Pykbroker(tmp_path, settings=records.SETTINGS)
    try:
        topic = loads.new_topic(broker.address, loads.CONNECTIONS)
        run = records.produce(broker, topic, "headers, lz4, 16 kB", scale=0)
        assert loads.stored_records(broker.address, topic) == loads.CONNECTIONS + run.responses
        with Wire(broker.address) as wire:  # a compacted topic rejects records without a key
            wire.ask(alter_config_frame(2, topic, "cleanup.policy", "compact"))
        with pytest.raises(RuntimeError, match=r"accepted \d+ of 10000 records"):
            records.produce(broker, topic, records.CLIENT, scale=0)
    finally:
        broker.stop()


def test_a_broker_of_another_build_is_not_measured(tmp_path: Path) -> None:
    with pytest.raises(RuntimeError, match="runs the build plain, not records"):
        builds.start("records", ROOT, tmp_path)
