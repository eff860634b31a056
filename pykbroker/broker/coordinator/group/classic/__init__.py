"""Classic groups, in which the members assign the partitions: JoinGroup, SyncGroup, Heartbeat, LeaveGroup.

protocol.py handles the requests, using join.py and rebalance.py. group.py defines the states.
adaptive_delay.py times the first rebalance if no delay is configured, using lookups.py and clients.py.
Kafka: ClassicGroup, GroupMetadataManager. KIP-345 (static members), 394 (member id required), 814.
"""
