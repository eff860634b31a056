"""pykbroker snapshot.

store      the files in .pykbroker/snapshots, and `list`
saving     `save`, and the part of it that `restore` shares
restoring  `restore`
"""
