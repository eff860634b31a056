"""Snapshots: the whole state of a broker or a cluster as one file, and the start from it.

file      writes, checks and unpacks the file
purged    keeps the records below each log start offset out of it
contents  finds secrets in the data, and whether it has changed
"""
