"""Runs the kit's operations for callers in other processes: the HTTP API and `process=True`.

call       a call in a kit's thread that another thread can cancel
child      the program that `process=True` runs
"""
