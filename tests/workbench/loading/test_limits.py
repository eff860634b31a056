"""Limits.may_reject() passes no record that a topic would reject, or for which lifts() would change a config."""

from random import Random

import pytest

from pykbroker.record.compression import CODEC_NAMES
from pykbroker.workbench.loading.limits import NO_LIMIT, Limits
from pykbroker.workbench.serde.batches import batch_of
from pykbroker.workbench.serde.record import NewRecord

NOW = 1_700_000_000_000
SIZES = (300, 1000, 20_000)
DISTANCES = (0, 5000, 60_000, NO_LIMIT)
SIZE_CONFIGS = ("max.message.bytes", "segment.bytes", "max.decompressed.message.bytes")
CONFIGS = {
    **dict.fromkeys(SIZE_CONFIGS, SIZES),
    **{f"message.timestamp.{kind}.max.ms": DISTANCES for kind in ("before", "after", "difference")},
    "cleanup.policy": ("delete", "compact", "compact, delete"),
    "retention.ms": (-1, 5000, 60_000),
    "compression.type": ("producer", "uncompressed", "gzip"),
    "message.timestamp.type": ("CreateTime", "LogAppendTime"),
}


def random_record(random: Random) -> NewRecord:
    """Returns a record whose size and timestamp are often close to a limit. Its value cannot be compressed."""
    size = random.choice((0, 0, random.choice(SIZES) - random.randrange(300)))
    distance = random.choice(DISTANCES[:-1]) - random.choice((0, 10_000)) + random.randint(-1, 1)
    return NewRecord(
        value=random.randbytes(size),
        key=random.choice((None, b"", b"key")),
        headers=random.choice((None, None, [("name", b"x" * 100)])),
        timestamp=random.choice((None, -1, 0, NOW - distance, NOW - distance, NOW + distance, NOW + distance)),
    )


@pytest.mark.parametrize("compression", [None, "gzip", "snappy", "lz4", "zstd"])
def test_a_record_that_passes_needs_no_lift_and_fits(compression) -> None:
    random, passed = Random(str(compression)), 0
    for _ in range(600):
        configs = {name: str(random.choice(values)) for name, values in CONFIGS.items() if random.random() < 0.4}
        limits, record = Limits(configs), random_record(random)
        if limits.may_reject(record, NOW):
            continue
        passed += 1
        assert limits.lifts(limits.measure([record], compression), NOW) == [], (configs, record)
        # measure() trusts the same margin for compression as may_reject(), so the real size is checked too.
        size = len(batch_of([record], NOW, CODEC_NAMES[compression or "none"]))
        assert all(size <= int(configs[name]) for name in SIZE_CONFIGS if name in configs), (configs, record)
    assert 200 < passed < 500
