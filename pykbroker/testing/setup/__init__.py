"""The part of the kit that runs on the event loop of the brokers.

kit                          Kit, Part, and the table of operations
nodes, node, node_settings   the brokers and their controller
lives, leaders, settling     stop, kill and start; leaders and coordinators that move
disks, min_isr               faults of the brokers themselves
inside_client                the kit's own requests
client_settings              how clients reach the brokers
topics, writer, reader       topics and their records
arrivals                     the order of records, and the signal that wakes waits
groups, fetches              members, their offsets and their fetches
waits, report                what tests wait for, and what they are told
"""
