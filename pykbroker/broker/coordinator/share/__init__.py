"""The share coordinator, which stores the state of all share partitions in `__share_group_state`.

persister            the interface used by share groups and share partitions; persister_loop adds retries
share_state_router   routes a request to the right broker; share_state_queue queues those for other brokers
service              splits a request by shard (share_shard) and combines the results
Kafka: org.apache.kafka.coordinator.share, org.apache.kafka.server.share.persister. KIP-932, 1226.
"""
