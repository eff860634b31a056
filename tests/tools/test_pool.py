"""The slow tests are divided into jobs without losing any, and the pool runs each job once."""

import os
import threading
from itertools import count

import pytest

from tools.environment import ROOT
from tools.testrun import jobs, pool
from tools.testrun.summary import Summary


@pytest.mark.parametrize("recorded", [jobs.DURATIONS, jobs.FULL_DURATIONS], ids=["slow", "full"])
def test_each_test_file_is_in_exactly_one_job(recorded):
    def is_below(file, path):
        return f"{file}/".startswith(f"{path}/")

    divided = jobs.divide(jobs.read_durations(recorded))
    files = [file.relative_to(ROOT).as_posix() for top in jobs.TOP_FOLDERS for file in (ROOT / top).rglob("test_*.py")]
    assert {
        sum(is_below(file, job.path) and not any(is_below(file, path) for path in job.without) for job in divided)
        for file in files
    } == {1}


def test_the_recorded_times_divide_the_next_run_with_the_longest_job_first(tmp_path):
    seconds = {"tests/broker/log": 60, "tests/test_layers.py": 90, "tests": 5, "tests/deleted.py": 100}
    recorded = tmp_path / "durations.txt"
    recorded.write_text(jobs.format_durations({path: jobs.Duration(time, 7) for path, time in seconds.items()}))
    assert "  60    7 tests/broker/log\n" in recorded.read_text()
    assert jobs.divide(jobs.read_durations(recorded)) == [
        ("tests/test_layers.py", []),
        ("tests/broker/log", []),
        ("tests", ["tests/test_layers.py", "tests/broker/log"]),
        ("compat_tests", []),
    ]


def test_more_jobs_start_while_the_cpus_are_idle(monkeypatch):
    monkeypatch.setattr(pool, "SAMPLE_SECONDS", 0.001)
    monkeypatch.setattr(pool, "idle_seconds", count().__next__)
    together = threading.Barrier(pool.MAX_JOBS, timeout=60)

    def job():
        together.wait()
        return Summary(passed=1)

    assert pool.run({str(number): job for number in range(2 * pool.MAX_JOBS)})[0].passed == 2 * pool.MAX_JOBS


@pytest.mark.linux
def test_only_the_usable_cores_count_as_idle(tmp_path, monkeypatch):
    monkeypatch.setattr(pool, "CPU_TIMES", tmp_path / "stat")
    monkeypatch.setattr(pool, "CORE_IDS", {1})
    pool.CPU_TIMES.write_text("cpu  2 2 2 900 2\ncpu0 1 1 1 700 1\ncpu1 1 1 1 200 1\nctxt 5\n")
    assert pool.idle_seconds() == 200 / os.sysconf("SC_CLK_TCK")


def test_a_failed_job_does_not_stop_the_others(capsys):
    work = {"bad": lambda: Summary(failed=["a test"]), "good": lambda: Summary(passed=2, cpu_seconds=7)}
    total, durations = pool.run(work)
    assert {name: times.cpu_seconds for name, times in durations.items()} == {"bad": 0, "good": 7}
    assert (total.passed, total.failed) == (2, ["a test"])
    assert "bad: FAILED" in capsys.readouterr().out
