"""Rejects a start that does not fit its data. The checks change no file, so undoing the edit always works.

directories        one node's directories: their node id, cluster id, quorum and metadata log
missing_directory  a broker lacks a data directory that has replicas
cluster            the directory of `--brokers N`

A node runs its checks first. A front end that writes files before the node starts runs them itself, and passes
`is_checked`. Damage within a log is found when the log is opened.
"""
