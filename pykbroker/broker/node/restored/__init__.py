"""A broker whose data directory was unpacked from a snapshot.

start        the steps that its start adds; the first one delays clients, and then removes the marker file
restore      what it stores about the restore
logs         makes retention and compaction count from the restore
groups_loop  removes the snapshot's members

The expiry of commits counts from the restore too, in coordinator/group/offset/commit.py.
So does the age of an open transaction, in coordinator/transaction/transaction_metadata.py.
No config is changed, so the cluster does not differ from its project. Each broker prepares its own partitions.
"""
