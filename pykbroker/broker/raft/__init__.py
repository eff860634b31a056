"""The metadata log (__cluster_metadata-0), its epochs and its snapshots.

opening             opens the log, and formats a new directory                   (KafkaMetadataLog.createLog)
stored_log          reads a few facts from its files, without opening it
metadata_log        atomic batches of metadata records, on top of log/
replicated_log      adds a follower's operations: append, truncate, install       (ReplicatedLog)
quorum/             voters, observers and their elections                        (KafkaRaftClient)
metadata_fetch      serves Fetch                                                 (KafkaRaftClient)
metadata_loader     publishes committed batches as metadata images               (MetadataLoader)
snapshots/          writes, reads and serves snapshots
control             control batches of the metadata log
formatting          formats directories like kafka-storage format                (Formatter)
damage/             finds and repairs damage in the log
inspection/         checks and dumps data directories

May import layers 0–2 and pending. Kafka: org.apache.kafka.raft, org.apache.kafka.snapshot; KIP-595, KIP-630, KIP-853,
KIP-996.
"""
