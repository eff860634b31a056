"""Snapshots: the whole state of a broker or a cluster as one file, and the start from it."""
