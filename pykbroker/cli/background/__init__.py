"""The broker that `pykbroker up` runs in the background, and its folder .pykbroker in the checkout.

commands        the options of up, down, restart, reset, snapshot, apply, status, logs and env
starting        up, restart and down
resetting       reset; wiping deletes the data
snapshots/      snapshot
interruption    explains how to continue after an interrupted reset or restore
status          status, and the report that the other commands share
differences     shows how the broker differs from its project, and applies the project
expiring        finds the records that a start with a shorter retention would delete
foreground      describes the brokers that these commands cannot control, and what to do instead
finding         finds the checkout's broker for all other commands
folder          the files of that folder, and its locks
private         the secrets, which are stored outside the checkout
remembered      the options, variables and ports that `up` remembers
kept_ports      chooses the ports for --port 0
packing         finds the builds that would pack the folder
control         starts and stops the broker's process
child           the entry point of that process
code_copy       the copy of pykbroker from which that process runs
presence        the side of each `serve` and `up`: it publishes the process; holding holds the folder's lock
last_stop       why the broker has last stopped, or did not start
readiness       checks whether a running broker serves
log_file        writes and reads the log
"""
