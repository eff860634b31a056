"""File descriptor limits: the broker raises its limit, and a log that cannot be opened now works later."""

import errno
import resource
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.log import descriptors, files
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.log.test_log_manager import TOPIC_ID, TP, LogStore
from tests.support.topic_logs import append, batch

UNLIMITED = resource.RLIM_INFINITY


@pytest.fixture(autouse=True)
def _nothing_remembered() -> Iterator[None]:
    yield
    descriptors.first_spare.cache_clear()
    descriptors._warn_of_low_limit.cache_clear()


@pytest.mark.parametrize(
    ("limits", "most", "asked"),
    [
        ((256, 4096), 4096, [4096]),
        ((4096, 4096), 4096, []),
        ((UNLIMITED, UNLIMITED), 4096, []),
        # macOS reports an unlimited hard limit, but allows less.
        ((256, UNLIMITED), 10240, [UNLIMITED, 65536, 10240]),
        ((256, UNLIMITED), 100, [UNLIMITED, 65536, 10240]),
    ],
)
def test_limit_is_raised_as_far_as_the_system_allows(
    limits: tuple[int, int], most: int, asked: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    wanted = []

    def set_limits(_: int, limits: tuple[int, int]) -> None:
        wanted.append(limits[0])
        if not 0 <= limits[0] <= most:
            raise ValueError("current limit exceeds maximum limit")

    monkeypatch.setattr(resource, "getrlimit", lambda _: limits)
    monkeypatch.setattr(resource, "setrlimit", set_limits)
    descriptors.raise_limit()
    assert wanted == asked


def test_a_partition_that_cannot_be_opened_now_is_written_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    store = LogStore(tmp_path / "data")
    store.create(batches=1)
    store.manager.close_files()
    log = store.manager.get(TP)
    assert log is not None
    with monkeypatch.context() as scarce:
        scarce.setattr(files, "first_spare", lambda: 0)
        scarce.setattr(descriptors, "first_spare", lambda: 0)
        for _ in range(2):
            with pytest.raises(KafkaError) as raised:
                append(log, batch())
            assert raised.value.code == ErrorCode.KAFKA_STORAGE_ERROR
    assert store.failed == []
    assert sum("ulimit -n" in message for message in caplog.messages) == 1
    assert append(log, batch()) == 1
    assert store.restart().get(TP).log_end_offset == 2


def test_running_out_of_descriptors_at_creation_keeps_the_directory_online(tmp_path: Path) -> None:
    store = LogStore(tmp_path / "data")
    store.files.failing["open"] = errno.EMFILE
    with pytest.raises(KafkaError, match="Too many open files"):
        store.manager.create(TP, TOPIC_ID, store.config)
    assert store.failed == []
    store.files.failing.clear()
    store.create(batches=1)
