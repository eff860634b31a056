"""Notices about calls of a test that have checked nothing, usually because of a misspelled name.

The front ends request them when a kit ends. Until then, a test may be polling for a name that has yet to appear.

lookups        the calls that would also succeed with a wrong name
known          the names that the brokers have seen
call_warnings  the warnings of loads and of SQL queries
operations     compares the calls with the names, and adds the warnings and the faults that have never fired
"""
