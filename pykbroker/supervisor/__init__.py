"""Several brokers on one machine: `pykbroker serve --brokers N`, and `pykbroker cluster` that talks to it.

supervisor     states of the brokers' processes: events in, effects out. Pure
settings       what the controller and each broker are started with. Pure
status         what `cluster status` shows, from the metadata image and the processes
lines          lines of a process, marked with its number
findings       the brokers' sentences, logged once for the cluster, and their private ports
merging        one event of those that several brokers tell. Pure
socket_path    where the console listens
port_file      Windows, macOS: a loopback port and a secret in place of a unix socket
launcher       what the console needs of its brokers' processes
spawned_loop   Windows, macOS: each broker a new Python, commanded through its standard input
spawner        Linux: the process from which brokers are forked, everything imported
processes_loop those processes, their pipes and ends
predecessors_loop  brokers that an earlier console has left
console_loop   the embedded controller, the brokers, signals, the socket

The console process is the controller alone, so that any broker may be killed. May import all below cli.
"""
