"""The tests that test_c_file.py runs against a sanitized build of the C file."""

import sys
import threading
from itertools import islice

import pytest

from compat_tests.install.walk_comparison import NOTHING, cases, compare
from pykbroker.broker.log.records import walk
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import build_batch

pytestmark = pytest.mark.own_broker


def test_both_loops_agree_on_damaged_records():
    accepted = sum(compare(*case) for case in islice(cases(1), 30_000))
    assert 3_000 < accepted < 27_000


@pytest.mark.parametrize(("position", "first"), [(-1, 0), (9, 0), (1 << 62, 0), (0, -1), (0, -(1 << 63))])
def test_a_start_outside_of_the_data_is_rejected(position, first):
    with pytest.raises(ValueError, match="invalid"):
        walk.walk_step(b"\x0e\x00\x00\x00\x01\x02v\x00", position, first, (1 << 63) - 1, 1, NOTHING)


def test_another_thread_runs_during_a_large_batch():
    """With an endless switch interval, the other thread gets the GIL only if this one releases it."""
    data = bytes(build_batch([(None, b"v", [], 1)] * 50_000)[HEADER_SIZE:])
    may_run, has_run = threading.Event(), threading.Event()
    thread = threading.Thread(target=lambda: may_run.wait() and has_run.set())
    thread.start()
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1000)
    try:
        may_run.set()
        assert any(walk.walk_records(data, 50_000) and has_run.is_set() for _ in range(5000))
    finally:
        sys.setswitchinterval(interval)
        thread.join()
