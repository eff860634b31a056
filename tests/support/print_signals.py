"""A Python program that prints an empty line when it is ready, and then the signals that it gets, until SIGUSR2."""

# Prints each signal when it arrives, which a handler would not do for two in quick succession.
PRINT_SIGNALS = """
import os, signal, sys
reading, writing = os.pipe()
os.set_blocking(writing, False)
signal.set_wakeup_fd(writing)
for name in "INT", "TERM", "HUP", "QUIT", "USR1", "USR2", "TSTP", "CONT":
    signal.signal(signal.Signals["SIG" + name], lambda *_: None)
print(flush=True)
while (number := os.read(reading, 1)[0]) != signal.SIGUSR2:
    print(number, flush=True)
"""
