"""run_all runs many flushes concurrently, with as many threads as the system allows."""

import threading

import pytest

from pykbroker.broker.log.flushing import MAX_SERIAL_JOBS, THREADS, run_all


class Job:
    parent = None

    def __init__(self, error: Exception | None = None) -> None:
        self.error = error
        self.runs = 0
        self.is_done = False

    def done(self) -> None:
        self.is_done = True

    def sync_log(self) -> None:
        self.runs += 1
        if self.error is not None:
            raise self.error


@pytest.mark.parametrize("count", [0, 3, MAX_SERIAL_JOBS * 2])
@pytest.mark.parametrize("room", [0, 2, THREADS])
def test_each_job_runs_once_however_few_threads_can_start(
    count: int, room: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    start = threading.Thread.start
    started = []

    def start_or_refuse(thread: threading.Thread) -> None:
        if len(started) == room:
            raise RuntimeError("can't start new thread")
        started.append(thread)
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", start_or_refuse)
    full = OSError("no space")
    jobs = [Job(full if number == 1 else None) for number in range(count)]
    assert run_all(jobs) == [job.error for job in jobs]
    assert all(job.runs == 1 and job.is_done == (job.error is None) for job in jobs)


@pytest.mark.parametrize("count", [1, MAX_SERIAL_JOBS * 2])
def test_exception_other_than_os_error_is_raised(count: int) -> None:
    with pytest.raises(KeyError):
        run_all([Job(KeyError("bug")) for _ in range(count)])
