"""Runs several brokers on one machine: `pykbroker serve --brokers N`, controlled by `pykbroker cluster`.

supervisor         the states of the brokers' processes: events in, effects out. No I/O
supervisor_loop    runs the embedded controller and the brokers, and handles signals and commands
cluster_loop       the brokers as a Cluster, for operations and the page
command_line       the options that the supervisor passes on to its nodes
status             the output of `cluster status`, from the metadata image and the processes
lines              reads a broker's output, and marks each line with the broker's id
findings           logs the brokers' events once for the cluster, and collects their private ports
exited_brokers     keeps the events of broker processes that have exited
socket_path        the socket on which the supervisor accepts commands
port_file          Windows, macOS: a loopback port and a secret instead of a Unix socket
launcher           the interface for starting the brokers' processes
spawned_loop       Windows, macOS: each broker is a new Python, controlled through its standard input
spawner            Linux: the process from which brokers are forked, with all modules imported
processes_loop     Linux: the forked processes, their pipes and their exits
predecessors_loop  waits for the brokers of an earlier supervisor to stop

The supervisor's own process runs only the controller, so any broker can be killed. The settings are in node/plan.py.
"""
