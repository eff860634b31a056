"""`pykbroker serve`, which runs a broker or a cluster in the foreground. `up` runs the same code in the background.

main                         starts the broker, and announces it
options, config              the options, which `up` and `run` share; the config that they give
directories, http_port       the data directories; the --http-* options
users, banner                --user; the startup banner on a terminal
run_broker, own_broker       runs one node in this process; a broker with its HTTP port
run_supervisor, run_spawned  the supervisor of --brokers N; a broker that it has spawned
snapshot                     the temporary copy that --snapshot serves
node_setup                   compares a start with the data directory's earlier use, before anything is written
"""
