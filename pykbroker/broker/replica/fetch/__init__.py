"""Serves Fetch requests from the partitions of this broker.

fetch_session    incremental fetch sessions                                             (FetchSessionCache, KIP-227)
fetched_partition  request and result for one partition of a fetch                      (CachedPartition)
fetch_read       reads the partitions of a fetch within its byte limits                 (ReplicaManager.readFromLog)
idle/            skips the partitions of a fetch that have not changed
delayed_fetch    waits for min.bytes                                                    (DelayedFetch)
"""
