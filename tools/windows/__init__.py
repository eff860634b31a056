"""Runs Python for Windows under Wine, to test Windows on Linux. `python tools/dev.py windows` creates and uses it.

wine   the location of the Wine environment, and how to run programs in it
make   builds the environment from Debian's Wine, a CPython from Maven Central and wheels from PyPI
"""
