"""The fast path of recovery's scan gives the same result as the general path."""

import tempfile
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log import replay
from pykbroker.broker.log.replay import Replay
from pykbroker.record.batch import stamp
from pykbroker.record.control import end_transaction_batch
from tests.support.topic_logs import NOW, batch, open_log


class Step(NamedTuple):
    kind: str
    producer_id: int
    age: int
    records: int
    size: int
    is_new_epoch: bool


STEPS = st.builds(
    Step,
    st.sampled_from(["plain", *["idempotent", "transactional"] * 4, "commit", "abort"]),
    st.integers(0, 1),
    st.integers(0, 50),
    st.integers(1, 3),
    st.integers(0, 150),
    st.sampled_from([False] * 7 + [True]),
)


def batches_of(steps: list[Step]) -> list[bytearray]:
    """Returns consecutive batches. A step with a new epoch bumps the leader's and the producers' epoch."""
    batches, offset, epoch = [], 0, 0
    for kind, producer_id, age, records, size, is_new_epoch in steps:
        epoch += is_new_epoch
        producer: dict[str, Any] = {"producer_id": producer_id, "producer_epoch": epoch}
        if kind in ("commit", "abort"):
            data = end_transaction_batch(commit=kind == "commit", coordinator_epoch=0, timestamp=NOW - age, **producer)
            records = 1
        else:
            producer |= {"base_sequence": offset, "is_transactional": kind == "transactional"}
            data = batch([NOW - age] * records, b"v" * size, **({} if kind == "plain" else producer))
        stamp(data, 0, offset, epoch)
        batches.append(data)
        offset += records
    return batches


def recovered(folder: Path, data: bytes, index_bytes: int) -> tuple[object, ...]:
    folder.mkdir()
    (folder / f"{0:020}.log").write_bytes(data)
    log = open_log(folder, clean=False, index_interval_bytes=200, segment_index_bytes=index_bytes)
    files = {path.name: path.read_bytes() for path in folder.iterdir() if not path.name.startswith("saved")}
    return log.log_end_offset, files, {key: entry.batches for key, entry in log.producer_state.producers.items()}


def take_nothing(_: Replay) -> None:
    return


@pytest.mark.slow
@settings(max_examples=150)
@given(
    st.lists(STEPS, min_size=1, max_size=10) | st.lists(STEPS, min_size=30, max_size=50),
    st.sampled_from([1, 300, 1 << 18]),
    st.sampled_from([48, 1 << 20]),
    st.sampled_from(["none", "none", "cut", "flip"]),
    st.randoms(use_true_random=False),
)
def test_fast_path_equals_the_general_path(
    steps: list[Step], chunk_bytes: int, index_bytes: int, damage: str, random: Any
) -> None:
    data = bytearray().join(batches_of(steps))
    if damage == "cut":
        del data[random.randrange(len(data)) :]
    elif damage == "flip":
        data[random.randrange(len(data))] ^= 1 << random.randrange(8)
    with tempfile.TemporaryDirectory() as root:
        with patch.object(replay, "CHUNK_BYTES", chunk_bytes):
            fast = recovered(Path(root, "t-0"), data, index_bytes)
        with patch.object(Replay, "take_ordinary_batches", take_nothing):
            assert fast == recovered(Path(root, "t-1"), data, index_bytes)


def test_sound_batches_do_not_need_the_general_path(tmp_path: Path) -> None:
    steps = [Step(kind, 1, 0, 1, 100, False) for kind in ("plain", "idempotent", "transactional", "abort") * 3]
    (tmp_path / "t-0").mkdir()
    (tmp_path / "t-0" / f"{0:020}.log").write_bytes(b"".join(batches_of(steps)))
    with patch.object(Replay, "take_any_batches", take_nothing), patch.object(replay, "CHUNK_BYTES", 300):
        log = open_log(tmp_path / "t-0", clean=False)
    assert log.log_end_offset == len(steps)
