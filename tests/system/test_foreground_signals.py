"""Signals reach the command from any thread and in the right order, and Ctrl-Z lets the command clean up."""

import os
import signal
import subprocess
import sys

import pytest

from tests.support.print_signals import PRINT_SIGNALS

SIGNAL_IN_A_THREAD = """
import os, signal, sys, threading
from pykbroker.system import foreground
from tests.support.waiting import eventually

def signal_this_thread():
    main = threading.main_thread().ident
    eventually(lambda: sys._current_frames()[main].f_code.co_name == "next_event")
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)

command = [sys.executable, "-c", "import threading; threading.Event().wait(30)"]
sys.exit(foreground.run(command, os.environ, lambda _: threading.Thread(target=signal_this_thread).start()).code)
"""
# Python runs handlers only in the main thread, which waits in join() until both signals have arrived.
SIGNALS_IN_ONE_BATCH = """
import os, signal, sys, threading
from pykbroker.system import foreground

def signal_this_thread():
    sys.stdin.read()
    for name in sys.argv[2:]:
        signal.pthread_kill(threading.get_ident(), signal.Signals[name])

def on_start(pid):
    (thread := threading.Thread(target=signal_this_thread)).start()
    thread.join()

foreground.run([sys.executable, "-c", sys.argv[1]], os.environ, on_start)
"""
WITH_JOB_CONTROL = """
import os, signal, sys
from pykbroker.system import foreground

signal.signal(signal.SIGTSTP, signal.SIG_DFL)
foreground._SUSPEND_TIMEOUT = 60  # for a busy machine
sys.exit(foreground.run([sys.executable, "-c", sys.argv[1]], os.environ, lambda _: None).code)
"""
# Prints the state of its parent after a cleanup that starts another program, as one that calls stty does.
CLEAN_UP_AND_STOP = """
import os, signal, subprocess, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTSTP])
print(flush=True)
signal.sigwait([signal.SIGTSTP])
subprocess.run([sys.executable, "-c", "import json"], check=True)
print(open(f"/proc/{os.getppid()}/stat").read().rpartition(")")[2].split()[0], flush=True)
signal.raise_signal(signal.SIGSTOP)
"""


@pytest.mark.slow
@pytest.mark.linux
def test_a_signal_that_another_thread_receives_is_passed_on():
    assert subprocess.run([sys.executable, "-c", SIGNAL_IN_A_THREAD], start_new_session=True).returncode == 143


@pytest.mark.slow
@pytest.mark.linux
@pytest.mark.parametrize("names", [("SIGTSTP", "SIGCONT"), ("SIGCONT", "SIGTSTP")], ids=" then ".join)
def test_the_later_of_a_quick_stop_and_continue_is_passed_on(names):
    command = [sys.executable, "-c", SIGNALS_IN_ONE_BATCH, PRINT_SIGNALS, *names]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as process:
        process.stdout.readline()
        process.stdin.close()
        first = int(process.stdout.readline())
        process.send_signal(signal.SIGUSR2)
        assert (first, process.stdout.read()) == (signal.Signals[names[-1]], b"")


@pytest.mark.slow
@pytest.mark.linux
def test_the_command_handles_ctrl_z_before_the_shell_gets_the_terminal_back():
    command = [sys.executable, "-c", WITH_JOB_CONTROL, CLEAN_UP_AND_STOP]
    with subprocess.Popen(command, stdout=subprocess.PIPE, process_group=0) as process:
        try:
            process.stdout.readline()
            os.killpg(process.pid, signal.SIGTSTP)
            state_of_run = process.stdout.readline().strip()
            assert state_of_run in (b"R", b"S", b"D")
            assert os.WSTOPSIG(os.waitpid(process.pid, os.WUNTRACED)[1]) == signal.SIGTSTP
            os.killpg(process.pid, signal.SIGCONT)
            assert process.wait(60) == 0
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
