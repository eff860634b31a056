"""`pykbroker run -- COMMAND`: runs a test command against a temporary broker.

main       parses the options, and prints the outcome
once       runs the command once against a fresh test kit
shake      --shake and --mishap, which run it under mishaps
acls       --acls, which prints the ACLs that the command needs
variables  the environment variables that give the command the addresses
watchdog   a process that cleans up if `pykbroker run` is killed
"""
