"""`pykbroker demo`: an online shop on three brokers, driven by typed commands.

shop      the shop's producer and consumers, to be read as an example
programs  runs them in threads, and counts what they do
cluster   the brokers, as a child process
stage     the running programs, and admin queries to the cluster
tour      the commands stop, start, replay, kill, twice and status
puzzles   consumers that receive nothing, and the fix for each
commands  parses and dispatches a typed command
prompt    startup, the prompt and shutdown
main      the options
"""
