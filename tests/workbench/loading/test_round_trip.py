"""Whatever `save` or `clone` writes also loads, even if the source topic would now reject its own records."""

import time
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records import transfer
from pykbroker.workbench.serde.record import NewRecord
from tests.workbench.loading.front_ends import SETTINGS, TOPIC, by_partition, outcome_of, run

NOW, HOUR, PARTITIONS = int(time.time() * 1000), 3_600_000, 3
AFTER = "message.timestamp.after.max.ms"

DATA = st.one_of(
    st.none(),
    st.binary(max_size=20),
    st.text(max_size=20).map(str.encode),
    st.sampled_from([b"\0\0\0\0\1\2", "\u2028\x85\r\x1a\ufeff".encode(), b"```", b"a" * 5000]),
    st.builds(lambda rng, size: rng.randbytes(size), st.randoms(use_true_random=True), st.integers(800, 3000)),
)
RECORDS = st.builds(
    NewRecord,
    DATA,
    DATA,
    st.lists(st.tuples(st.sampled_from(["", "ö", "\0"]), DATA), max_size=2),
    st.integers(0, PARTITIONS - 1),
    st.sampled_from([0, NOW - 2 * HOUR, NOW, NOW + 2 * HOUR, 2**62]),
)
COMMON = {
    "cleanup.policy": st.sampled_from(["compact", "compact,delete"]),
    "compression.type": st.sampled_from(["uncompressed", "gzip", "snappy", "lz4", "zstd"]),
    "max.message.bytes": st.integers(1, 3000),
    "message.timestamp.before.max.ms": st.sampled_from([0, HOUR]),
    AFTER: st.sampled_from([0, HOUR]),
}
OF_RELEASE = {
    "4.4": {"max.decompressed.message.bytes": st.integers(1, 3000)},
    "3.9": {"segment.bytes": st.integers(14, 3000), "message.timestamp.difference.max.ms": st.sampled_from([0, HOUR])},
}


@pytest.mark.full
@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "project", "clone"])
@settings(max_examples=12, phases=[Phase.generate])  # shrinking would start hundreds of brokers
@given(version=st.sampled_from(list(OF_RELEASE)), records=st.lists(RECORDS, min_size=1, max_size=6), data=st.data())
def test_a_written_file_loads(front_end, version, records, data):
    configs = data.draw(st.fixed_dictionaries({}, optional=COMMON | OF_RELEASE[version]))
    with TemporaryDirectory() as folder, KafkaBroker(version=version, settings=SETTINGS) as source:
        source._call(transfer.load, TOPIC, records, PARTITIONS, {AFTER: str(2**63 - 1)})
        changes = [word for name, value in configs.items() for word in ("-c", f"{name}={value}")]
        run(source, "topics", "alter", TOPIC, "--yes", *changes, *([] if AFTER in configs else ["--unset", AFTER]))
        expected = by_partition(source)
        if front_end == "clone":
            run(source, "clone", folder, "--records", 100, "--no-strict")
            with KafkaBroker(project=Path(folder, "pykbroker.toml")) as clone:
                loaded = by_partition(clone)
            if "cleanup.policy" in configs:  # a clone stays compacted, and says that it leaves these records out
                kept = {number: [own for own in written if own.key is not None] for number, written in expected.items()}
                expected = {number: written for number, written in kept.items() if written}
        else:
            run(source, "save", TOPIC, path := Path(folder, "saved.kafka"))
            outcome = outcome_of(front_end, path, version=version)
            assert not outcome.has_failed, outcome.said
            loaded = outcome.partitions
    assert loaded == expected
