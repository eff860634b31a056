"""Runs Python for Windows under Wine, to test Windows on Linux. `python tools/dev.py windows` creates and uses it.

wine   the location of the Wine environment, and how to run programs in it
make   builds the environment from Debian's Wine, conda-forge's Python for Windows and wheels from PyPI
"""

# The unit tests that also run on Windows. Add only quick ones: Wine opens files up to 20 times more slowly.
UNIT_TESTS = (
    "tests/system",
    "tests/broker/config/sources/test_backslashes.py",
    "tests/broker/node/test_windows_names.py",
    "tests/testing/test_kafka_broker.py",
    "tests/testing/test_waits.py",
)
