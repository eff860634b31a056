"""`pykbroker run -- COMMAND`: runs a test command against a temporary broker.

main        parses the options, and prints the outcome
once        runs the command once against a fresh test kit
shake       --shake and --mishap, which run it under mishaps
shaken_run  one run under a mishap: its output, its time limit and its cause
kits        prepares and reads the brokers of one shaken run, including the kits of POST /api/kits
matching    recognizes the kits of the clean run in later runs
serve_kits  `pykbroker kits`, which serves kits to a test process that `pykbroker run` has not started
acls        --acls, which prints the ACLs that the command needs
variables   the environment variables that give the command the addresses
watchdog    a process that cleans up if `pykbroker run` is killed
"""
