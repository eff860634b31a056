"""A signal reaches the command, whichever thread gets it, and in whichever order Python runs the handlers."""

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
