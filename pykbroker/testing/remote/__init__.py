"""Runs the kit's operations for callers in other processes: the HTTP API and `process=True`.

call           a call in a kit's thread that another thread can cancel
child          the program that `process=True` runs
pool, lease    the parent's side: its child processes, and the use of a child for one kit
forwarded_log  passes the child's log to the parent
queries        reads project files in the child
"""
