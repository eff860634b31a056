"""Groups and their committed offsets, with one shard per partition of `__consumer_offsets`.

Handlers call service.py, which finds the shard. group_shard.py holds all groups and offsets of one partition.
Each protocol has a folder: classic/ (client-side assignment), consumer/ (KIP-848), share/ (KIP-932), streams/
(KIP-1071). The last three share modern/ and the server-side assignors in assignor/. offset/ stores committed offsets.
ended_members/ removes the members that have ended.
Kafka: GroupCoordinatorService, GroupCoordinatorShard, GroupMetadataManager, OffsetMetadataManager.
"""
