"""Runs a whole cluster of real nodes under faults, on a simulated clock, and judges what its clients see.

`python -m tests.simulation --help` runs seeds. tools/docs/simulation.md explains how to replay and debug one.

processes     runs the simulated processes one at a time, and owns the simulated time
network       the simulated sockets, with their delays and cuts
disk          the simulated disk of a node
replacements  puts those three in place of the machine's, and seeds all randomness
world         draws the cluster, the workloads and the faults of a seed
cluster       starts, stops and kills the nodes
faults        injects the faults
client        sends requests to leaders and coordinators, and repeats them as Kafka's clients do
records       writes and reads the records of a partition
producer      the idempotent producer
ledger        records what clients wrote and read, and compares that with the final logs
workloads/    the clients
verdict       what must hold after the faults
simulation    runs one seed
mutants       past faults of the engine, which the simulation must find again
"""
