"""Skips the idle partitions of a fetch: those where the client is caught up, and which have not changed since.

An idle entry is in its log's `idle_readers`. The log calls it once, before the next change of the partition. The entry
is then read again, and a fetch that is waiting adds the partition to its DelayedFetch.

requested   the interface, and the partitions of a fetch that skips nothing. FetchSession implements it too
full_fetch  a consumer's fetch without a session, which must list its idle partitions in the response
cache       the encoded results that such fetches share
"""
