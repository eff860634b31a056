"""Share partitions (KIP-932): the owner, delivery count and state of each record.

in_flight            record states, per batch or per offset
cached_state         the in-flight batches, in offset order
locks                acquisition locks and their expiry
share_partition      one share partition: lifecycle, offsets, state updates
start_offset         advances the start offset and archives records
acquire              acquires records for a member
aborted              filters out aborted transactions (read_committed)
acknowledge          accept, release, reject, renew; release on session close or lock expiry
fetched_records      reads record batches for a share fetch
share_session        share sessions
delayed_share_fetch  a share fetch that may wait
group_limits         a group's effective configs
led_partition        links a share partition to its log and its pending writes
persister_calls      requests to the persister, and their errors
share_partition_manager  all share partitions that this broker leads
share_loop           runs lock expiry and persister calls
share_services_loop  creates and runs all share group components
dead_letters/        dead letter queues (KIP-1191)

Kafka: kafka.server.share, org.apache.kafka.server.share. May import what a handler's helpers may: replica, coordinator.
"""
