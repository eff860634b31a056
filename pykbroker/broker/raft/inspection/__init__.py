"""Read-only checks of data directories that need to replay the metadata log.

data_check      checks whole data directories against the metadata log
metadata_replay replays the log into an image and compares it with the snapshots
stored_image    reads the metadata of a node's files
snapshot_check  checks *.checkpoint files
quorum_file     checks the quorum-state file
dump            dumps any file of a data directory
"""
