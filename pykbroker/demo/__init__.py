"""`pykbroker demo`: an online shop on three brokers, driven by typed commands.

shop      the shop and its services as plain kafka-python, to be read as an example
programs  runs them in threads, and counts what they do
cluster   the brokers, as a child process
stage     all that runs, and questions to the cluster
tour      the things to try
puzzles   consumers that get nothing, and how each is mended
commands  typed lines in, answers out
main      options, start and end
"""
