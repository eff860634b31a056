"""Partition replicas as leader or follower: appends, reads, offsets and delayed operations.

partition        leader state, high watermark, epoch checks of one partition            (kafka.cluster.Partition)
replica_manager  all partitions of this broker; follows the metadata image              (ReplicaManager)
dormant_topics   topics of a kit whose logs are created at their first use
produce_checks   validates a Produce request before the append                          (ProduceRequest.validateRecords)
transaction/     verifies transactional batches with the coordinator; markers           (KIP-98, KIP-890)
slow_disk_loop   writes large batches in a thread if the disk is slow
delayed_produce  acks=all: waits for the high watermark                                 (DelayedProduce)
fetch/           serves Fetch: sessions, reads, and waits for min.bytes                 (ReplicaManager.fetchMessages)
delayed_delete_records  waits for the low watermark                                     (DelayedDeleteRecords)
schemas_loss     marks a lost log of `_schemas`, so that the registry reuses no id
list_offsets     offsets by timestamp and by Kafka's special timestamps
directory_move   decides on moves between log directories                               (KIP-113)
directory_loop   copies the logs, and reports directory assignments to the controller
producer_ids     producer ids from the controller's blocks                              (RPCProducerIdManager)
topic_stats      traffic counters by topic                                              (BrokerTopicStats)

Loaded with the first partition that has more than one replica:
replication      shared state: peers, throttles, fetchers, ISR changes; replication_loop runs their tasks
isr, follower_progress   the leader's view of the ISR and of each follower              (PartitionState, Replica)
alter_partition_manager  queues ISR changes for the controller; isr_loop sends them
fetcher/         replicates partitions from their leaders                               (ReplicaFetcherThread)
replica_selector  picks a replica in the consumer's rack                                (KIP-392)
replica_throttle, replication_quota   replication throttling                            (KIP-73)

May import layers 0–2, Pending, the transaction coordinator's identities, and coordinator's PartitionWriter protocol,
which ReplicaManager implements.
"""
