"""Share groups (KIP-932): membership, assignment, and initialization of partitions in the share coordinator.

heartbeat.py handles membership. service.py connects the shards to the persister, which is the interface to the share
coordinator that stores the offsets. Fetching and acknowledging records is in pykbroker/broker/share. Kafka: ShareGroup.
"""
