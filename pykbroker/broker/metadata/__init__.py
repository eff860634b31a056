"""The cluster as an immutable value, replayed from Kafka's metadata records. Pure.

image              MetadataImage and its parts; frozen, unchanged parts are shared between versions
topics             TopicsImage, TopicImage, PartitionImage; copy_on_write: the mapping that versions share
delta              MetadataDelta: replay(record) × 27 types, apply() → the next image; what changed
partition_change, registration   records of partitions and brokers → their parts of the image
empty_replicas     replicas that have returned in a new log directory
absent_brokers     the partitions that wait for brokers that have not returned since a start
local_changes      the effect of a delta on the replicas of one broker
features           feature levels: supported ranges, what each level enables, record versions
initial_features   the feature levels of a newly formatted cluster                    (Formatter, KIP-1022)
topic_names        validation, collisions and internal topic names
snapshot_records   image → the records of a snapshot
publisher          delivers each new image to the broker's components, in order; publisher_loop drives it

May import layers 0–1. Kafka: org.apache.kafka.image, org.apache.kafka.metadata; KIP-500, KIP-631,
KIP-868 (transactions), KIP-966 (ELR).

In short:
    image = MetadataImage.empty(cluster_id)
    delta = MetadataDelta(image)
    delta.replay(record)                      # a message of protocol.persisted.metadata; raises ReplayError
    image = delta.apply(offset, epoch)        # once; the next records go into a new delta
    changes = local_changes(delta, delta.base, image, node_id)
"""
