"""The broker that `pykbroker up` runs in the background, and the folder .pykbroker beside the project file.

commands    up, down, reset, status, logs and env
folder      the files of that folder, and its locks
remembered  the options and ports that `up` remembers
kept_ports  chooses the ports for --port 0
control     starts and stops the broker's process
holding     the broker's side: it holds the folder's lock, and publishes its addresses
readiness   checks whether a running broker serves
wiping      deletes the data for `reset`
log_file    writes and reads the log
finding     finds the project's broker for the other commands
"""
