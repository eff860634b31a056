"""A Cluster whose brokers run on this event loop.

cluster, assembly                          LocalCluster, and how it is created
nodes, node                                its brokers and its controller
options, node_settings, listener_security  the arguments of KafkaBroker, and the settings that follow from them
project                                    adds a project file to those arguments, and caches it
keeping                                    saves the kit of a failed test as a snapshot
arrivals                                   the order of appends, and the signal that wakes waits
"""
