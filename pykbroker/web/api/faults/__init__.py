"""/api/faults: the test kit's faults, switched by hand.

kinds   which faults there are, and how a kit makes one
single  the faults of a single broker, which its kit keeps
spread  the faults of --brokers N, of which each process has a copy
routes  the endpoints
"""
