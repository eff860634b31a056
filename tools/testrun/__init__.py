"""Runs the tests for tools/dev.py.

programs.py: the programs that each marker stands for. plugin.py: the pytest plugin that selects, skips and counts.
summary.py: the counts. runner.py: one pytest run, and the second run of flaky tests.
"""
