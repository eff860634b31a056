"""Chooses the records that the commands read, and the pace at which they write.

bounds    the offsets at which -o starts and --until stops
last      finds the last records of partitions by reading backwards
window    selects the records from before the time of --until
peek      the offsets from which a group would read
origin    the cluster id and the GUIDs that --json prints
pacing    --repeat and --rate of produce
shown_spool  the progress bar of records that are read back from a spool
"""
