"""The transaction coordinator: stores transactional ids in `__transaction_state` and writes transaction markers.

service                  routes a transactional id to its shard; errors common to all APIs
transaction_shard        one partition of the topic: replay, timers, operations
transaction_metadata     the state machine of one transactional id; transaction_records encodes it
init_producer_id, end_transaction   the logic of InitProducerId and EndTxn
marker_loop              sends markers through marker_router to marker_writer (local) or marker_queue (remote)
add_partitions_manager   verifies transactions that other brokers coordinate (KIP-890)
Kafka: org.apache.kafka.coordinator.transaction, kafka.coordinator.transaction. KIP-98, 360, 447, 588, 664, 890, 1228.
"""
