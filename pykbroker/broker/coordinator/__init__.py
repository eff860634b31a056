"""Replayable state machines on internal topics: decide → records → append → replay → respond once committed.

`services_loop` creates and runs the group coordinator and the transaction coordinator of a broker.

Requests to other brokers wait in a `broker_queue` (batch_queue, transaction/marker_queue, add_partitions_manager,
share/share_state_queue, group/share/partition_metadata_client). `other_brokers_loop` sends them.

Layer 3: imports layers 0–2 and writes logs only through PartitionWriter. Only the `*_loop.py` files use Trio.
Kafka: CoordinatorRuntime, CoordinatorShard, TimelineHashMap. KIP-848 introduced this design.
"""
