"""tools/testrun: real pytest runs of small test files."""

import os
import sys
from textwrap import dedent

import pytest

from tools.environment import NICENESS, ROOT
from tools.testrun import runner

pytestmark = pytest.mark.slow

FAILS_AFTER_NEIGHBOUR = """
    state = []

    def test_neighbour():
        state.append(1)

    def test_victim():
        assert not state
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    variables = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}

    def run(source, *options):
        (tmp_path / "test_sample.py").write_text("import pytest\n" + dedent(source))
        plugins = ["-p", "xdist.plugin", "-p", "tools.testrun.plugin"]
        return runner.pytest(["test_sample.py"], [*plugins, *options], variables)

    monkeypatch.setattr(runner, "PYTHON", sys.executable)
    monkeypatch.setattr(runner, "ROOT", tmp_path)
    return run


def test_a_failed_test_gets_no_second_run(run):
    summary = run(FAILS_AFTER_NEIGHBOUR)
    assert summary.lines()[-2:] == ["FAILED test_sample.py::test_victim", "1 passed, 1 failed, 0 skipped"]
    assert summary.ran_by_file == {"test_sample.py": 2}


@pytest.mark.parametrize(
    "source",
    [
        "def test_crash(): import os; os._exit(0)",
        "def test_exit(): pytest.exit('enough')",
        "import no_such_module",
        "@pytest.fixture\ndef bad():\n    yield\n    raise OSError\ndef test_teardown(bad): pass",
    ],
    ids=["crash", "exit", "collection", "teardown"],
)
def test_an_error_outside_assertions_is_a_failure(run, source):
    summary = run(source)
    assert summary.failed
    assert summary.passed == 0


LEAK = """
    import gc

    def leak():
        gc.disable()
        cycle = [open(__file__)]
        cycle.append(cycle)
"""
LEAKS_IN_A_TEST = f"{LEAK}\n    def test_leak(): leak()\n    def test_last(): pass"
LEAKS_IN_A_TEARDOWN = f"{LEAK}\n    def teardown_module(): leak()\n    def test_last(): pass"
LEAKS_AT_THE_END = f"{LEAK}\n    def test_leak(pytestconfig): pytestconfig.add_cleanup(leak)"


@pytest.mark.parametrize("source", [LEAKS_IN_A_TEST, LEAKS_IN_A_TEARDOWN], ids=["test", "teardown"])
def test_a_leaked_file_fails_the_run_under_xdist(run, source):
    assert run(source, "-n1", "-o", "filterwarnings=error").failed == ["test_sample.py::test_last"]


def test_only_the_notices_of_a_failed_test_are_shown(run, capfd):
    source = """
        from pykbroker.testing import notices

        @pytest.mark.parametrize("passes", [True, False])
        def test_it(passes):
            notices.show(f"it passes: {passes}")
            assert passes
    """
    run(source, "-p", "pykbroker.testing.plugin")
    shown = [line for line in capfd.readouterr().out.splitlines() if line.startswith("pykbroker notice:")]
    assert shown == ["pykbroker notice: test_sample.py::test_it[False]: it passes: False"]


def test_a_run_whose_only_test_is_skipped_has_no_failure(run):
    summary = run("import pytest\n@pytest.mark.skip(reason='no Java')\ndef test_it(): pass")
    assert (summary.failed, summary.skipped) == ([], {"no Java": 1})
    assert not summary.ran_by_file


def test_the_summary_explains_a_process_that_fails_after_its_tests_have_passed(run):
    summary = run(LEAKS_AT_THE_END, "-o", "filterwarnings=error")
    (failure,) = summary.failed
    assert summary.passed == 1
    assert failure.startswith("`pytest -q test_sample.py ")
    assert "exited with code 1" in failure
    assert "Exception ignored" in failure


def test_a_leak_of_a_client_library_does_not_fail_the_client_tests(run):
    summary = run(LEAKS_AT_THE_END, "-o", "filterwarnings=error", "-p", "compat_tests.conftest")
    assert (summary.passed, summary.failed) == (1, [])


def test_a_failed_step_is_reported_with_its_output(run):
    (failure,) = runner.step("the check", "-c", "raise SystemExit('no such file')").failed
    assert failure == "the check exited with code 1. Its last output:\n    | no such file"


HANGS_IN_A_THREAD = """
import faulthandler, threading

def deadlock():
    faulthandler.dump_traceback_later(0.01, exit=True)
    threading.Event().wait()

def descend(depth):
    if depth:
        descend(depth - 1)
    threading.Thread(target=deadlock).start()
    threading.Event().wait()

descend(60)
"""


def test_the_report_of_a_hang_shows_every_thread(run):
    (failure,) = runner.step("the check", "-c", HANGS_IN_A_THREAD).failed
    assert "in deadlock" in failure
    assert "in descend" in failure


@pytest.mark.linux
def test_a_step_runs_at_a_lower_priority_than_a_test(run):
    own = os.nice(0)
    assert not runner.step("the check", "-c", f"import os; assert os.nice(0) == {min(own + NICENESS, 19)}").failed
    assert run(f"import os\ndef test_priority(): assert os.nice(0) == {own}").passed == 1


@pytest.mark.linux
def test_the_cpu_time_of_a_test_and_of_its_job_includes_child_processes(run):
    summary = run("""
        import subprocess, sys
        def test_child():
            subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.3: pass"], check=True)
    """)
    assert summary.cpu_seconds * 1000 > summary.cpu_milliseconds_by_test["test_sample.py::test_child"] > 250


@pytest.mark.parametrize("workers", ["0", "2"])
def test_the_parts_divide_the_tests_and_count_what_they_leave_out(run, monkeypatch, workers):
    monkeypatch.setenv("PATH", "")
    source = """
        def test_quick(): pass
        @pytest.mark.slow
        def test_slow(): pass
        @pytest.mark.go
        def test_go(): assert False
        @pytest.mark.program("kcat")
        def test_kcat(): assert False
        @pytest.mark.full
        @pytest.mark.slow
        def test_full(): pass
    """
    quick, slow = (run(source, f"--part={part}", "-n", workers) for part in ("quick", "slow"))
    assert run(source, "--part=slow", "--part=full", "-n", workers).passed == 2
    assert (quick.passed, quick.failed, quick.skipped) == (1, [], {})
    assert quick.left_for_full == {"slow": 1, "go": 1, "program": 1, "full": 1}
    assert (slow.passed, slow.failed, slow.left_for_full) == (1, [], {"full": 1})
    assert slow.skipped == {"go: no go on PATH": 1, "program: no kcat on PATH": 1}


@pytest.mark.parametrize(
    ("first_line", "passed"),
    [("SEED = -1", 0), ("from tests.support.seeds import seeds", 3), ("from tests.support.seeds import SEED", 3)],
)
def test_the_seeded_part_has_all_tests_of_the_files_that_import_their_seeds(run, first_line, passed):
    source = f"""
        {first_line}
        def test_quick(): pass
        @pytest.mark.slow
        def test_slow(): pass
        @pytest.mark.full
        def test_full(): pass
    """
    summary = run(source, "--part=seeded")
    assert (summary.passed, summary.failed) == (passed, [])


@pytest.mark.parametrize(("hash_seed", "orders"), [("0", 1), ("random", 2)])
def test_trio_repeats_the_order_of_its_tasks_only_with_fixed_hashes(run, monkeypatch, tmp_path, hash_seed, orders):
    monkeypatch.setenv("PYTHONHASHSEED", hash_seed)
    source = """
        import trio

        async def write(file, letter):
            for _ in range(64):
                file.write(letter)
                await trio.lowlevel.checkpoint()

        async def race(file):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(write, file, "a")
                nursery.start_soon(write, file, "b")

        def test_race():
            with open("orders", "a", encoding="ascii") as file:
                trio.run(race, file)
                file.write(" ")
    """
    assert (run(source).passed, run(source).passed) == (1, 1)
    assert len(set((tmp_path / "orders").read_text("ascii").split())) == orders


def test_a_toolchain_is_blocked_without_its_marker(run, monkeypatch, tmp_path):
    (tmp_path / "go").write_text("#!/bin/sh\n")
    (tmp_path / "go").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    source = """
        import subprocess
        def test_unmarked(): subprocess.run("go", check=True)
        @pytest.mark.go
        def test_marked(): subprocess.run("go", check=True)
    """
    summary = run(source)
    assert (summary.passed, summary.failed) == (1, ["test_sample.py::test_unmarked"])


@pytest.mark.linux
def test_a_test_that_the_timeout_cannot_interrupt_fails_and_the_run_continues(run):
    source = """
        import signal, threading

        @pytest.mark.timeout(0.5)
        def test_blocked():
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            threading.Event().wait()

        def test_next():
            assert threading.main_thread().is_alive()
    """
    summary = run(source, "-p", "pytest_timeout", "-n", "1")
    assert summary.lines()[-2:] == ["FAILED test_sample.py::test_blocked", "1 passed, 1 failed, 0 skipped"]
